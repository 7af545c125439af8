package maps

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"image/color"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/node/maps/mapstest"
)

// Map files come by stick, by upload and through a chat. They go to who is logged
// in, by ranges and as they are.
func TestMapFiles(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	stick, valley := t.TempDir(), mapstest.Vector()
	written(t, stick, "valley.pmtiles", valley)
	broken := written(t, stick, "cut.pmtiles", valley[:len(valley)/2])
	bob.Refused("cut.pmtiles: this is not a PMTiles map: it is cut short", "map", "add", stick)
	rig.Must(t, os.Remove(broken))
	bob.Until("has these maps already", "map", "add", stick)
	bob.Refused("is here already", "map", "add", written(t, t.TempDir(), "valley.pmtiles", slices.Concat(valley, make([]byte, 8<<20))))
	bob.Refused("no .pmtiles file", "map", "add", t.TempDir())
	bob.Refused("MBTiles", "map", "add", written(t, t.TempDir(), "large.pmtiles", append([]byte("SQLite format 3"), make([]byte, 8<<20)...)))
	bob.Until("47.96,10.96 to 48.04,11.04", "map", "list")

	for _, call := range []string{"GET /v1/maps", "GET /v1/maps/valley.pmtiles", "POST /v1/maps/new.pmtiles", "DELETE /v1/maps/valley.pmtiles"} {
		method, path, _ := strings.Cut(call, " /")
		req, err := http.NewRequestWithContext(bob.Ctx, method, bob.PageURL()+path, bytes.NewReader(valley))
		rig.Must(t, err)
		req.Header.Set("X-Outrider", "1")
		res, err := http.DefaultClient.Do(req)
		rig.Must(t, err)
		body, _ := io.ReadAll(res.Body)
		if res.Body.Close(); res.StatusCode != http.StatusUnauthorized || bytes.Contains(body, []byte("valley")) {
			t.Errorf("%s without a login: %d %.80s", call, res.StatusCode, body)
		}
	}

	s := bob.Page(browser.PageOptions{Width: 360, Height: 740, Mobile: true, Light: true})
	ask := func(options string) string {
		return rig.Eval[string](s, `fetch('/v1/maps/valley.pmtiles', `+options+`).then(async (r) => [r.status, r.headers.get('Content-Range'), r.headers.get('Content-Encoding'),
			/^"\w+-\w+"$/.test(r.headers.get('ETag')), r.headers.get('Cache-Control'), (await r.text()).slice(0, 7)].join('|'))`)
	}
	for options, want := range map[string]string{
		`{headers: {Range: 'bytes=2-6'}}`: fmt.Sprintf("206|bytes 2-6/%d||true|no-store|Tiles", len(valley)),
		`{}`:                              "200|||true|no-store|PMTiles",
		`{headers: {Range: 'bytes=2-6', 'If-Range': '"old"'}}`: "200|||true|no-store|PMTiles",
		`{method: 'DELETE'}`: "403|", // not meant
		`{method: 'DELETE', headers: {'X-Outrider': '1'}}`: "403|", // the operator's
	} {
		if got := ask(options); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s, want %s", options, got, want)
		}
	}
	bob.Run("map", "remove", "valley.pmtiles")
	bob.Refused("no map of this name", "map", "remove", "valley.pmtiles")

	s.Must(s.Go("#/map"))
	s.Must(s.Click("#map-layers"))
	s.Shows("#map-files", "no map file")
	s.Must(s.Pick("#map-upload", written(t, stick, "half.pmtiles", valley[:len(valley)/2])))
	s.Shows("dialog .error", "it is cut short")
	s.Must(s.Pick("#map-upload", written(t, stick, "sheet 7.pmtiles", mapstest.Raster(color.RGBA{200, 180, 120, 255}))))
	s.Shows(".map-credit", "Survey sheet 7")
	drawn(s)
	if got := ground(picture(s), beside(middleOf(s, "#map"), 20, 20)); got != "#c8b478" {
		t.Errorf("the raster map is %s", got)
	}
	s.Must(s.Click("#map-layers"))
	s.Judge("map-files")
	s.Must(s.Click(`#map-files [data-act="remove"]`))
	s.Must(s.Click("#map-yes"))
	s.Shows("#map-files", "no map file")
	s.Must(s.Press("\u001b"))
	s.Lacks("dialog", "")

	alice.Run("file", "send", "bob", written(t, stick, "secret.pmtiles", valley), "--burn", "1h")
	alice.Run("file", "send", "bob", filepath.Join(stick, "valley.pmtiles"))
	s.Must(s.Go("#/chats"))
	s.Must(s.OpenChat("alice"))
	s.Must(s.Wait("both files", `document.querySelectorAll('#messages a[download]').length === 2`))
	if got := rig.Eval[int](s, `fetch('/v1/maps/secret.pmtiles?message=' + `+rig.Visible("#messages [data-id]", "secret")+`.dataset.id, {method: 'POST', headers: {'X-Outrider': '1'}}).then((r) => r.status)`); got != http.StatusConflict {
		t.Errorf("a file that burns as a map: %d", got)
	}
	s.Tap("#messages button", "Use as map")
	s.Shows("dialog", "valley.pmtiles is copied")
	s.Must(s.Click("#map-yes"))
	s.Shows(".map-credit", "© OpenStreetMap")
	drawn(s)
	if got, err := os.ReadFile(filepath.Join(bob.Dir, "maps", "valley.pmtiles")); err != nil || !bytes.Equal(got, valley) {
		t.Errorf("the map of the chat: %d bytes, %v", len(got), err)
	}

	// A map of another maker, and too large to go unnoticed in a backup.
	noise := make([]byte, 16<<20)
	rand.Read(noise)
	bob.Run("map", "remove", "valley.pmtiles")
	bob.Run("map", "add", written(t, stick, "other.pmtiles", append(mapstest.Foreign(), noise...)))
	alice.Run("location", "share", "bob", "48.0,10.988")
	s.Must(s.Go("#/chats"))
	s.Must(s.OpenChat("alice"))
	s.Tap("#messages button", "Show on the map")
	s.Shows(".map-credit", "Another maker")
	drawn(s)
	if got := ground(picture(s), beside(middleOf(s, "#map .is-once .mark-target"), -30, 30)); got != "#a9d3e6" {
		t.Errorf("alice is not in the lake, but on %s", got)
	}
	backup := filepath.Join(t.TempDir(), "backup")
	bob.Run("backup", backup, "--words")
	if info, err := os.Stat(backup); err != nil || info.Size() > int64(len(noise)) {
		t.Errorf("the backup has the map: %v", err)
	}
	held, err := os.Open(filepath.Join(bob.Dir, "maps", "other.pmtiles"))
	rig.Must(t, err)
	defer held.Close()
	rig.Must(t, bob.Stop())
	bob.Run("destroy", "--yes")
	if left, err := io.ReadAll(held); err != nil || bytes.HasPrefix(left, []byte("PMTiles")) || bytes.HasSuffix(left, noise[len(noise)-64:]) {
		t.Errorf("destroy has not overwritten the map: %v", err)
	}
}
