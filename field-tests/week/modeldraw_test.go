package week

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/home"
)

// episodes are what a deployment is made of. To add an event, give it an operation, and draw it in
// an episode here or in one of the stepGroups. An episode that calls meanwhile combines with all others.
func episodes() []func(*draft) {
	return []func(*draft){
		(*draft).mishaps, (*draft).mishaps,
		(*draft).wayFault, (*draft).wayFault, (*draft).wayFault,
		(*draft).night,
		(*draft).absence, (*draft).absence,
		(*draft).newDevice,
		(*draft).visit,
		(*draft).restoredNode,
		(*draft).badDisk,
	}
}

// stepGroups are the single steps of mishaps. A seed mixes a random half of the groups (swarm testing):
// with all of them in every script, few people would last long enough for two operations to interact.
var stepGroups = [][]string{
	{"logout", "logout", "login"}, {"away", "back"}, {"newkey"}, {"revoke"}, {"remove", "remove", "add"}, {"split", "split", "meet"},
	{"ban", "ban"}, {"clock", "ban"}, {"save", "unsave", "title"}, {"restart"}, {"burn", "brief", "recall", "delete"},
}

// trafficSteps are in every seed.
var trafficSteps = []string{"send", "send", "say", "say", "say", "flash", "flash", "file", "photo"}

const (
	episodesPerSeed   = 3
	longestDeployment = 120 * oneDay
)

// A draft is a script while it is drawn.
type draft struct {
	*rand.Rand
	script
	preset  identity.Preset
	mix     []string      // the steps of mishaps
	on      map[way][]int // the nodes of each way
	owner   int           // of the room
	skipped time.Duration
	left    int // episodes still to draw
}

