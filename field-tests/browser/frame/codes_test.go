package frame

import (
	"bytes"
	"fmt"
	"image/color"
	"image/png"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"outrider/field-tests/browser/rig"
)

// holdUp puts what a screen shows in front of the camera.
func holdUp(s rig.Screen) {
	s.TB.Helper()
	shot, err := s.Screenshot()
	s.Must(err)
	picture, err := png.Decode(bytes.NewReader(shot))
	s.Must(err)
	const side = 760 // a phone's screen fits in
	frame := bytes.Repeat([]byte{128}, side*side*3/2)
	for y := range picture.Bounds().Dy() {
		for x := range picture.Bounds().Dx() {
			frame[y*side+x+side/4] = color.GrayModel.Convert(picture.At(x, y)).(color.Gray).Y
		}
	}
	s.Must(os.WriteFile(cameraFile, append(fmt.Appendf(nil, "YUV4MPEG2 W%d H%[1]d F10:1 Ip A1:1 C420jpeg\nFRAME\n", side), frame...), 0o600))
}

// One phone shows a code and the other reads it. It is not parallel: the browser has one camera.
func TestCodesGoFromScreenToCamera(t *testing.T) {
	alice, bob := rig.Two(t)
	a, b := alice.Phone(), bob.Phone()
	openKey := func(s rig.Screen, of string) {
		s.Must(s.Go("#/people"))
		s.Must(s.Click(`[aria-label*="` + of + `"][data-focus="key"]`))
		s.Must(s.ClickText("Show my code"))
		s.Shows("#key-qr", "")
	}
	openKey(a, "bob")
	openKey(b, "alice")
	a.Judge("key-code")

	t.Log("the code of somebody else is refused; here it is read from a photo")
	photo := filepath.Join(t.TempDir(), "photo.png")
	a.Must(a.SaveScreenshot(photo))
	rig.Eval[bool](a, `Object.defineProperty(navigator, 'mediaDevices', { value: undefined, configurable: true }), true`)
	a.Must(a.ClickText("Scan their code"))
	a.Shows("#scan-status", "only to pages on https")
	a.Judge("scan-without-camera")
	a.Must(a.Choose("#scan-photo", photo))
	a.Shows("#key-outcome", "This is NOT the key that is known here for bob")
	a.Shows(".key-standing", "You have not verified this key yet.")

	t.Log("the right one is taken from the camera, in red light too")
	rig.Eval[bool](a, `delete navigator.mediaDevices`)
	b.Must(b.SetTheme("red"))
	holdUp(b)
	a.Must(a.ClickText("Scan their code"))
	a.Shows(".key-standing", "You have verified this key.")
	alice.Until(`"verified":true`, "--json", "user", "list")
	a.Must(a.Press("\u001b"))
	b.Must(b.Press("\u001b"))

	t.Log("a room's link")
	bob.Run("room", "create", "Orders")
	b.Must(b.SetTheme("day"))
	b.Must(b.OpenChat("Orders"))
	b.Must(b.ClickText("Members and settings"))
	b.Must(b.ClickText("Invite by link"))
	b.Must(b.ClickText("Make the link"))
	b.Shows("#room-qr", "")
	link := rig.Eval[string](b, `document.querySelector('#room-link-out').value`)
	a.Must(a.Go("#/chats"))
	a.Must(a.Click("#new-chat"))
	a.Must(a.Click("#new-group"))
	a.Must(a.ClickText("Join by link"))
	a.Must(a.ClickText("Scan a code"))
	a.Shows("#scan-status", "That is a code for something else.") // still the key
	a.Judge("scan")
	rig.Eval[bool](a, `window.camera = document.querySelector('video').srcObject, true`)
	a.Must(a.ClickText("By hand"))
	a.Must(a.Wait("the camera to be off", `!camera.active`))
	holdUp(b)
	a.Must(a.ClickText("Scan a code"))
	a.Must(a.Wait("the link", `document.querySelector('#room-link').value === `+strconv.Quote(link)))
	a.Must(a.ClickText("Ask to join"))
	bob.Until("alice", "room", "show", "Orders")
}
