package week

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// TestModelSites is TestModel for scripts in which the nodes stay at separate sites, and faults
// strike the ways between them. It adds the invariants in modelwayscheck_test.go.
func TestModelSites(t *testing.T) { playScripts(t, chooseScripts(t, siteFaults, 8, drawSites)) }

// siteFaults are scripts that once failed.
var siteFaults = map[string]string{
	"distant archive":                  "archive A - 0s; split C D 0s; core A C 70s; send C D 2s; photo D C 2s",
	"core rolled back":                 "send A C 2s; split C D 0s; core A C 20s; snapshot A core 10s; cut C core 0s; flash A C 10s; rollback A core 0s; mend A - 60s; expect A - 0s",
	"core emptied":                     "split C D 0s; core A C 20s; wipe A core 0s; send B D 0s",
	"core damaged":                     "room C - 2s; archive B - 0s; silent A - 0s; core E C 0s; core A D 0s; split E - 0s; split D - 0s; cut E core 0s; say B - 1s; photo A D 5s; corrupt E core 0s",
	"core damages a waiting file":      "split C D 0s; core A C 20s; cut C core 0s; photo A C 10s; corrupt A core 0s; mend A - 60s; expect A - 0s",
	"gateways parted":                  "silent A - 0s; core A C 30s; split C D 0s; send A C 0s; send C A 15s; expect A - 0s",
	"gateways on packet radio":         "packet D A 0s; core D B 20s; split D - 200s; photo D C 0s; photo C D 0s; photo D B 0s; photo A D 5m; expect A - 0s",
	"gateways lose their packet radio": "split A - 20s; core C A 0s; packet C A 200s; cut C packet 0s; flash B A 0s; flash A B 0s; flash A C 0s; flash A D 0s",
	"distant gateways parted":          "link B D 0s; core D A 0s; channel B C 20s; split B E 0s; split C A 20s; cut D link 0s; send A D 1s; send D B 20s; flash D A 20s",
	"relay with a full disk":           "link C A 20s; split C D 70s; fill C - 0s; photo B D 20s; photo D A 2s; mend A - 20s",
	"file by drive, text by radio":     "room A - 2s; silent A - 0s; usb D C 0s; packet E A 0s; link D A 20s; split C E 0s; split D B 20s; cut D usb 0s; photo C B 20s; carry C - 0s; say C - 2s",
	"full disk in a room on a radio":   "room D - 2s; split E C 20s; channel D C 70s; say A - 20s; fill C - 0s; photo A - 0s",
	"archive in the middle":            "archive A - 0s; link A E 0s; split D E 20s; logout D - 0s; photo A D 60s; login D - 5m; expect A - 0s",
	"damaged file":                     "link A C 0s; send A B 2s; split A - 0s; cut A link 0s; photo A B 0s; corrupt A - 0s; mend A - 10s",
	"full disk":                        "fill B - 0s; photo A B 0s",
	"restart with a full disk":         "split B - 0s; core B D 20s; fill B - 0s; photo D B 20s; restart B - 20s; mend A - 0s",
	"deaf to multicast":                "split A - 0s; split B - 0s; split C - 0s; channel A BC 70s; send A B 20s; deaf B - 0s; flash A B 10s; expect A - 0s",
	"no multicast":                     "split A - 0s; split B - 0s; split C - 0s; channel A BC 70s; send A B 20s; deaf A all 0s; flash A B 10s; expect A - 0s",
	"deaf after an absence":            "split D - 0s; split C - 0s; channel D BC 70s; cut D channel 10m; mend A - 0s; deaf D - 0s; send D A 1s",
	"deaf to a restarted node":         "split D - 0s; channel D B 70s; cut B channel 0s; restart B - 25s; mend A - 0s; deaf D - 0s; send D A 1s",
}

// A siteDraft is a script while it is drawn.
type siteDraft struct {
	*rand.Rand
	script
	on map[way][]int // the nodes of each way
}

func letter(who int) string { return string(rune('A' + who)) }