func oneOf[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func (d *draft) add(op string, who int, arg string, pause time.Duration) {
	d.script = append(d.script, step{op, who, arg, pause})
}

func (d *draft) chance(oneIn int) bool { return d.IntN(oneIn) == 0 }

// writer draws anybody but the archive user.
func (d *draft) writer() int { return oneOf(d.Rand, 0, 1, 2, 3, 5, 6) }

func (d *draft) other(than int) int {
	for {
		if who := d.writer(); who != than {
			return who
		}
	}
}

func (d *draft) admin() string { return letter(d.IntN(admins)) }

func (d *draft) pause() time.Duration {
	if d.chance(40) {
		return 70 * time.Second // past the work that is done once a minute
	}
	return oneOf(d.Rand, 0, 0, time.Second, 2*time.Second, 2*time.Second, contact)
}

// drawScript draws a deployment: a network, its sites, and a few episodes.
func drawScript(seed uint64) script {
	d := &draft{Rand: rand.New(rand.NewPCG(seed, 0)), on: map[way][]int{}, left: episodesPerSeed}
	d.mix = []string{"send", "say", "say", "flash"}
	for _, group := range stepGroups {
		if d.chance(2) {
			d.mix = append(d.mix, group...)
		}
	}
	d.drawNetwork()
	together := len(d.script)
	if d.chance(2) {
		d.drawGeography()
	}
	d.owner = d.writer()
	room := step{oneOf(d.Rand, "room", "group"), d.owner, oneOf(d.Rand, "-", letter(d.other(d.owner))), oneOf(d.Rand, time.Second, contact)}
	d.script = slices.Insert(d.script, oneOf(d.Rand, together, len(d.script)), room)
	first := len(d.script)
	for d.left > 0 {
		d.episode()
	}
	tracked := d.writer()
	for _, at := range []int{first + d.IntN(len(d.script)-first), first} {
		d.script = slices.Insert(d.script, at, step{"tak", tracked, "-", 0})
	}
	return d.script
}

func (d *draft) drawNetwork() {
	d.preset = oneOf(d.Rand, identity.PresetStandard, identity.PresetStandard, identity.PresetLean, identity.PresetOpsec)
	d.add("preset", 0, d.preset.String(), 0)
	if !d.chance(4) {
		d.add("ntp", 0, oneOf(d.Rand, "-", "-", "BE", "CD"), 0)
	}
	if d.chance(6) {
		d.add("silent", 0, "-", 0)
	}
	if d.chance(2) {
		d.add("soften", 0, "-", 0)
	}
	if !d.chance(3) {
		d.add("archive", d.IntN(admins), "-", 0)
	}
}

func (d *draft) episode() {
	d.left--
	oneOf(d.Rand, episodes()...)(d)
}

// meanwhile draws what happens while a fault lasts: messages, and sometimes another episode.
func (d *draft) meanwhile() {
	for range 1 + d.IntN(2) {
		d.drawStep(oneOf(d.Rand, trafficSteps...))
	}
	if d.left > 0 && d.chance(3) {
		d.episode()
	}
}

// drawStep draws who takes a step, and its argument.
func (d *draft) drawStep(op string) {
	s := step{op, d.writer(), "-", d.pause()}
	switch op {
	case "send":
		s.arg = letter(d.other(s.who))
	case "file", "photo", "flash", "burn", "brief":
		if !d.chance(3) {
			s.arg = letter(d.other(s.who))
		}
	case "recall":
		d.write(s.who, d.other(s.who))
	case "delete":
		d.write(d.other(s.who), s.who)
	case "remove", "add", "title":
		if !d.chance(3) {
			s.who = d.owner
		}
		s.arg = letter(d.other(s.who))
	case "newkey", "revoke":
		s.arg = d.admin()
	case "logout", "login", "restart":
		s.who = d.IntN(len(homeNode))
	case "split":
		s.who, s.arg = d.IntN(nodeCount), oneOf(d.Rand, "-", letter(d.IntN(nodeCount)))
	case "ban":
		s.who, s.arg = d.IntN(admins), oneOf(d.Rand, "location", "atak", "previews")
	case "clock":
		s.arg = oneOf(d.Rand, "0s", "10m", "-10m", "2h", "-2h", "72h", "-240h", "17520h")
	}
	d.script = append(d.script, s)
	if len(d.on[byUSB]) > 0 && d.chance(2) {
		d.add("carry", oneOf(d.Rand, d.on[byUSB]...), "-", 0)
	}
}

// write draws a message from one person that another gets, directly or in the room.
func (d *draft) write(from, to int) {
	op := oneOf(d.Rand, "send", "send", "send", "flash", "flash", "photo", "burn")
	d.add(op, from, oneOf(d.Rand, letter(to), letter(to), "-"), oneOf(d.Rand, 0, 2*time.Second, 5*time.Second))
}

// skip lets time pass, as far as the deployment lasts.
func (d *draft) skip(span time.Duration) {
	span = min(span, longestDeployment-d.skipped).Truncate(time.Hour)
	if span > 0 {
		d.skipped += span
		d.add("skip", 0, fmt.Sprintf("%dh", span/time.Hour), oneOf(d.Rand, 2*time.Second, contact))
	}
}

func (d *draft) mishaps() {
	for range 7 {
		d.drawStep(oneOf(d.Rand, d.mix...))
	}
}

// night switches everything off while mail is on its way.
func (d *draft) night() {
	d.meanwhile()
	d.skip(oneOf(d.Rand, 8*time.Hour, 12*time.Hour, 60*time.Hour))
	d.meanwhile()
}

// lifetimes are the spans after which something in the system ends.
func (d *draft) lifetimes() []time.Duration {
	mail := d.preset.MaxDelay()
	return []time.Duration{
		3 * oneDay, // subscriptions at gateways, and lists for the archive
		7 * oneDay, // receipts, requests and epochs
		mail,
		mail + 14*oneDay, // prekeys
		60 * oneDay,      // consumers at the core
		home.DeviceLease, // also the network secret
	}
}

// absence keeps a person's node, or the archive's, from the others for longer than a lifetime.
// Both sides write shortly before they meet again.
func (d *draft) absence() {
	who := d.writer()
	peer := d.other(who)
	absent := oneOf(d.Rand, who, who, who, archiver)
	span := oneOf(d.Rand, d.lifetimes()...) + oneDay
	d.write(peer, who)
	d.write(who, peer)
	d.add("leave", absent, "-", 0)
	if d.chance(2) {
		d.add("off", absent, "-", 0)
	}
	d.meanwhile()
	last := oneOf(d.Rand, 0, 2*oneDay)
	d.skip(span - last)
	d.add("on", absent, "-", 2*time.Second)
	d.write(who, peer)
	d.write(peer, who)
	d.add("settle", 0, "-", 0)
	d.skip(last)
	d.add("return", absent, "-", 0)
	d.add("settle", 0, "-", 0)
}

// newDevice takes a person's device, with mail that their phone has and mail that it lacks.
func (d *draft) newDevice() {
	who := oneOf(d.Rand, 2, 3, 5)
	d.write(d.other(who), who)
	d.add(oneOf(d.Rand, "away", "away", "logout"), who, "-", 0)
	d.write(d.other(who), who)
	loss := oneOf(d.Rand, "password", "wreck", "wreck", "lose")
	if loss != "password" {
		d.add(loss, who, d.admin(), d.pause())
	}
	d.meanwhile()
	remedy := "newkey"
	if loss == "wreck" && d.chance(2) {
		remedy = "sheet"
	}
	d.add(remedy, who, d.admin(), d.pause())
	d.add("back", who, "-", 0)
}

// restoredNode undoes what a node has had since its backup. People write before it can have caught up.
func (d *draft) restoredNode() {
	who := d.writer()
	peer := d.other(who)
	restored := oneOf(d.Rand, who, who, who, archiver)
	d.add("backup", restored, "-", 0)
	d.write(peer, who)
	d.drawStep(oneOf(d.Rand, d.mix...))
	d.meanwhile()
	d.add("restore", restored, "-", d.pause())
	d.add("login", restored, "-", 0)
	d.add("say", who, "-", contact)
	d.write(peer, who)
}

// badDisk loses a received message, an unsent key or a receipt.
func (d *draft) badDisk() {
	who := d.writer()
	peer := d.other(who)
	switch oneOf(d.Rand, "journal", "sector", "floor") {
	case "journal":
		for range 1 + d.IntN(3) {
			d.write(peer, who)
			d.add("journal", who, "-", 0)
			d.add("login", who, "-", d.pause())
		}
	case "sector":
		d.add("leave", who, "-", 0)
		d.add("restart", who, "-", 0)
		d.write(who, peer)
		d.add("sector", who, "-", 0)
		d.add("return", who, "-", d.pause())
		d.write(who, peer)
	case "floor":
		d.add("away", peer, "-", 0) // or the phone's report would stand in for the lost receipt
		d.add("logout", peer, "-", 0)
		d.write(who, peer)
		d.add("fill", who, "floor", 0)
		d.add("login", peer, "-", 10*time.Second)
		d.add("mend", 0, "-", 0)
		d.add("settle", 0, "-", 0)
	}
	d.meanwhile()
}
