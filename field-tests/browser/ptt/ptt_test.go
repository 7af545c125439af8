package ptt

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
)

// A day is alice, bob and carol on three nodes in a row, each listening to their group.
type day struct {
	*testing.T
	alice, bob, carol radio
	charlie           string // carol's node
	notes             int    // that the group has had
}

func TestEveryWordIsHeardOnce(t *testing.T) {
	live(t, (*day).allHear, (*day).aLinkIsCut, (*day).anAlertTakesTheFloor, (*day).aHeadsetIsUnplugged, (*day).pagesLoseTheirNodes)
}

func TestWhoHearsANet(t *testing.T) {
	live(t, (*day).wrongKeys, (*day).aPageComesLate, (*day).twoNets, (*day).whoIsOut)
}

const netsModule = `import(document.querySelector('#ptt-styles').href.replace('ptt.css', 'nets.mjs'))`

func live(t *testing.T, steps ...func(*day)) {
	t.Parallel() // speech takes its time, and little of the processor
	trio, all := rig.Trio(t)
	group("Convoy", all...)
	d := &day{T: t, alice: phone(all[0]).listen("Convoy"), bob: phone(all[1]).listen("Convoy"), carol: phone(all[2]).listen("Convoy"), charlie: trio.CharlieID}
	for _, step := range steps {
		if t.Failed() {
			return
		}
		for _, r := range []radio{d.alice, d.bob, d.carol} {
			r.Must(r.Wait(r.who.User+" to know that all listen", netsModule+`.then((m) => [...m.nets.values()][0].listeners.length === 3)`))
			forget(r)
		}
		step(d)
	}
}

// noted waits until everybody has n voice notes more, and shows them.
func (d *day) noted(n int) {
	d.Helper()
	d.notes += n
	for _, r := range []radio{d.alice, d.bob, d.carol} {
		hasNotes(r.who, "Convoy", d.notes)
		r.until(fmt.Sprint(`document.querySelectorAll('.voice').length === `, d.notes))
	}
}

func (d *day) allHear() {
	alice, bob, carol := d.alice, d.bob, d.carol
	alice.Judge("net-quiet")
	carol.Tap("#net-sheet", "")
	carol.Must(carol.Fill("#net-people input", "160"))
	carol.Judge("net-sheet")
	carol.Tap("dialog .close", "")
	finish := alice.press()
	carol.says("alice is speaking")
	finish()
	alice.said("All have heard you")
	if near, far := bob.hears(alice), carol.hears(alice); near[0].Gain != 1 || fmt.Sprintf("%.1f", far[0].Gain) != "1.6" {
		d.Errorf("the volumes are %v and %v", near[0].Gain, far[0].Gain)
	}
	d.noted(0)

	frames, packets := rig.Eval[[]string](alice.Screen, `ear.frames`), rig.Eval[[]string](alice.Screen, `ear.packets`)
	for _, f := range frames {
		if len(f) != 2*45 || strings.Contains(strings.Join(packets, ""), f[:24]) {
			d.Fatalf("the frame %s has another size, or the node has seen it", f)
		}
	}
	if i := slices.IndexFunc(packets, func(p string) bool { return len(p)/2%45 < 17 || len(p)/2%45 > 22 }); i >= 0 {
		d.Errorf("a packet has %d bytes", len(packets[i])/2)
	}

	forget(bob)
	bob.Must(bob.Click("#net-again"))
	bob.hears(alice)
}

// namesAsMissing waits until the status line and the channel's settings show that one member, and
// no other, has not confirmed the last transmission.
func (r radio) namesAsMissing(user string) {
	r.TB.Helper()
	r.said("Not confirmed by " + user + ". A voice note follows.")
	r.Judge("net-missed")
	r.Tap("#net-sheet", "")
	r.Shows("#net-people", "Did not confirm your last transmission")
	marked := rig.Eval[[]string](r.Screen, `[...document.querySelectorAll('#net-people li')].map((li) => li.textContent).filter((text) => text.includes('Did not confirm'))`)
	if len(marked) != 1 || !strings.Contains(marked[0], user) {
		r.TB.Errorf("the settings mark %q, want only %s", marked, user)
	}
	if width := rig.Eval[float64](r.Screen, `document.querySelector('.net-missed ~ input').offsetWidth`); width < 100 {
		r.TB.Errorf("beside the mark, name and volume are %.0f px wide, want 100 at least", width)
	}
	r.Judge("net-missed-sheet")
	r.Tap("dialog .close", "")
}

