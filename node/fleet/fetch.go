package fleet

import (
	"errors"
	"io"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"outrider/mesh/identity"
	"outrider/node/fleet/boot"
	"outrider/node/fleet/note"
	"outrider/node/internal/base/space"
)

// A download is the state of fetching the newest package's program.
type download struct {
	program note.Program // zero if none is wanted
	source  note.Program // the file that the mesh downloads: a delta, or the program itself
	tidy    bool         // unneeded programs have been deleted
	here    bool         // the program is unpacked and verified
	why     string       // why unpacking failed, as in note.Outcome
	failed  time.Time    // when unpacking was last tried
}

// wholeRequest returns the value of note.Report.NeedsWhole.
func (d download) wholeRequest(pack note.Order) uint64 {
	if d.here || !heldAtFirst(pack, d.source) {
		return 0
	}
	return pack.Number
}

// fetch has the mesh download the program for this machine, as a delta if one fits, and unpacks
// it into the data directory. The package's other files are only relayed, like other users' files.
func (u *updater) fetch(pack note.Order, wanted bool, s boot.State) (here bool, why string) {
	st := &u.download
	p, has := pack.Program(runtime.GOARCH)
	if !wanted {
		p = note.Program{}
	}
	if p != st.program || !st.tidy {
		u.beginDownload(pack, p, s)
	}
	if !has {
		return false, note.NoProgram
	}
	if p.Size == 0 || st.here || st.why != "" && time.Since(st.failed) < 10*time.Minute {
		return st.here, st.why
	}
	source := st.source
	if u.env.hasBlob(p) {
		source = p
	}
	if !u.env.hasBlob(source) {
		return false, ""
	}
	err := u.unpack(p, source)
	st.here = err == nil
	st.why = ""
	st.failed = time.Now()
	switch {
	case errors.Is(err, unix.ENOSPC):
		st.why = note.NoRoom
	case err != nil && source != p:
		u.env.Log.Warn("the delta of an update does not fit the running binary: requesting the whole binary", "err", err)
		u.setSource(p)
	case err != nil:
		u.env.Log.Warn("the program of an update cannot be unpacked", "err", err)
		st.why = note.Damaged
	}
	return st.here, st.why
}

// beginDownload replaces the download with that of p, which is zero if no program is wanted.
func (u *updater) beginDownload(pack note.Order, p note.Program, s boot.State) {
	dir := u.env.Home.Place()
	if err := s.Tidy(dir, p); err != nil {
		u.env.Log.Warn("cannot delete old programs", "err", err)
	}
	source, hasDelta := pack.Delta(p.Arch, u.env.Version)
	if !hasDelta {
		source = p
	}
	u.setSource(source)
	u.download = download{program: p, source: source, tidy: true, here: p.Size > 0 && boot.Check(dir, p) == nil}
}

// setSource makes the mesh download a file in place of the previous one.
func (u *updater) setSource(file note.Program) {
	if previous := u.download.source; previous.Size > 0 {
		u.env.Agent.Watch(nil, []identity.Tag{previous.Tag()})
	}
	if file.Size > 0 {
		u.env.Agent.Watch([]identity.Tag{file.Tag()}, nil)
	}
	u.download.source = file
}

// unpack writes the program p to disk and verifies its signed hash, unless that would use the
// space reserved for messages. source is p or a delta.
func (u *updater) unpack(p, source note.Program) error {
	if err := space.On(u.env.Home.Place(), u.env.Settings.FreeFloor()).Ask(p.Size); errors.Is(err, unix.ENOSPC) {
		return err
	}
	return boot.Place(u.env.Home.Place(), p, func(w io.Writer) error {
		if source == p {
			return u.env.decryptBlob(w, p)
		}
		return u.env.applyDelta(w, source, p.Size)
	})
}
