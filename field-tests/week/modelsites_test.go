package week

import (
	"slices"
	"time"

	"outrider/mesh/identity"
)

// drawGeography puts the nodes at two or three sites, and so places the admins and the archive.
// Ways join the sites, sometimes twice.
func (d *draft) drawGeography() {
	nodes := d.Perm(nodeCount)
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
		if w == byCore && d.preset == identity.PresetOpsec { // it uses no core
			w = byLink
		}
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

// wayFault puts other events where one fault of the middle hurts them most.
func (d *draft) wayFault() {
	if len(d.on) == 0 {
		d.mishaps()
		return
	}
	w := oneOf(d.Rand, slices.DeleteFunc(slices.Clone(ways), func(w way) bool { return len(d.on[w]) == 0 })...)
	who, anyone := oneOf(d.Rand, d.on[w]...), d.IntN(nodeCount)
	faults := []string{"cut", "oneway", "full disk", "damaged file", "restored relay"}
	switch w {
	case byChannel:
		faults = append(faults, "deaf", "deaf", "deaf")
	case byCore:
		faults = append(faults, "rollback", "rollback", "rollback", "wipe", "wipe", "corrupt", "fill")
	case byUSB:
		faults = append(faults, "rollback", "wipe", "corrupt")
	}
	switch fault := oneOf(d.Rand, faults...); fault {
	case "cut", "oneway", "fill":
		d.add(fault, who, string(w), oneOf(d.Rand, 0, contact))
		d.meanwhile()
	case "deaf":
		d.add(fault, who, oneOf(d.Rand, "-", "all"), 0)
		d.meanwhile()
	case "full disk":
		d.add("fill", anyone, "-", 0)
		d.drawStep("photo")
		d.meanwhile()
	case "damaged file":
		d.add("cut", who, string(w), 0)
		d.drawStep("photo")
		d.add("corrupt", oneOf(d.Rand, anyone, d.script[len(d.script)-1].who), "-", 0)
		d.meanwhile()
	case "restored relay":
		d.add("backup", archiver, "-", 0)
		d.add("cut", who, string(w), 0)
		d.meanwhile()
		d.add("restore", archiver, "-", 0)
	default: // the middle acknowledges while one end is away, and then loses what it has
		if fault == "rollback" {
			d.add("snapshot", who, string(w), 5*time.Second)
		}
		d.add("cut", who, string(w), 0)
		d.meanwhile()
		d.script[len(d.script)-1].pause += 5 * time.Second
		d.add(fault, who, string(w), 0)
	}
	if d.IntN(2) == 0 {
		d.add("mend", 0, "-", oneOf(d.Rand, 0, contact))
	}
}
