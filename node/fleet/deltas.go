package fleet

import (
	"context"
	"io"
	"os"
	"runtime"
	"slices"

	"outrider/mesh/memory"
	"outrider/node/fleet/internal/delta"
	"outrider/node/fleet/note"
)

// A base is an earlier binary from which a delta can be made.
type base struct {
	arch, version string
	open          func() (*os.File, error)
}

func (e *env) storedBase(p note.Program, version string) base {
	return base{p.Arch, version, func() (*os.File, error) { return e.decryptToTemp(p) }}
}

// precedes reports whether a package updates the nodes that run b.
func (b base) precedes(pack note.Order) bool {
	_, has := pack.Program(b.arch)
	return has && note.GoodVersion(b.version) && note.Newer(pack.Version, b.version)
}

// bases returns the uploads with the given hashes, the running binary, and those binaries of
// the previous package that are stored here and run somewhere. The caller holds the lock.
func (is *issuer) bases(pack, previous note.Order, hashes []string) (list []base, err error) {
	if len(hashes) > note.MaxDeltas {
		return nil, invalid("give %d earlier binaries at most", note.MaxDeltas)
	}
	for _, hash := range hashes {
		d, err := is.findDraft(hash)
		if err != nil {
			return nil, err
		}
		b := is.env.storedBase(d.Program, d.version)
		if !b.precedes(pack) {
			return nil, invalid("the binary of %s for %s is not an earlier version of one in the package; nothing was signed", b.version, b.arch)
		}
		list = append(list, b)
	}
	list = append(list, base{runtime.GOARCH, is.env.Version, func() (*os.File, error) { return os.Open(runningProgram) }})
	reports := is.ledger.Reports()
	for _, p := range previous.Programs {
		inUse := slices.ContainsFunc(reports, func(r note.Report) bool { return r.Arch == p.Arch && r.Version == previous.Version })
		if inUse && is.env.hasBlob(p) {
			list = append(list, is.env.storedBase(p, previous.Version))
		}
	}
	return list, nil
}

// addDeltas makes a package's deltas. It leaves out one that fails or saves less than a quarter,
// since its nodes can use the whole program.
func (e *env) addDeltas(ctx context.Context, pack *note.Order, bases []base) {
	for _, b := range bases {
		_, made := pack.Delta(b.arch, b.version)
		if made || !b.precedes(*pack) || len(pack.Deltas) == note.MaxDeltas {
			continue
		}
		program, _ := pack.Program(b.arch)
		file, err := e.makeDelta(ctx, b, program)
		switch {
		case err != nil:
			e.Log.Warn("cannot make a delta: its nodes get the whole binary", "arch", b.arch, "from", b.version, "err", err)
		case file.Length > program.Length/4*3:
			_ = e.Blobs.Delete(file.Root) // or else at the next start
		default:
			pack.Deltas = append(pack.Deltas, note.Delta{From: b.version, File: file})
		}
	}
}

func (e *env) makeDelta(ctx context.Context, b base, program note.Program) (file note.Program, err error) {
	release, err := memory.Hold(ctx, delta.MakeMemory) // a job would delay logins
	if err != nil {
		return file, err
	}
	defer release()
	from, err := b.open()
	if err != nil {
		return file, err
	}
	defer from.Close()
	info, err := from.Stat()
	if err != nil {
		return file, err
	}
	to, err := e.decryptToTemp(program)
	if err != nil {
		return file, err
	}
	defer to.Close()
	err = pipe(func(w io.Writer) error {
		return delta.Make(ctx, w, io.NewSectionReader(from, 0, info.Size()), io.NewSectionReader(to, 0, program.Size))
	}, func(r io.Reader) (err error) {
		file, err = e.storeBlob(ctx, b.arch, r)
		return err
	})
	return file, err
}

// applyDelta writes the program of size bytes that a delta makes of the running binary.
func (e *env) applyDelta(w io.Writer, file note.Program, size int64) error {
	running, err := os.Open(runningProgram)
	if err != nil {
		return err
	}
	defer running.Close()
	return pipe(
		func(plain io.Writer) error { return e.decryptBlob(plain, file) },
		func(plain io.Reader) error { return delta.Apply(w, running, plain, size) })
}
