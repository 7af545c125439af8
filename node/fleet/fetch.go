package fleet

import (
	"errors"
	"io"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"outrider/mesh/blob"
	"outrider/mesh/envelope/fileseal"
	"outrider/mesh/identity"
	"outrider/node/fleet/boot"
	"outrider/node/fleet/note"
	"outrider/node/internal/space"
	"outrider/store"
)

// A download is the state of fetching the newest package's program.
type download struct {
	program note.Program // zero if none is wanted
	tidy    bool         // unneeded programs have been deleted
	here    bool         // the program is unpacked and verified
	why     string       // why unpacking failed, as in note.Outcome
	failed  time.Time    // when unpacking was last tried
}

// blobLeaves reads one blob's leaves, for decryption.
type blobLeaves struct {
	blobs *store.Blobs
	root  blob.Root
}

// fetch has the mesh download the program for this machine, and unpacks it into the data
// directory. Programs for other architectures are only relayed, like other users' files.
func (u *updater) fetch(pack note.Order, wanted bool, s boot.State) (here bool, why string) {
	dir, st := u.env.Home.Place(), &u.download
	p, has := pack.Program(runtime.GOARCH)
	if !wanted {
		p = note.Program{}
	}
	if p != st.program || !st.tidy {
		if st.program.Size > 0 {
			u.env.Agent.Watch(nil, []identity.Tag{st.program.Tag()})
		}
		if err := s.Tidy(dir, p); err != nil {
			u.env.Log.Warn("cannot delete old programs", "err", err)
		}
		*st = download{program: p, tidy: true}
		if p.Size > 0 {
			u.env.Agent.Watch([]identity.Tag{p.Tag()}, nil)
			st.here = boot.Check(dir, p) == nil
		}
	}
	if !has {
		return false, note.NoProgram
	}
	if p.Size == 0 || st.here || st.why != "" && time.Since(st.failed) < 10*time.Minute {
		return st.here, st.why
	}
	if have, err := u.env.Blobs.Have(p.Root); err != nil || !have.Full() {
		return false, ""
	}
	err := u.unpack(p)
	st.here = err == nil
	st.why = ""
	st.failed = time.Now()
	switch {
	case errors.Is(err, unix.ENOSPC):
		st.why = note.NoRoom
	case err != nil:
		u.env.Log.Warn("the program of an update cannot be unpacked", "err", err)
		st.why = note.Damaged
	}
	return st.here, st.why
}

// unpack decrypts a program to disk, unless that would use the space reserved for messages.
func (u *updater) unpack(p note.Program) error {
	if err := space.On(u.env.Home.Place(), u.env.Settings.FreeFloor()).Ask(p.Size); errors.Is(err, unix.ENOSPC) {
		return err
	}
	return boot.Place(u.env.Home.Place(), p, func(w io.Writer) error { return fileseal.Decrypt(p.Seal(), blobLeaves{u.env.Blobs, p.Root}, w) })
}

func (l blobLeaves) ReadLeaf(i int) ([]byte, error) { return l.blobs.ReadLeaf(l.root, i) }
