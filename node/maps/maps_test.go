package maps

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"image/color"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/sys/unix"

	"outrider/node/maps/mapstest"
)

var vector, raster = mapstest.Vector(), mapstest.Raster(color.White)

func folder(t *testing.T) *Folder {
	f := In(filepath.Join(t.TempDir(), "maps"))
	f.disk.Free = func() (int64, error) { return 1 << 40, nil }
	return f
}

func add(f *Folder, name, by string, data []byte) (Map, error) {
	return f.Add(name, by, bytes.NewReader(data), int64(len(data)))
}

func is(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: %v, want %v", what, got, want)
	}
}

func TestAddListOpenRemove(t *testing.T) {
	f := folder(t)
	m, err := add(f, "Tal süd.pmtiles", "alice", vector)
	if err != nil || m.Kind != "vector" || m.MaxZoom != 14 || m.Bounds != [4]float64{10.96, 47.96, 11.04, 48.04} || m.Attribution != "© OpenStreetMap" || !slices.Contains(m.Layers, "roads") || m.By != "alice" {
		t.Fatalf("%+v, %v", m, err)
	}
	_, err = add(f, m.Name, "bob", raster)
	is(t, "the same name", err, ErrExists)
	is(t, "copied", os.WriteFile(f.path("a.pmtiles"), raster, 0o600), nil)
	if list, err := f.List(); err != nil || len(list) != 2 || list[1].Kind != "raster" || list[1].By != "" {
		t.Fatalf("%+v, %v", list, err)
	}
	file, opened, err := f.Open(m.Name)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if got, _ := io.ReadAll(file); !bytes.Equal(got, vector) || opened.Tag != m.Tag {
		t.Error("another file came back")
	}
	is(t, "another's", f.Remove(m.Name, "bob"), ErrNotYours)
	is(t, "the operator's", f.Remove("a.pmtiles", "bob"), ErrNotYours)
	is(t, "one's own", f.Remove(m.Name, "alice"), nil)
	is(t, "by the operator", f.Remove("a.pmtiles", ""), nil)
	is(t, "twice", f.Remove("a.pmtiles", ""), ErrNotFound)
	if left, _ := os.ReadDir(f.dir); len(left) != 0 {
		t.Errorf("left: %v", left)
	}
}

func patched(at int, with ...byte) []byte {
	out := slices.Clone(vector)
	copy(out[at:], with)
	return out
}

// bomb has metadata that is small in the file and large in memory.
func bomb() []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	w.Write([]byte("{" + strings.Repeat(" ", 2<<20) + "}"))
	w.Close()
	le := binary.LittleEndian
	return append(patched(24, le.AppendUint64(le.AppendUint64(nil, uint64(len(vector))), uint64(b.Len()))...), b.Bytes()...)
}

func TestWhatIsNoMapIsRefusedAndLeavesNothing(t *testing.T) {
	f := folder(t)
	for why, data := range map[string][]byte{
		"does not begin": nil, "MBTiles": []byte("SQLite format 3\x00"), "version 3": patched(7, 2), "its tiles": patched(99, 9), "gzip": patched(98, 3),
		"cut short": vector[:len(vector)-1], "misplaced": patched(8, 0), "make no sense": patched(100, 15), "directory is empty": patched(130, 0xff, 0xff), "metadata": bomb(),
	} {
		if _, err := add(f, "x.pmtiles", "", data); !errors.Is(err, ErrNotMap) || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: %v", why, err)
		}
	}
	for _, name := range []string{"", ".pmtiles", "x.zip", "../x.pmtiles", "a/b.pmtiles", "a\n.pmtiles", "\u202ex.pmtiles", "\xff.pmtiles", strings.Repeat("x", 93) + Ext} {
		_, err := add(f, name, "", vector)
		is(t, name, err, ErrName)
		_, _, err = f.Open(name)
		is(t, name, err, ErrNotFound)
		is(t, name, f.Remove(name, ""), ErrNotFound)
	}
	_, err := f.Add("x.pmtiles", "", io.MultiReader(bytes.NewReader(vector), iotest.ErrReader(io.ErrUnexpectedEOF)), -1)
	is(t, "a cut upload", err, io.ErrUnexpectedEOF)
	if left, _ := os.ReadDir(f.dir); len(left) != 0 {
		t.Errorf("left: %v", left)
	}
}

func TestOnlyMapsAreGivenOut(t *testing.T) {
	f := folder(t)
	other := filepath.Join(filepath.Dir(f.dir), "other")
	is(t, "setup", errors.Join(os.Mkdir(f.dir, 0o700), os.WriteFile(other, bytes.Repeat([]byte("k"), 200), 0o600), os.Symlink(other, f.path("link.pmtiles")), unix.Mkfifo(f.path("pipe.pmtiles"), 0o600)), nil)
	_, _, err := f.Open("link.pmtiles")
	is(t, "a link", err, ErrNotMap)
	_, _, err = f.Open("pipe.pmtiles")
	is(t, "a pipe", err, ErrNotFound)
	if list, _ := f.List(); len(list) != 2 || list[0].Problem == nil || list[1].Problem == nil {
		t.Errorf("%+v", list)
	}
}

func TestLimitsAreRefusedBeforeTheBytes(t *testing.T) {
	f := folder(t)
	unread := iotest.ErrReader(errors.New("read"))
	_, err := f.Add("x.pmtiles", "", unread, MaxSize+1)
	is(t, "size", err, ErrTooLarge)
	free := int64(KeptFree + 99)
	f.disk.Free = func() (int64, error) { free -= 50; return free + 50, nil }
	_, err = f.Add("x.pmtiles", "", unread, 100)
	is(t, "room", err, ErrNoRoom)
	_, err = f.Add("x.pmtiles", "", bytes.NewReader(vector), -1)
	is(t, "room that goes meanwhile", err, ErrNoRoom)
	free = 1 << 40
	f.adding.Lock()
	_, err = f.Add("x.pmtiles", "", unread, 1)
	is(t, "two at once", err, ErrBusy)
	f.adding.Unlock()
	for i := range MaxMaps + 1 {
		is(t, "copied", os.WriteFile(f.path(fmt.Sprintf("%02d%s", i, Ext)), raster, 0o600), nil)
	}
	_, err = f.Add("x.pmtiles", "", unread, 1)
	is(t, "number", err, ErrTooMany)
	list, _ := f.List()
	is(t, "the last that is shown", list[MaxMaps-1].Problem, nil)
	is(t, "one more", list[MaxMaps].Problem, ErrTooMany)
}

func FuzzRead(f *testing.F) {
	f.Add(raster[:1024], int64(len(raster)))
	f.Add(vector[:1024], int64(len(vector)))
	f.Add(patched(97, packedNone)[:1024], int64(len(vector)))
	f.Fuzz(func(t *testing.T, data []byte, size int64) {
		facts, err := Read(bytes.NewReader(data), max(size, 0))
		if err != nil && !errors.Is(err, ErrNotMap) {
			t.Fatal(err)
		}
		if err == nil && (facts.Kind == "" || facts.MinZoom > facts.MaxZoom || len([]rune(facts.Attribution)) > maxAttribution || len(facts.Layers) > maxLayers) {
			t.Fatalf("%+v", facts)
		}
	})
}
