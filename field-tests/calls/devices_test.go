package calls

import (
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/wait"
)

// replug takes the microphone away until the page has noticed.
func (p *phone) replug() {
	p.t.Helper()
	p.do(`devices.unplug(false)`)
	p.must(p.WaitText("Nobody hears you"))
	p.must(p.Wait("the alarm", `devices.jobs.call === 'lost'`))
	p.look("no-microphone")
	p.do(`devices.spare = true`)
	p.must(p.Wait("the next microphone", `devices.jobs.call === 'running'`))
}

// callForHelp holds SOS on the screen of a call. The request is answered in the page, since an
// emergency would alert the later tests on the shared node.
func (p *phone) callForHelp(screen string) {
	p.t.Helper()
	p.do(`((online) => (window.fetch = (url, how) => how?.method === 'PUT' && url.includes('/objects/')
		? Promise.resolve(Response.json(window.raised = JSON.parse(how.body), {status: 400})) : online(url, how), true))(fetch)`)
	p.must(p.HoldUntil(screen+" .sos", `window.raised?.kind === 'emergency' && !document.querySelector('dialog')`))
	p.must(p.Wait("the bar, and the call going on", `document.querySelector('#own-bar[data-state="refused"]') && devices.jobs.call === 'running'`))
}

func TestC01CallFollowsTheMicrophone(t *testing.T) {
	alice, bob := pair(t, options{script: [2]string{"", browser.Devices}})
	bob.press("#compose-voice")
	bob.must(bob.Wait("a second of a voice note", `document.querySelector('.recording .voice-time')?.textContent >= '0:01'`))
	talking(alice, bob)
	bob.must(bob.Wait("the note, stopped and kept", `!document.querySelector('.recording') && document.querySelector('.waits')`))
	heard(t, 5, alice, bob)

	bob.press("#call-mute")
	bob.replug()
	if r, _ := bob.report(); r.Speaking {
		t.Error("the new microphone is not muted")
	}
	before, _ := alice.report()
	bob.press("#call-mute")
	wait.Until(t, "bob's voice", func() bool {
		r, _ := alice.report()
		return r.Opened > before.Opened+20 && r.Energy != before.Energy
	})
	bob.callForHelp(".call-screen")
	hangUp(alice, bob)
	bob.must(bob.Wait("a free microphone", `devices.jobs.call === 'ended' && devices.microphone.readyState === 'ended'`))
}

func TestC01ConferenceFollowsTheDevices(t *testing.T) {
	const listTwice = `if (navigator.mediaDevices) navigator.mediaDevices.enumerateDevices = async function () {
		return (await MediaDevices.prototype.enumerateDevices.call(this)).flatMap((d) => [d, d]);
	};`
	alice, bob := pair(t, options{script: [2]string{browser.Devices + listTwice, ""}})
	alice.press("#conference-start", "#conference-voice")
	bob.press("#conference-accept")
	bob.hears("alice")
	alice.replug()
	bob.hears("alice")

	alice.press("#conference-camera")
	alice.must(alice.Wait("the camera", `window.first = devices.camera`))
	alice.press("#conference-flip")
	alice.must(alice.Wait("the next camera", `first.readyState === 'ended' && devices.camera !== first`))
	before := bob.seat().Decoded
	bob.until("its picture", func(r seatReport) bool { return r.Decoded > before+3 })
	alice.look("cameras")
	alice.callForHelp(".conf-stage")
	alice.press("#conference-bar-leave")
	bob.press("#conference-leave")
	shared.idle(t)
}
