package operate

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"outrider/field-tests/scenario"
	"outrider/mesh/identity"
	"outrider/offline/roster"
	"outrider/store"
)

// cut takes the end of a file of a node, whose copy stays whole, and returns its
// name below the node's folder.
func cut(t *testing.T, b *scenario.Box, pattern string) string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(b.Dir, pattern))
	if err != nil || len(paths) != 1 {
		t.Fatalf("%s: %q, %v", pattern, paths, err)
	}
	if err := os.Truncate(paths[0], 50); err != nil {
		t.Fatal(err)
	}
	name, err := filepath.Rel(b.Dir, paths[0])
	if err != nil {
		t.Fatal(err)
	}
	return name
}

func damagedFile(pattern, id string) func(*testing.T) {
	return func(t *testing.T) {
		b := founded(t, "damaged")
		name := cut(t, b, pattern)
		expect(t, consult(t, b, nil), id, name)
	}
}

func repairedFile(t *testing.T) {
	b := founded(t, "repaired")
	name := cut(t, b, "state")
	cli(t, b, "doctor", "--repair")
	list := consult(t, b, nil)
	expect(t, list, "files-repaired", name)
	for _, id := range []string{"state-damaged", "files-damaged"} {
		if f, ok := get(list, id); ok {
			t.Errorf("still found: %s", f.Sentence)
		}
	}
}

// incompleteRestore restores a backup that is cut off in the middle of a payload segment.
func incompleteRestore(t *testing.T) {
	const lost, password = "db/payload/00000001.seg", "a backup password\n"
	b := founded(t, "restored")
	payload, path, file := make([]byte, 1<<20), filepath.Join(b.Dir, lost), filepath.Join(t.TempDir(), "backup")
	rand.Read(payload)
	err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, payload, 0o600))
	if err == nil {
		_, err = b.CLI(t.Context(), password, "backup", file, "--password-file", "-")
	}
	if err := errors.Join(err, os.Truncate(file, 700_000)); err != nil {
		t.Fatal(err)
	}
	if _, err := b.CLI(t.Context(), password, "restore", file, "--replace", "--password-file", "-"); err == nil {
		t.Fatal("the restore succeeds, want it to end as incomplete")
	}
	list := consult(t, b, nil)
	expect(t, list, "restore-incomplete", lost)
	if f, ok := get(list, "files-repaired"); ok {
		t.Errorf("this machine's disk is blamed: %s", f.Sentence)
	}
}

// replacedFolder puts the files of another folder under a running node, of which
// the lock is the one that it looks at.
func replacedFolder(t *testing.T) {
	b := founded(t, "replaced")
	up(t, b)
	lock := filepath.Join(b.Dir, "lock")
	if err := errors.Join(os.WriteFile(lock+".new", nil, 0o640), os.Rename(lock+".new", lock)); err != nil {
		t.Fatal(err)
	}
	expect(t, consult(t, b, nil), "disk-failing", "replaced")
}

// oldCertificate lets a node know that days have passed since it was founded,
// of which its clock knows nothing: then nothing renews itself.
func oldCertificate(days int, id string) func(*testing.T) {
	return func(t *testing.T) {
		b := founded(t, "aged")
		setFloor(t, b, time.Now().AddDate(0, 0, days))
		proveFloor(t, b, time.Now().AddDate(0, 0, days))
		up(t, b)
		expect(t, consult(t, b, nil), id, "user "+aliceName)
	}
}

// futureFloor gives a node the memory of a later day, as one has whose clock
// went back.
func futureFloor(t *testing.T) {
	b := founded(t, "floor")
	setFloor(t, b, time.Unix(2082758400, 0)) // 2036
	expect(t, consult(t, b, nil), "clock-below-floor", "2036")
}

// proveFloor keeps this machine's NTP from taking a floor back.
func proveFloor(t *testing.T, b *scenario.Box, floor time.Time) {
	t.Helper()
	raw, err := identity.Marshal(roster.ClockEvidence{Proven: floor.Unix()})
	if err != nil {
		t.Fatal(err)
	}
	s, err := store.Open(filepath.Join(b.Dir, "db"), store.Options{})
	if err == nil {
		err = errors.Join(s.Commit(t.Context(), store.PutKV{Bucket: "clock", Key: "evidence", Value: raw}), s.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// setFloor sets the time before which no clock of a node is right.
func setFloor(t *testing.T, b *scenario.Box, floor time.Time) {
	t.Helper()
	path := filepath.Join(b.Dir, "state")
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var state map[int]any
	if err := identity.UnmarshalOpen(raw, &state); err != nil {
		t.Fatal(err)
	}
	state[6] = map[int]int64{1: floor.Unix()}
	if raw, err = identity.Marshal(state); err == nil {
		err = os.WriteFile(path, raw, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}