func oneOf[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func (d *siteDraft) add(op string, who int, arg string, pause time.Duration) {
	d.script = append(d.script, step{op, who, arg, pause})
}

// drawSites puts the five nodes at two or three sites, and so places the admins and the archive.
// Ways join the sites, sometimes twice. Messages then alternate with faults of those ways.
func drawSites(seed uint64) script {
	d := &siteDraft{Rand: rand.New(rand.NewPCG(seed, 1)), on: map[way][]int{}}
	archived := d.IntN(2) == 0
	if archived {
		d.add("archive", d.IntN(admins), "-", 0)
	}
	if d.IntN(4) == 0 {
		d.add("silent", 0, "-", 0)
	}
	d.drawGeography()
	mix := []string{"send", "send", "flash", "flash", "photo"}
	for _, ops := range [][]string{{"say", "say", "title"}, {"logout", "login"}, {"restart"}, {"ban"}} {
		if d.IntN(2) == 0 {
			mix = append(mix, ops...)
		}
	}
	if slices.Contains(mix, "say") { // before or after the sites part
		at := oneOf(d.Rand, 0, len(d.script))
		d.script = slices.Insert(d.script, at, step{oneOf(d.Rand, "room", "group"), d.IntN(writers), "-", 2 * time.Second})
	}
	for range 1 + d.IntN(3) {
		d.drawFault(func() {
			for range 1 + d.IntN(3) {
				d.drawTraffic(mix)
			}
		}, archived)
	}
	return d.script
}

func (d *siteDraft) drawGeography() {
	nodes := d.Perm(archiver + 1)
	var sites [][]int
	for _, size := range oneOf(d.Rand, []int{1}, []int{2}, []int{2}, []int{1, 1}, []int{1, 2}, []int{2, 2}) {
		sites, nodes = append(sites, nodes[:size]), nodes[size:]
	}
	var parting, joining script
	for _, site := range sites {
		s := step{"split", site[0], "-", 0}
		if len(site) > 1 {
			s.arg = letter(site[1])
		}
		parting = append(parting, s)
	}
	sites = append(sites, nodes)
	join := func(a, b []int) {
		w := oneOf(d.Rand, byLink, byChannel, byChannel, byPacket, byCore, byCore, byCore, byUSB)
		x, y := oneOf(d.Rand, a...), oneOf(d.Rand, b...)
		d.on[w] = append(d.on[w], x, y)
		joining = append(joining, step{string(w), x, letter(y), 0})
	}
	d.Shuffle(len(sites), func(i, j int) { sites[i], sites[j] = sites[j], sites[i] })
	for i := range len(sites) - 1 {
		join(sites[i], sites[i+1])
	}
	if d.IntN(2) == 0 {
		join(sites[0], sites[len(sites)-1])
	}
	first, second := parting, joining
	if d.IntN(2) == 0 { // the ways are in use when the sites part
		first, second = joining, parting
	}
	first[len(first)-1].pause = oneOf(d.Rand, 0, contact)
	second[len(second)-1].pause = oneOf(d.Rand, 0, contact, 70*time.Second)
	d.script = slices.Concat(d.script, first, second)
}

func (d *siteDraft) drawTraffic(mix []string) {
	s := step{oneOf(d.Rand, mix...), d.IntN(writers), "-", oneOf(d.Rand, 0, 0, time.Second, 2*time.Second, 5*time.Second, contact)}
	switch other := letter((s.who + 1 + d.IntN(writers-1)) % writers); s.op {
	case "send":
		s.arg = other
	case "flash", "photo":
		if s.arg = other; slices.Contains(mix, "say") && d.IntN(3) == 0 {
			s.arg = "-"
		}
	case "logout", "login", "restart":
		s.who = d.IntN(archiver + 1)
	case "ban":
		s.who, s.arg = s.who%admins, oneOf(d.Rand, "location", "atak", "previews")
	}
	d.script = append(d.script, s)
	if len(d.on[byUSB]) > 0 && d.IntN(2) == 0 {
		d.add("carry", oneOf(d.Rand, d.on[byUSB]...), "-", 0)
	}
}

// drawFault puts traffic where one fault of the middle hurts it most.
func (d *siteDraft) drawFault(traffic func(), archived bool) {
	w := oneOf(d.Rand, slices.DeleteFunc(slices.Clone(ways), func(w way) bool { return len(d.on[w]) == 0 })...)
	who, anyone := oneOf(d.Rand, d.on[w]...), d.IntN(archiver+1)
	faults := []string{"cut", "oneway", "full disk", "damaged file"}
	switch w {
	case byChannel:
		faults = append(faults, "deaf", "deaf", "deaf")
	case byCore:
		faults = append(faults, "rollback", "rollback", "rollback", "wipe", "wipe", "corrupt", "fill")
	case byUSB:
		faults = append(faults, "rollback", "wipe", "corrupt")
	}
	if !archived {
		faults = append(faults, "restored relay")
	}
	switch fault := oneOf(d.Rand, faults...); fault {
	case "cut", "oneway", "fill":
		d.add(fault, who, string(w), oneOf(d.Rand, 0, contact))
		traffic()
	case "deaf":
		d.add(fault, who, oneOf(d.Rand, "-", "all"), 0)
		traffic()
	case "full disk":
		d.add("fill", anyone, "-", 0)
		d.drawTraffic([]string{"photo"})
		traffic()
	case "damaged file":
		d.add("cut", who, string(w), 0)
		d.drawTraffic([]string{"photo"})
		d.add("corrupt", oneOf(d.Rand, anyone, d.script[len(d.script)-1].who), "-", 0)
		traffic()
	case "restored relay":
		d.add("backup", archiver, "-", 0)
		d.add("cut", who, string(w), 0)
		traffic()
		d.add("restore", archiver, "-", 0)
	default: // the middle acknowledges while one end is away, and then loses what it has
		if fault == "rollback" {
			d.add("snapshot", who, string(w), 5*time.Second)
		}
		d.add("cut", who, string(w), 0)
		traffic()
		d.script[len(d.script)-1].pause += 5 * time.Second
		d.add(fault, who, string(w), 0)
	}
	if d.IntN(2) == 0 {
		d.add("mend", 0, "-", oneOf(d.Rand, 0, contact))
	}
}

// TestModelWays plays two short scripts that use every way between sites.
func TestModelWays(t *testing.T) {
	playScripts(t, map[string]string{
		"core and channel":        "split C D 0s; split B - 0s; core A C 0s; channel A B 20s; flash B D 5s; photo D B 0s",
		"link, packet radio, USB": "split B - 0s; split C - 0s; split D - 0s; link A B 0s; packet A C 0s; usb A D 20s; send B C 0s; photo D B 0s",
	})
}
