//go:build field

package engines

import (
	"os"
	"path/filepath"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/field-tests/wait"
)

func TestMain(m *testing.M) {
	rig.Options.NoServiceWorker = false
	rig.Options.Flags = map[string]any{"use-fake-device-for-media-stream": true, "use-fake-ui-for-media-stream": true}
	rig.Main(m)
}

const (
	enter, shift, f8 = "\ue006", "\ue008", "\ue038"

	convoy = "group:Convoy"

	// observe collects script errors, counts the played frames that are not silent, and notes playback.
	observe = `(() => {
		Object.assign(window, { errors: [], loud: 0 });
		for (const type of ['error', 'unhandledrejection', 'securitypolicyviolation']) addEventListener(type, (e) => errors.push(e.message ?? e.reason ?? e.violatedDirective));
		const { play } = HTMLMediaElement.prototype; // a voice note's element is outside the document
		HTMLMediaElement.prototype.play = function () {
			this.addEventListener('timeupdate', () => { window.played ||= this.currentTime > 1; });
			return play.call(this);
		};
		const { start } = AudioBufferSourceNode.prototype;
		AudioBufferSourceNode.prototype.start = function (at) {
			if (this.buffer.getChannelData(0).some((v) => v > 0.02)) this.addEventListener('ended', () => loud++);
			start.call(this, at);
		};
		return true;
	})()`

	choosePhoto = `await new Promise((done) => {
		const canvas = document.createElement('canvas'), chosen = new DataTransfer();
		canvas.getContext('2d').fillRect(0, 0, 90, 90);
		canvas.toBlob((blob) => {
			chosen.items.add(new File([blob], 'ridge.jpg', { type: blob.type }));
			done(Object.assign(document.querySelector('#compose-photos'), { files: chosen.files }).dispatchEvent(new Event('change')));
		}, 'image/jpeg');
	})`
)

func TestFirefox(t *testing.T) { stories(t, Firefox, true) }

// WebKitGTK 2.50 cannot play what its own MediaRecorder writes, so it records no voice note here.
func TestWebKit(t *testing.T) { stories(t, WebKit, false) }

// loudspeaker starts a sound server that discards its output. Without one, Web Audio does not run.
func loudspeaker(t *testing.T) {
	home := t.TempDir()
	socket := filepath.Join(home, "pulse")
	start(t, "pulseaudio", home, "pulseaudio", "-n", "--exit-idle-time=-1", "--use-pid-file=no", "-L", "module-null-sink", "-L", "module-native-protocol-unix auth-anonymous=1 socket="+socket)
	wait.NoError(t, "the sound server", func() error { _, err := os.Stat(socket); return err })
	t.Setenv("PULSE_SERVER", "unix:"+socket)
}

// A story has alice in the browser under test, and bob in Chromium on another node.
type story struct {
	Window
	alice, bob rig.Person
	chromium   rig.Screen
	records    bool
}

func stories(t *testing.T, open func(*testing.T) Window, records bool) {
	alice, bob := rig.Two(t)
	alice.Ctx, bob.Ctx = t.Context(), t.Context()
	loudspeaker(t)
	s := story{open(t), alice, bob, bob.Page(browser.PageOptions{Script: observe}), records}
	s.Login(alice.PageURL(), "alice")
	t.Log(s.Text("navigator.userAgent"))
	s.Until("the observer", observe)
	for _, step := range []func(){s.chat, s.photo, s.pushToTalk, s.voiceNotes, s.alert, s.screens} {
		step()
	}
	if errors := s.Text("errors"); errors != "" {
		t.Errorf("script errors: %s", errors)
	}
	s.draft()
	s.admin()
}