func (d *day) aLinkIsCut() {
	alice, bob, carol := d.alice, d.bob, d.carol
	finish := alice.hold(alice.HoldKey("Space"))
	carol.until(`ear.decoded >= 20`)
	bob.who.Run("link", "down", d.charlie)
	finish()
	alice.namesAsMissing("carol")
	bob.hears(alice)
	carol.Lacks("#net-state", "alice")
	live, all := rig.Eval[int](carol.Screen, `ear.spans.length`), rig.Eval[int](alice.Screen, `ear.frames.length`)
	if d.Logf("carol has heard %d of %d frames live", live, all); live >= all {
		d.Fatal("the cut came too late")
	}
	bob.who.Run("link", "up", d.charlie)
	d.noted(1)
	carol.hears(alice)
	bob.Shows(".voice", "Heard on the channel")
	bob.hears(alice)
	bob.Judge("net-note")
	bob.Reload() // the net is on again, and knows what was heard
	bob.Shows(".voice", "Heard on the channel")
	bob.Must(bob.Click("#net-state"))
	bob.says("2 of 2")

	note := notes(carol.who, "Convoy")[0]
	played, err := decode(fileOf(carol.who, note))
	rig.Must(d, err)
	understood(d, "ffmpeg", played)
	if perSecond := float64(note.File.Size) * 8 * rate / float64(len(played)); perSecond > 6600 {
		d.Errorf("the voice note has %.0f bit/s", perSecond)
	}
}

// Alice speaks on after she has lost the floor, and nothing of hers is lost.
func (d *day) anAlertTakesTheFloor() {
	alice, bob, carol := d.alice, d.bob, d.carol
	carol.Must(carol.Click("#net-alert"))
	routine := alice.press()
	bob.until(`ear.decoded >= 10`)
	alert := carol.press()
	alice.says("You are off the air")
	bob.says("Alert from carol")
	routine()
	alert()
	bob.hears(alice, carol)
	alice.hears(carol)
	carol.hears(alice)
	d.noted(1)
}

// Bob's page is back while alice speaks. Her own comes back without the floor.
func (d *day) pagesLoseTheirNodes() {
	alice, bob, carol := d.alice, d.bob, d.carol
	finish := alice.hold(alice.HoldKey("F8"))
	bob.until(`ear.decoded >= 10`)
	rig.Eval[bool](bob.Screen, `ear.socket.close(), true`)
	bob.until(`ear.socket.readyState === WebSocket.OPEN && ear.decoded >= 25`)
	rig.Eval[bool](alice.Screen, `ear.socket.close(), true`)
	alice.says("The node is unreachable")
	finish()
	d.noted(1)
	bob.hears(alice)
	carol.hears(alice)
}

func (d *day) aHeadsetIsUnplugged() {
	alice, bob := d.alice, d.bob
	lift, err := alice.HoldFinger("#net-talk")
	alice.Must(err)
	alice.spoke(10)
	bob.until(`ear.decoded > 0`) // before she has the floor, her words would become a voice note
	rig.Eval[bool](alice.Screen, `devices.unplug(false)`)
	alice.until(`devices.jobs.ptt === 'lost'`)
	alice.Must(lift())
	rig.Eval[bool](alice.Screen, `devices.spare = true`)
	alice.until(`devices.jobs.ptt === 'running'`)
	alice.says("Say the end again")
	played := fmt.Sprint(`ear.spans.length === `, rig.Eval[int](alice.Screen, `ear.frames.length`))
	bob.until(played)
	d.carol.until(played)

	forget(bob)
	bob.Tap("#net-sheet", "")
	bob.Shows("#net-history", "carol")
	bob.Tap("#net-history button", "alice")
	bob.until(played)
	bob.Judge("net-history")
	bob.Tap("dialog .close", "")
}

