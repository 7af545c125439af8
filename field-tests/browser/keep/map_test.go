package keep

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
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
	var upTo atomic.Int64
	var mu sync.Mutex
	var starts []int64 // not bytes: a request that the node refuses is sent in part too
	net.with(func(_ http.ResponseWriter, r *http.Request) bool {
		if at, err := strconv.ParseInt(r.URL.Query().Get("at"), 10, 64); err == nil && r.Method == http.MethodPost {
			mu.Lock()
			starts = append(starts, at)
			mu.Unlock()
			if at >= upTo.Load() {
				panic(http.ErrAbortHandler)
			}
			if at+r.ContentLength > upTo.Load() {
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
	s.Shows(".map-going", "is waiting for the node")
	s.Must(s.Click("#map-upload-stop"))
	s.Lacks(".map-going", "")
	reaches(0)

	t.Log("it goes on by itself, behind other screens and after a restart of the node")
	mu.Lock()
	starts = nil
	mu.Unlock()
	s.Must(s.Pick("#map-upload", path))
	reaches(part)
	s.Must(s.Press("\u001b"))
	s.Lacks("dialog", "")
	s.Must(s.Go("#/people"))
	alice.Kill()
	upTo.Store(2 * part)
	rig.Must(t, alice.Up(alice.Ctx))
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
	mu.Lock()
	defer mu.Unlock()
	if !slices.IsSorted(starts) || !slices.Contains(starts, part) || starts[len(starts)-1] != 2*part {
		t.Errorf("the requests began at %v", starts)
	}
}
