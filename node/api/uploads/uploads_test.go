package uploads

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"testing/iotest"
	"time"

	"outrider/node/api/wire"
)

var (
	alice, bob = [32]byte{1}, [32]byte{2}
	file       = bytes.Repeat([]byte("the bridge is out. "), 12_000) // three pieces and a half
)

func folder(t testing.TB) *Folder {
	f := In(filepath.Join(t.TempDir(), "uploads"), 1000)
	f.disk.Free = func() (int64, error) { return 1 << 40, nil }
	return f
}

func upload(t testing.TB, f *Folder, key [32]byte, name string) *Upload {
	t.Helper()
	u, err := f.Upload(key, name, strconv.Itoa(len(file)))
	if err != nil {
		t.Fatal(err)
	}
	return u
}

func goOn(t testing.TB, u *Upload) {
	t.Helper()
	if err := u.Append(strconv.FormatInt(u.Have(), 10), bytes.NewReader(file[u.Have():])); err != nil {
		t.Fatal(err)
	}
}

func read(u *Upload) ([]byte, error) {
	r, err := u.Open()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

func whole(t testing.TB, u *Upload) {
	t.Helper()
	if got, err := read(u); err != nil || !bytes.Equal(got, file) {
		t.Fatalf("%d bytes of %d, %v", len(got), len(file), err)
	}
}

func refused(t testing.TB, err error, code string) *wire.Error {
	t.Helper()
	e, ok := errors.AsType[*wire.Error](err)
	if !ok || e.Code != code {
		t.Fatalf("%v, want %s", err, code)
	}
	return e
}

func TestGoesOnAfterBreakAndRestart(t *testing.T) {
	f := folder(t)
	u, cut := upload(t, f, alice, "a"), errors.New("cut")
	if err := u.Append("0", io.MultiReader(bytes.NewReader(file[:2*Piece+9]), iotest.ErrReader(cut))); !errors.Is(err, cut) {
		t.Fatal(err)
	}
	u = upload(t, &Folder{dir: f.dir, disk: f.disk}, alice, "a")
	_, early := u.Open()
	for _, err := range []error{early, u.Append("0", bytes.NewReader(file))} {
		if e := refused(t, err, "wrong_offset"); *e.Have != 2*Piece {
			t.Fatalf("it has %d bytes", *e.Have)
		}
	}
	goOn(t, u)
	whole(t, u)
	if err := errors.Join(u.Remove(), u.Remove()); err != nil || u.Have() != 0 {
		t.Fatalf("%d bytes stay, %v", u.Have(), err)
	}
}

func TestOldConnectionHoldsNobodyUpAndSpoilsNothing(t *testing.T) {
	u := upload(t, folder(t), alice, "a")
	r, w := io.Pipe()
	old := make(chan error)
	go func() { old <- u.Append("0", r) }()
	w.Write(file[:Piece+1]) // returns when the second piece is being read
	goOn(t, u)
	w.Write(make([]byte, Piece-1))
	refused(t, <-old, "wrong_offset")
	whole(t, u)
}

func TestSealedAndOfOneUser(t *testing.T) {
	f := folder(t)
	u := upload(t, f, alice, "bridge")
	goOn(t, u)
	disk, err := os.ReadFile(u.path)
	if err != nil || len(disk) < len(file) || bytes.Contains(append(disk, filepath.Base(u.path)...), []byte("bridge")) {
		t.Fatalf("%d bytes on the disk, some in the clear? %v", len(disk), err)
	}
	other := upload(t, f, bob, "bridge")
	if other.Have() != 0 {
		t.Fatal("another user has the upload")
	}
	if err := os.WriteFile(other.path, disk, 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := read(other); err == nil || len(got) > 0 {
		t.Fatal("it opens under another user's key")
	}
}

func TestDamageIsCutOffAndComesAgain(t *testing.T) {
	for name, damage := range map[string]func([]byte){
		"zeros":   func(b []byte) { clear(b[sealedPieceSize+100 : sealedPieceSize+4196]) },
		"swapped": func(b []byte) { copy(b[sealedPieceSize:2*sealedPieceSize], b[2*sealedPieceSize:]) },
	} {
		u := upload(t, folder(t), alice, name)
		goOn(t, u)
		disk, _ := os.ReadFile(u.path)
		damage(disk)
		if err := os.WriteFile(u.path, disk, 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := read(u)
		if e := refused(t, err, "wrong_offset"); *e.Have != Piece {
			t.Fatalf("%s: it has %d bytes", name, *e.Have)
		}
		goOn(t, u)
		whole(t, u)
	}
}

func TestLimits(t *testing.T) {
	f := folder(t)
	for i := range MaxUser {
		goOn(t, upload(t, f, alice, strconv.Itoa(i)))
	}
	refused(t, upload(t, f, alice, "more").Append("0", bytes.NewReader(file)), "no_room_for_upload")
	u := upload(t, f, bob, "a")
	refused(t, u.Append("0", io.MultiReader(bytes.NewReader(file), bytes.NewReader(file))), "bad_request")
	f.disk.Free = func() (int64, error) { return f.disk.Floor + Reserve + 2*u.Size - 1, nil }
	refused(t, u.Append("0", bytes.NewReader(file)), "no_room_for_upload")
	if u.Have() != 0 {
		t.Errorf("%d bytes of what was refused stay", u.Have())
	}
	for _, c := range []struct {
		after time.Duration
		left  int
	}{{Lifetime - time.Minute, MaxUser}, {Lifetime + time.Minute, 0}} {
		f.Sweep(time.Now().Add(c.after))
		if list, _ := os.ReadDir(f.dir); len(list) != c.left {
			t.Errorf("after %v there are %d uploads", c.after, len(list))
		}
	}
}

// Whatever is asked for, and whatever lies on the disk: what opens is the file.
func FuzzUpload(f *testing.F) {
	f.Add("a", "5", "0", uint32(sealedPieceSize), []byte{1})
	f.Add("../x", "-1", "65536", uint32(4*sealedPieceSize), []byte("tail"))
	f.Fuzz(func(t *testing.T, name, size, at string, place uint32, junk []byte) {
		dir := folder(t)
		if u, err := dir.Upload(bob, name, size); err == nil {
			if u.Append(at, bytes.NewReader(junk)); filepath.Dir(u.path) != dir.dir || u.Have() > int64(len(junk)) {
				t.Fatalf("%d bytes at %s", u.Have(), u.path)
			}
		}
		u := upload(t, dir, alice, "a")
		goOn(t, u)
		disk, err := os.OpenFile(u.path, os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		disk.WriteAt(junk, int64(place%(5*sealedPieceSize)))
		disk.Close()
		if _, err := read(u); err != nil {
			goOn(t, u)
		}
		whole(t, u)
	})
}

func TestGoesOnInAnotherSuite(t *testing.T) {
	u := upload(t, folder(t), alice, "map")
	if err := u.Append("0", bytes.NewReader(file[:Piece])); err != nil {
		t.Fatal(err)
	}
	u.suite ^= 1
	goOn(t, u)
	whole(t, u)
}