func (s story) chat() {
	s.bob.Run("group", "create", "Convoy", "alice")
	s.bob.Run("send", convoy, "Report.")
	s.Tap("#chat-list a", "Convoy")
	s.Click("#messages .text")
	s.Tap("#message-reply", "")
	s.Shows("#compose-reply", "Report.")
	s.Fill("#compose", "MEDEVAC _k7_")
	release := s.Hold(shift)
	s.Hold(enter)()
	release()
	s.Hold("2")()
	s.Hold(enter)()
	s.bob.Has(convoy, "MEDEVAC _k7_\n2")
	s.Shows(".own .quote", "Report.")
}

func (s story) photo() {
	s.Until("a photo", choosePhoto)
	s.Fill("#photo-caption", "The ridge")
	s.Tap("#photo-send", "")
	s.Until("the photo", `document.querySelector('.captioned img')?.naturalWidth`)
	s.bob.Has(convoy, "The ridge")
	s.bob.Until("ridge.jpg", "inbox", "list", convoy)
}

func (s story) pushToTalk() {
	bob := s.chromium
	bob.Must(bob.OpenChat("Convoy"))
	bob.Must(bob.WaitKept())
	bob.Must(bob.Click("#net-key"))
	s.Tap("#net-key", "")
	s.Click("#net-state")
	s.Shows("#net-state", "1 of 1")
	bob.Shows("#net-state", "1 of 1")

	lift, err := bob.HoldKey("F8")
	bob.Must(err)
	s.Until("bob's voice", "loud > 2")
	bob.Must(lift())
	bob.Shows("#net-state", "All have heard you")

	release := s.Hold(f8)
	s.Shows("#net-state", "You are on the air")
	bob.Must(bob.Wait("alice's voice", "loud > 2"))
	release()
	s.Shows("#net-state", "All have heard you")
	s.Tap("#net-off", "")
}

// Each plays what the other has recorded.
func (s story) voiceNotes() {
	const recorded, received = `document.querySelector('.recording .voice-time')?.textContent >= '0:03'`, ".message:not(.own) .voice-key"
	bob := s.chromium
	bob.Tap("#compose-voice", "")
	bob.Must(bob.Wait("the recording", recorded))
	bob.Tap("#voice-send", "")
	s.Click(received)
	s.Until("bob's voice note", `window.played`)
	if !s.records {
		return
	}

	s.Tap("#compose-voice", "")
	s.Until("the recording", recorded)
	s.Tap("#voice-send", "")
	bob.Must(bob.Click(received))
	bob.Must(bob.Wait("alice's voice note", `window.played`))
}

func (s story) alert() {
	s.bob.Run("send", "alice", "-p", "flash", "Contact north")
	s.Tap("#alert-open", "")
	s.Shows("#messages .flash", "Contact north")
	s.Until("the alert to be read", `!document.querySelector('#alert-open')`)
}

func (s story) screens() {
	s.bob.Run("location", "share", "alice", "48.0,10.988")
	for screen, shows := range map[string]string{"map": "#map .place-mark", "people": ".person", "files": ".file-row", "mesh": ".mesh-svg", "settings": "#alerting"} {
		s.Text(`location.hash = '#/` + screen + `'`)
		s.Shows(shows, "")
	}
}

// A draft survives a reload.
func (s story) draft() {
	s.Text(`location.hash = '#/chats'`)
	s.Tap("#chat-list a", "Convoy")
	s.Shows(".composer[data-kept]", "")
	s.Fill("#compose", "half a thought")
	s.Until("the stored draft", `await new Promise((later) => setTimeout(later)).then(() => import(new URL('keep/store.mjs', document.querySelector('script[type=module]').src))).then((store) => store.read('last')).then(() => true)`)
	s.navigate(s.alice.PageURL() + "?again")
	s.Tap("#chat-list a", "Convoy")
	s.Until("the draft", `document.querySelector('#compose').value === 'half a thought'`)
}

func (s story) admin() {
	s.navigate(s.alice.PageURL() + "admin/")
	s.Fill("#login-password", scenario.AdminPassword)
	s.Tap("#login-submit", "")
	s.Shows("#mesh-picture", "bob")
}
