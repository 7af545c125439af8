package maps

import (
	"bytes"
	"io"
	"os"
	"slices"
	"testing"
	"testing/iotest"
	"time"
)

// breakAt sends a map up to a byte, and then the connection breaks.
func breakAt(t *testing.T, f *Folder, u Upload, data []byte, end int64) {
	t.Helper()
	_, err := f.GoOn(u, io.MultiReader(bytes.NewReader(data[u.Have:end]), iotest.ErrReader(io.ErrClosedPipe)))
	is(t, "broken", err, io.ErrClosedPipe)
	has(t, f, u, end)
}

func has(t *testing.T, f *Folder, u Upload, want int64) {
	t.Helper()
	if got, err := f.Has(u); got != want || err != nil {
		t.Fatalf("has %d bytes, %v; want %d", got, err, want)
	}
}

func TestUploadGoesOn(t *testing.T) {
	f := folder(t)
	u := Upload{Name: "a-b 1-2.pmtiles", By: "alice", Key: "k", Size: int64(len(vector))}
	has(t, f, u, 0)
	breakAt(t, f, u, vector, 200)
	_, err := f.GoOn(u, bytes.NewReader(vector))
	is(t, "from the start", err, ErrOffset)
	if list, _ := f.List(); len(list) != 0 {
		t.Errorf("a part is listed: %+v", list)
	}

	other := u
	other.By = "bob"
	if _, ok := f.Begun(other.By); ok {
		t.Error("bob hears of alice's")
	}
	has(t, f, other, 0)
	_, err = add(f, "between.pmtiles", other.By, raster)
	is(t, "another in between", err, nil)

	torn, err := os.OpenFile(f.path(f.uploads()[digest(u.By)].file()), os.O_APPEND|os.O_WRONLY, 0)
	is(t, "open", err, nil)
	torn.WriteString("what a power cut has left")
	torn.Close()
	u.Have = 200
	breakAt(t, f, u, vector, 300)
	if got, _ := f.Begun(u.By); got != (Upload{Name: u.Name, By: u.By, Size: u.Size, Have: 300}) {
		t.Errorf("begun: %+v", got)
	}
	u.Have = 300
	m, err := f.GoOn(u, bytes.NewReader(slices.Concat(vector[300:], []byte("beyond its size"))))
	if got, _ := os.ReadFile(f.path(u.Name)); err != nil || m.By != u.By || !bytes.Equal(got, vector) || len(f.uploads()) != 0 {
		t.Errorf("%+v, %v, %d bytes, left: %v", m, err, len(got), f.uploads())
	}
}

func TestUploadEnds(t *testing.T) {
	u := Upload{Name: "a.pmtiles", By: "alice", Key: "k", Size: int64(len(vector))}
	for name, end := range map[string]func(*Folder){
		"given up":     func(f *Folder) { f.GiveUp(u.By) },
		"another file": func(f *Folder) { has(t, f, Upload{Name: u.Name, By: u.By, Key: "other", Size: u.Size}, 0) },
		"a day later": func(f *Folder) {
			is(t, "aged", os.Chtimes(f.path(f.uploads()[digest(u.By)].file()), time.Time{}, time.Now().Add(-UploadLife-time.Minute)), nil)
			is(t, "the next map", f.Takes("b.pmtiles", 1), nil)
		},
		"no room": func(f *Folder) {
			free := int64(1 << 40)
			f.disk.Free = func() (was int64, _ error) { was, free = free, 0; return was, nil }
			_, err := f.GoOn(Upload{u.Name, u.By, u.Key, u.Size, 200}, bytes.NewReader(vector[200:]))
			is(t, "full", err, ErrNoRoom)
		},
		"no map": func(f *Folder) {
			_, err := f.GoOn(Upload{u.Name, u.By, u.Key, u.Size, 200}, bytes.NewReader(make([]byte, u.Size)))
			is(t, "zeros", err, ErrNotMap)
		},
	} {
		f := folder(t)
		breakAt(t, f, u, vector, 200)
		end(f)
		if left, _ := os.ReadDir(f.dir); len(left) != 0 {
			t.Errorf("%s leaves %v", name, left)
		}
	}
}

func FuzzPart(f *testing.F) {
	f.Add(part{digest(""), digest("k"), 9, 3, "a-1.pmtiles"}.file())
	f.Fuzz(func(t *testing.T, file string) {
		if p, ok := parsePart(file); ok && (Named(file) || p.have < 0 || p.have > p.size || !Named(p.name)) {
			t.Errorf("%q is %+v", file, p)
		}
	})
}