// Carol's page has new keys after a reload, and here takes wrong ones from their boxes.
func (d *day) wrongKeys() {
	alice, carol := d.alice, d.carol
	carol.Reload()
	carol.Shows("#net-talk", "")
	carol.Must(carol.Click("#net-state")) // browsers want a touch
	carol.says("2 of 2")
	rig.Eval[bool](carol.Screen, `ear.wrongKeys = true`)
	finish := alice.press()
	carol.says("alice is speaking")
	finish()
	d.bob.hears(alice)
	if n := rig.Eval[int](carol.Screen, `ear.decoded`); n > 0 {
		d.Errorf("%d frames were decoded", n)
	}
	alice.said("Not confirmed by carol.")
	d.noted(1)
	carol.hears(alice)
}

func (d *day) aPageComesLate() {
	alice, bob, carol := d.alice, d.bob, d.carol
	carol.Must(carol.Click("#net-off"))
	carol.until(`devices.jobs.ptt === 'ended'`)
	rig.Eval[bool](carol.Screen, `ear.wrongKeys = false`)
	bob.Tap("#net-sheet", "")
	bob.Shows("#net-people", "gets voice notes")
	bob.Tap("#net-headset", "")
	bob.Tap("dialog .close", "")
	bob.until(`ear.buttons.pause`)
	click := func() error { rig.Eval[bool](bob.Screen, `ear.buttons.pause(), true`); return nil }
	finish := bob.hold(click, click())
	alice.until(`ear.decoded >= 30`) // the first word is over
	carol.Must(carol.Click("#net-key"))
	carol.until(`ear.decoded > 0`)
	finish()
	carol.hears(bob)
	bob.said("All have heard you")
	d.noted(0)
}

func (d *day) twoNets() {
	alice, bob, carol := d.alice, d.bob, d.carol
	group("Patrol", carol.who, bob.who)
	carol.Must(carol.Click("#net-off"))
	carol.listen("Patrol")
	bob.listen("Patrol")
	carol.says("1 of 1")
	first, second := alice.press(), carol.press()
	bob.Shows("#nets", "alice is speaking")
	bob.says("carol is speaking")
	bob.Fits("net-two")
	first()
	second()
	bob.hears(alice, carol)
	if n := rig.Eval[int](bob.Screen, `ear.times.toSorted((a, b) => a - b).filter((at, i, all) => at - all[i - 1] < 0.05).length`); n < 10 {
		d.Errorf("%d frames have sounded together: one net has waited for the other", n)
	}
	bob.Judge("net-bar")
	bob.Must(bob.Click("#net-off"))
	carol.Must(carol.Click("#net-off"))
	bob.open("Convoy")
	carol.open("Convoy")
	d.noted(1) // she has missed alice
	// A late event about an unheard note would play it in the next step, so it is marked as heard.
	for _, note := range notes(carol.who, "Convoy") {
		spurt := strings.TrimSuffix(note.File.Name[strings.LastIndex(note.File.Name, "-")+1:], ".ogg")
		rig.Eval[bool](carol.Screen, fmt.Sprintf(`import(document.querySelector('#ptt-styles').href.replace('ptt.css', '../voice/nets.mjs'))
			.then((m) => { m.noteHeard(%q, %q, m.ALL); return true; })`, note.From.ID, spurt))
	}
	carol.Must(carol.Click("#net-key"))
}

func (d *day) whoIsOut() {
	alice, bob, carol := d.alice, d.bob, d.carol
	alice.who.Admin("config", "push", "quiet", "--member", "bob", "--audio", "off")
	bob.says("A policy allows you no live voice")
	bob.Shows("#net-talk:disabled", "")
	alice.says("1 of 2")
	alice.who.Run("group", "remove", "Convoy", "carol")
	carol.says("Only members hear this channel")
	alice.says("0 of 1")
	forget(bob, carol)
	alice.press()()
	hasNotes(bob.who, "Convoy", d.notes+1) // a voice note is a file, and those he may have
	for _, r := range []radio{bob, carol} {
		if n := rig.Eval[int](r.Screen, `ear.decoded`); n > 0 {
			d.Errorf("%s has heard %d frames", r.who.User, n)
		}
	}
}
