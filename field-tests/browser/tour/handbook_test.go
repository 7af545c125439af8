package tour

import (
	"bytes"
	"cmp"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
)

// TestHandbookPictures takes the screenshots of README and handbook.
func TestHandbookPictures(t *testing.T) {
	if os.Getenv("HANDBOOK_PICTURES") == "" {
		t.Skip("on request: make screenshots")
	}
	alice, bob := rig.Two(t)
	alice.Ctx, bob.Ctx = t.Context(), t.Context() // pictures take long
	life(t, alice, bob)

	const patrol, report, answer = "group:Patrol", "The bridge is down. We are checking the ford.", "Copied. Send the new route when you have it."
	bob.Run("group", "create", "Patrol", "alice")
	bob.Run("send", patrol, "-p", "priority", report)
	alice.Until("Patrol", "inbox", "list")
	alice.Has(patrol, report)
	alice.Run("send", patrol, answer)
	bob.Run("message", "react", bob.Has(patrol, answer), "wilco")
	bob.Run("file", "send", patrol, written(t, "route-blue.kmz", make([]byte, 48_000)))
	bob.Run("send", patrol, "The ford is passable. Meet at **RV1** at 06:00.")

	desktop := alice.Page(browser.PageOptions{Width: 1100, Height: 700})
	desktop.Tap("#offer-sheet-later", "")
	desktop.Must(desktop.OpenChat("Patrol"))
	desktop.Shows("#messages", "passable")
	desktop.Shows("#room-open", "")
	take(desktop, "chat")

	phone := alice.Page(browser.PageOptions{Width: 380, Height: 700, Mobile: true})
	phone.Must(phone.Go("#/map"))
	phone.Shows("#map .place-mark", "")
	phone.Shows(`.map-base[data-state]`, "") // the base map loads after the markers
	phone.Tap("#map-all", "")
	take(phone, "map")

	phone.Must(phone.Go("#/chats"))
	phone.Must(phone.OpenChat("Patrol"))
	bob.Run("send", "alice", "-p", "flash", "Contact north, 300 m. Take cover.")
	phone.Shows("#alert-open", "")
	take(phone, "alert")

	admin := rig.Window(t, browser.PageOptions{Width: 1100, Height: 660})
	admin.Must(admin.Open(alice.PageURL() + "admin/"))
	admin.Must(admin.Press(scenario.AdminPassword + "\r"))
	admin.Shows("#people-count", "")
	take(admin, "admin")
}

// take saves a picture for the handbook.
func take(s rig.Screen, name string) {
	s.Must(s.SetTheme("day"))
	s.Must(s.Wait("the styles", `[...document.querySelectorAll('link[rel="stylesheet"]')].every((l) => l.sheet)`))
	drawn(s)
	shot, err := s.Screenshot()
	s.Must(err)
	s.Must(os.WriteFile(filepath.Join(os.Getenv("HANDBOOK_PICTURES"), name+".png"), indexed(s.TB, shot), 0o644))
}

// indexed shrinks a PNG by keeping its 128 most frequent colours.
func indexed(t testing.TB, shot []byte) []byte {
	img, err := png.Decode(bytes.NewReader(shot))
	rig.Must(t, err)
	count := map[color.Color]int{}
	for y := range img.Bounds().Dy() {
		for x := range img.Bounds().Dx() {
			count[img.At(x, y)]++
		}
	}
	colours := slices.SortedFunc(maps.Keys(count), func(a, b color.Color) int { return cmp.Compare(count[b], count[a]) })
	small := image.NewPaletted(img.Bounds(), colours[:min(128, len(colours))])
	draw.Draw(small, small.Rect, img, image.Point{}, draw.Src)
	var out bytes.Buffer
	rig.Must(t, (&png.Encoder{CompressionLevel: png.BestCompression}).Encode(&out, small))
	return out.Bytes()
}

// TestHandbookPicturesOfTheCommandPost takes the README's first picture.
func TestHandbookPicturesOfTheCommandPost(t *testing.T) {
	if os.Getenv("HANDBOOK_PICTURES") == "" {
		t.Skip("on request: make screenshots")
	}
	s := newCompany(t).lead.Page(browser.PageOptions{Width: 1280, Height: 760})
	s.Must(s.SetPosition(&commandPost))
	s.Must(s.Go("#/map"))
	s.Tap("#map-own", "")
	s.Shows("#map .is-own", "")
	s.Shows(".map-base[data-state]", "")
	s.Shows("#map .symbol", "")
	s.Tap("#map-all", "")
	s.Shows("#map-silent", "")
	take(s, "commandpost")
}
