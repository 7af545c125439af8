package keep

import (
	"bytes"
	"fmt"
	"testing"

	"outrider/field-tests/browser/rig"
)

// speak records until the page counts so many seconds.
func speak(s rig.Screen, seconds int) {
	s.TB.Helper()
	s.Must(s.Click("#compose-voice"))
	s.Must(s.Wait("the recording", fmt.Sprintf(`document.querySelector('.recording .voice-time')?.textContent >= '0:%02d'`, seconds)))
}

func TestVoiceNotes(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	s, far := phone(alice, alice.PageURL(), "bob"), phone(bob, bob.PageURL(), "alice")
	rig.Eval[bool](s, `((d, ask) => { d.getUserMedia = async (c) => (window.microphone = await ask.call(d, c)); })(navigator.mediaDevices, navigator.mediaDevices.getUserMedia), true`)
	speak(s, 0)
	s.Tap("#voice-discard", "")
	if rig.Eval[bool](s, `microphone.active`) {
		t.Error("the microphone stays on")
	}

	speak(s, 3)
	s.Fits("voice-recording")
	s.Tap("#voice-send", "")
	m, data := received(bob, "alice", "voice-")
	var seconds int
	if _, err := fmt.Sscanf(m.File.Name, "voice-%ds.webm", &seconds); err != nil || seconds < 3 || !bytes.Contains(data, []byte("A_OPUS")) || len(data) > 2500*seconds {
		t.Errorf("%s has %d bytes", m.File.Name, len(data))
	}
	t.Logf("%s has %d bytes", m.File.Name, len(data))
	s.Lacks(".waits", "")
	far.Shows(".voice-time", fmt.Sprintf("0:%02d", seconds))
	far.Must(far.Click(".voice-key"))
	far.Must(far.Wait("progress", `document.querySelector('.voice-bar').value > 1 && document.querySelector('.voice-key').ariaLabel === 'Pause'`))
	far.Fits("voice-playing")
	far.Must(far.Wait("the end", `document.querySelector('.voice-bar').value === '0' && document.querySelector('.voice-key').ariaLabel === 'Play'`))
	far.Judge("voice-chat")

	// A recording that a reload ends is kept, and not sent unasked.
	speak(s, 3)
	s.Judge("voice-recording")
	s.Reload()
	s.Shows(".waits", "The recording has ended")

	// Policy counts it as a file, at the page and at the node.
	alice.Admin("config", "push", "convoy", "--member", "alice", "--files", "off")
	s.Shows("#compose-voice:disabled", "")
	s.Tap(".waits .button", "Send now")
	s.Shows(".waits.bad", "convoy")
	if n := len(inbox(bob, "alice")); n != 1 {
		t.Errorf("bob has %d messages", n)
	}
}
