package keep

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/iotest"

	"outrider/field-tests/browser/rig"
	"outrider/node/maps/mapstest"
)

func TestMapUploadGoesOnWhereItStopped(t *testing.T) {
	t.Parallel()
	alice, _ := rig.Two(t)
	net := newWiFi(alice)
	var upTo, passed atomic.Int64
	net.with(func(_ http.ResponseWriter, r *http.Request) bool {
		if at, err := strconv.ParseInt(r.URL.Query().Get("at"), 10, 64); err == nil && r.Method == http.MethodPost {
			if at >= upTo.Load() {
				panic(http.ErrAbortHandler)
			}
			if r.Body = (counted{r.Body, &passed}); at+r.ContentLength > upTo.Load() {
				r.Body = io.NopCloser(io.MultiReader(io.LimitReader(r.Body, upTo.Load()-at), iotest.ErrReader(io.ErrClosedPipe)))
			}
		}
		return false
	})
	data := append(mapstest.Vector(), survey(4*part)...)
	path := file(t, "valley.pmtiles", data)
	s := phone(alice, net.URL, "bob")
	layers := func() {
		s.Must(s.Go("#/map"))
		s.Must(s.Click("#map-layers"))
	}
	reaches := func(n int) {
		t.Helper()
		s.Must(s.Wait(fmt.Sprint(n, " bytes at the node"), fmt.Sprintf(`fetch('/v1/maps').then((r) => r.json()).then((a) => (a.begun?.have ?? 0) === %d)`, n)))
	}

	upTo.Store(part)
	layers()
	s.Must(s.Pick("#map-upload", path))
	reaches(part)
	s.Shows(".map-going", "waits for the node")
	s.Must(s.Click("#map-upload-stop"))
	s.Lacks(".map-going", "")
	reaches(0)

	t.Log("it goes on by itself, behind other screens and after a restart of the node")
	passed.Store(0)
	s.Must(s.Pick("#map-upload", path))
	reaches(part)
	s.Must(s.Press("\u001b"))
	s.Lacks("dialog", "")
	s.Must(s.Go("#/people"))
	alice.Kill()
	upTo.Store(2 * part)
	rig.Must(t, alice.Up(alice.Ctx))
	login(s, alice)
	reaches(2 * part)

	t.Log("after a reload the file is chosen again")
	s.Reload()
	layers()
	s.Shows(".map-going", "Choose it again")
	s.Judge("map-upload")
	upTo.Store(int64(len(data)))
	s.Must(s.Pick("#map-upload", path))
	s.Shows(".map-credit", "OpenStreetMap")
	if got, err := os.ReadFile(filepath.Join(alice.Dir, "maps", "valley.pmtiles")); err != nil || !bytes.Equal(got, data) {
		t.Errorf("the map has %d bytes, %v", len(got), err)
	}
	if n := passed.Load(); n > int64(len(data)+part/2) {
		t.Errorf("%d bytes were sent for a map of %d", n, len(data))
	}
}
