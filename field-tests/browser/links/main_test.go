// Package links tests config links, node cards and password resets on phones, with real nodes.
package links

import (
	"bytes"
	"fmt"
	"image/color"
	"image/png"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
)

// cameraFile is what the browser's only camera sees, so the tests are not parallel.
var cameraFile string

func TestMain(m *testing.M) {
	dir := must(os.MkdirTemp("", "outrider-camera-"))
	cameraFile = filepath.Join(dir, "camera.y4m")
	rig.Options.Flags = map[string]any{"use-fake-device-for-media-stream": true, "use-fake-ui-for-media-stream": true, "use-file-for-fake-video-capture": cameraFile}
	code := rig.Run(m)
	os.RemoveAll(dir)
	os.Exit(code)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

type phone struct{ rig.Screen }

// countInput has the page itself count every tap and key, across navigations.
const countInput = `for (const kind of ['click', 'input', 'keydown']) addEventListener(kind, () => { sessionStorage.taps = Number(sessionStorage.taps ?? 0) + 1; }, true)`

func newPhone(t *testing.T) phone {
	return phone{rig.Window(t, browser.PageOptions{Width: 360, Height: 740, Mobile: true, Script: countInput})}
}

func (p phone) taps() int { return rig.Eval[int](p.Screen, `Number(sessionStorage.taps ?? 0)`) }

func (p phone) admin(at rig.Person) phone {
	p.TB.Helper()
	p.Must(p.Open(at.PageURL() + "admin/"))
	p.fill("#login-password", scenario.AdminPassword)
	p.press("#login-submit")
	p.Shows("#people-count", "")
	return p
}

func (p phone) press(selectors ...string) {
	p.TB.Helper()
	for _, s := range selectors {
		p.Must(p.Click(s))
	}
}

func (p phone) text(selector string) string {
	p.TB.Helper()
	element := "document.querySelector(" + strconv.Quote(selector) + ")"
	p.Must(p.Wait(selector, element))
	return rig.Eval[string](p.Screen, element+".textContent")
}

func (p phone) fill(selector, text string) {
	p.TB.Helper()
	p.text(selector)
	p.Must(p.Fill(selector, text))
}

// follow opens an address as the phone's camera app would.
func (p phone) follow(address string) {
	p.TB.Helper()
	rig.Eval[bool](p.Screen, `document.getElementById('door')?.replaceChildren(), true`) // only the fragment may differ
	p.Must(p.Show(address, "the link's screen", `document.querySelector('#door main')`))
}

// at gives a link the address of another node. On their hotspots all nodes have the same.
func at(node rig.Person, link string) string {
	return node.PageURL() + "c/" + link[strings.Index(link, "#"):]
}

// holdUp puts the QR code on the screen in front of the camera.
func (p phone) holdUp() {
	picture := must(png.Decode(bytes.NewReader(must(p.Photograph("dialog .qr")))))
	const side, margin = 1120, 20
	frame := bytes.Repeat([]byte{128}, side*side*3/2)
	for y := range picture.Bounds().Dy() {
		for x := range picture.Bounds().Dx() {
			frame[(y+margin)*side+x+margin] = color.GrayModel.Convert(picture.At(x, y)).(color.Gray).Y
		}
	}
	p.Must(os.WriteFile(cameraFile, append(fmt.Appendf(nil, "YUV4MPEG2 W%d H%[1]d F2:1 Ip A1:1 C420jpeg\nFRAME\n", side), frame...), 0o600))
}

func coverCamera(t *testing.T) {
	rig.Must(t, os.WriteFile(cameraFile, append([]byte("YUV4MPEG2 W64 H64 F2:1 Ip A1:1 C420jpeg\nFRAME\n"), make([]byte, 64*64*3/2)...), 0o600))
}

func file(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	rig.Must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}
