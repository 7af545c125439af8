package ptt

import (
	"bytes"
	"encoding/json"
	"image"
	"image/jpeg"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/node/api/wire"
)

// grainyPhoto writes a JPEG of about 900 kB, which needs two minutes at 64 kb/s.
func grainyPhoto(t *testing.T, name string) string {
	img := image.NewGray(image.Rect(0, 0, 1280, 960))
	rand.NewChaCha8([32]byte{}).Read(img.Pix)
	var b bytes.Buffer
	rig.Must(t, jpeg.Encode(&b, img, &jpeg.Options{Quality: 88}))
	path := filepath.Join(t.TempDir(), name)
	rig.Must(t, os.WriteFile(path, b.Bytes(), 0o600))
	return path
}

// awaitFile waits until a person has the message of a file, in a state that fits.
func awaitFile(p rig.Person, name string, fits func(wire.Message) bool) (found wire.Message) {
	p.TB.Helper()
	p.Poll(name, func() (bool, error) {
		var page wire.Messages
		err := json.Unmarshal([]byte(p.Run("--json", "--rooms", "file", "list")), &page)
		for _, m := range page.Messages {
			if m.File.Name == name && fits(m) {
				found = m
			}
		}
		return found.ID != "", err
	})
	return found
}

func TestPhotosAndVoiceNotesOnARadio(t *testing.T) {
	t.Parallel()
	p := newPair(t, "radio")
	alice, bob := p.alice, p.bob
	complete := func(m wire.Message) bool { return m.File.Complete }
	alice.who.Run("file", "send", "bob", grainyPhoto(t, "load.jpg"), "--name", "load") // traffic shows the nodes the radio's rate
	alice.Must(alice.Wait("the radio's rate", `fetch('/v1/files/path?to=bob', {headers: {'X-Outrider': '1'}}).then((r) => r.json()).then((p) => p.rate_bps > 0 && p.rate_bps < 100000)`))
	alice.who.Run("file", "cancel", awaitFile(alice.who, "load", complete).ID)

	alice.Must(alice.Choose("#compose-photos", grainyPhoto(t, "ridge.jpg")))
	alice.Shows(".photo-choose", "slowest radio on the way")
	alice.Tap(".choice-key", "Full size")
	alice.Tap("#photo-send", "")
	alice.Shows(".message.own", "The full picture follows on request")
	bob.Shows(".message:has(.photo-frame img)", "Reduced picture")
	bob.Judge("photo-reduced")

	said := alice.who.Run("photo", "bob", grainyPhoto(t, "ford.jpg"), "--on-request")
	if !strings.Contains(said, "a reduced copy goes first") || !strings.Contains(said, "follows on request") {
		t.Errorf("photo --on-request printed %q, want it to name the copy and the request", said)
	}
	awaitFile(bob.who, "ford-reduced.jpg", complete)
	held := awaitFile(bob.who, "ford.jpg", func(m wire.Message) bool { return m.ReasonCode == "file_on_request" })
	if list := bob.who.Run("file", "list"); !strings.Contains(list, "To request it: outrider file request") {
		t.Errorf("file list printed %q, want the command that requests the photo", list)
	}

	rig.Eval[bool](alice.Screen, `window.MediaRecorder = class extends MediaRecorder { constructor(s, o) { super(s, o); window.noteBps = o.audioBitsPerSecond; } }, true`)
	alice.Must(alice.Click("#compose-voice"))
	alice.Shows(".recording", "")
	if got := rig.Eval[int](alice.Screen, `noteBps`); got > 8000 {
		t.Errorf("a voice note is recorded at %d bit/s, want at most 8000", got)
	}
	alice.Tap("#voice-discard", "")

	if said := bob.who.Run("file", "request", held.ID); !strings.Contains(said, "has been requested") {
		t.Errorf("file request printed %q, want it to say that the picture is requested", said)
	}
	bob.Tap(".message .button", "Request full picture")
	bob.Lacks(".message .button", "Request full picture")
	for _, name := range []string{"ridge.jpg", "ford.jpg"} { // TestPictures in package week follows the minutes of the transfer
		awaitFile(alice.who, name, func(m wire.Message) bool { return m.ReasonCode != "file_on_request" })
	}
}
