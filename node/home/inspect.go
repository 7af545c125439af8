package home

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"outrider/mesh/identity"
	"outrider/node/internal/base/layout"
	"outrider/node/internal/base/storagekey"
	"outrider/store/keep"
)

// A Glance summarises a data directory, as read by Look without locking it. It contains no keys.
type Glance struct {
	Absent   bool      // the directory holds no node
	Unread   bool      // this account may not read it; the other fields are then unknown
	Later    bool      // written by a later version
	Damage   string    // why the state is unusable, or ""
	Spoilt   string    // why the state file is corrupt while its redundant copy is usable, or ""
	Network  bool      // the node belongs to a network
	Enrolled bool      // the node has received its network's root record, which a joining node gets from its first neighbour
	Seeds    []string  // peer addresses from the join link
	Floor    time.Time // lower bound on the true time: an earlier clock is wrong

	Repairs []Repair // the recorded repairs, oldest first
	Damaged []Repair // files that are corrupt now; nil while a node runs
}

// Look inspects a data directory without changing it, even while a node runs there. otherFiles
// lists the files that other packages store there with a redundant copy; Look checks those too.
func Look(dir string, otherFiles Files) (g Glance) {
	if storagekey.Locked(dir) {
		return Glance{Unread: true}
	}
	dir = layout.Data(dir)
	path := filepath.Join(dir, "state")
	raw, _, err := keep.Look(path, checkState)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		g.Absent = true
	case errors.Is(err, fs.ErrPermission):
		g.Unread = true
	case err != nil:
		g.Damage = err.Error()
	case laterVersion(raw) != 0:
		g.Later = true
	default:
		g.read(raw)
		g.Spoilt = Spoilt(path, checkState)
	}
	g.Repairs = shelfOf(dir).Notes()
	if !g.Absent && !g.Unread && !Locked(dir) {
		g.Damaged = findDamage(dir, otherFiles)
	}
	return g
}

func (g *Glance) read(raw []byte) {
	var s state
	if err := identity.Unmarshal(raw, &s); err != nil {
		g.Damage = err.Error()
		return
	}
	g.Floor = time.Unix(s.Clock.Floor, 0)
	if m := s.Network; m != nil {
		g.Network = true
		g.Enrolled = m.Root != nil
		g.Seeds = m.Seeds
	}
}

// Spoilt returns the reason why a file is corrupt, provided that the content can be recovered
// with the file's redundant copy. It returns "" for an intact file and for one that cannot be
// recovered.
func Spoilt(path string, check func([]byte) error) string {
	if _, v, _ := keep.Look(path, check); v != keep.Damaged && v != keep.Merged {
		return ""
	}
	raw, err := os.ReadFile(path)
	if err == nil {
		err = check(raw)
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

// Locked reports whether a process holds the data directory's lock.
func Locked(dir string) bool {
	f, err := keep.OpenLocked(layout.Path(dir, "lock"), keep.TryShared)
	if err == nil {
		f.Close()
	}
	return errors.Is(err, keep.ErrLocked)
}
