package fleet

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"outrider/field-tests/compat"
	"outrider/field-tests/scenario"
)

// variant returns a copy of the installed program in which a string is replaced.
func (u *unit) variant(old, replacement string) string {
	raw, err := os.ReadFile(u.program(installed))
	u.Must(err)
	path := filepath.Join(u.TempDir(), "outrider")
	raw = bytes.ReplaceAll(raw, []byte(old), []byte(replacement))
	syscall.ForkLock.RLock() // a child of a parallel test would inherit the open file, which then cannot be run
	defer syscall.ForkLock.RUnlock()
	u.Must(os.WriteFile(path, raw, 0o700))
	return path
}

// offers checks whether the founder holds back the whole binary, and from which versions it has deltas.
func (u *unit) offers(held bool, from ...string) {
	u.Helper()
	all, err := u.list(u.alpha)
	u.Must(err)
	var got []string
	for _, d := range all.Update.Deltas {
		got = append(got, d.From)
	}
	if !slices.Equal(got, from) || all.Update.Programs[0].Held != held {
		u.Fatalf("got %+v, want deltas from %q and held %v", all.Update, from, held)
	}
}

// hasOnlyDeltas checks that a node stores files, but far less than a whole binary.
func (u *unit) hasOnlyDeltas(b *scenario.Box) {
	u.Helper()
	files, _ := filepath.Glob(filepath.Join(b.Dir, "db", "blobs", "*", "*.leaves"))
	var size int64
	for _, file := range files {
		if info, err := os.Stat(file); err == nil {
			size += info.Size()
		}
	}
	if size == 0 || size > 1e6 {
		u.Errorf("%s stores %d bytes of files, want some and at most 1 MB", b.Name, size)
	}
}

func TestUpdatesTravelAsDeltas(t *testing.T) {
	u := found(t)
	earlier := u.variant(installed, older)
	bravo, carol := u.join("bravo", u.program(installed)), u.join("carol", earlier)
	u.admin("update", "add", newer, u.program(newer), "--from", earlier)
	for _, b := range []*scenario.Box{bravo, carol} {
		u.updated(b.Name, "waiting", "")
		u.hasOnlyDeltas(b)
	}
	u.offers(true, older, installed)
	if got, want := u.shows("update"), "delta from "+older; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q in it", got, want)
	}
	u.admin("update", "start", newer, "carol", "--watch", "1s")
	u.updated("carol", "done", "")

	// Carol's next delta starts from the previous package, which the founder does not run.
	u.admin("update", "add", newest, u.program(newest))
	u.updated("carol", "waiting", "")
	u.hasOnlyDeltas(carol)
	u.offers(true, installed, newer)

	u.admin("update", "add", newest, u.program(newest), "--whole")
	u.offers(false)
}

// Carol runs another build of the same version, behind a relay that needs only the delta.
func TestWrongResultOfADeltaBringsTheWholeBinary(t *testing.T) {
	u := found(t)
	u.join("bravo", u.program(installed))
	carol := u.join("carol", u.variant("Roll out a new version", "ROLL OUT A NEW VERSION"))
	u.part(u.alpha, carol)
	u.Must(carol.Stop())
	u.admin("update", "add", newer, u.program(newer))
	u.updated("bravo", "waiting", "")
	u.Must(u.alpha.Stop())
	u.Must(u.alpha.Up(u.ctx))
	u.updated("alice", "waiting", "")
	u.offers(true, installed)

	u.Must(carol.Up(u.ctx))
	u.updated("carol", "waiting", "")
	u.offers(false, installed)
}

func TestReleaseWithoutDeltasGetsTheWholeBinary(t *testing.T) {
	const version = "9.0.0-fleet.test"
	u, release3 := foundBeside(t, compat.EarlierPrograms()["release3"])
	u.join("bravo", release3)
	u.admin("update", "add", version, u.variant(installed, version))
	u.updated("bravo", "waiting", "")
	u.offers(false, installed)
}
