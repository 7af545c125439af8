package home

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"outrider/mesh/identity"
	"outrider/store/keep"
)

// A Glance is what a node's folder tells to somebody who does not open it: no
// key is in it, and a node may be running there.
type Glance struct {
	Absent   bool   // no node in the folder
	Unread   bool   // not for this account; what follows is then unknown
	Later    bool   // written by a later version
	Damage   string // why the state cannot be used, or ""
	Spoilt   string // why its file cannot be used, or ""; its copy serves
	Network  bool   // belongs to one
	Enrolled bool   // has met it
	Seeds    []string
	Floor    time.Time // before this no clock is right

	Repairs []Repair // what was put right, oldest first, as far as it is listed
	Damaged []Repair // what is damaged now and can be put right; nil while a node runs
}

// Look takes a glance at the folder. others are files of it that other parts of the
// node keep twice.
func Look(dir string, others Files) (g Glance) {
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
		g.Damaged = damage(dir, others)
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
		g.Network, g.Enrolled, g.Seeds = true, m.Root != nil, m.Seeds
	}
}

// Spoilt says why a file cannot be used for which its copy serves, else "".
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

// Locked reports whether a process has the folder open as a node.
func Locked(dir string) bool {
	f, err := keep.OpenLocked(filepath.Join(dir, "lock"), keep.TryShared)
	if err == nil {
		f.Close()
	}
	return errors.Is(err, keep.ErrLocked)
}
