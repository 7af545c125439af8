package fleet

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/steer"
	"outrider/node/api/wire"
	"outrider/node/fleet/note"
	"outrider/node/internal/base/space"
	"outrider/store"
)

// maxDrafts is the most uploads that wait for a signature.
const maxDrafts = note.MaxPrograms + note.MaxDeltas

// archOf returns the GOARCH in the header of a little-endian ELF file (elf(5)), or "".
func archOf(head []byte) string {
	if len(head) < 20 || string(head[:4]) != "\x7fELF" || head[5] != 1 {
		return ""
	}
	return map[uint16]string{3: "386", 40: "arm", 62: "amd64", 183: "arm64", 243: "riscv64"}[binary.LittleEndian.Uint16(head[18:])]
}

// A draft is a program that was uploaded and is not signed yet.
type draft struct {
	note.Program
	version string
}

// spool copies an upload to a file. It fails if the disk would have too little free space left.
func (is *issuer) spool(dst *os.File, src io.Reader) (size int64, err error) {
	const chunkSize = 1 << 20
	for budget := space.On(is.env.Home.Place(), is.env.Settings.FreeFloor()); ; {
		if err := budget.Ask(chunkSize); err != nil {
			return 0, fmt.Errorf("%w: %v", store.ErrFull, err)
		}
		n, err := io.CopyN(dst, src, chunkSize)
		size += n
		switch {
		case size > note.MaxProgram:
			return 0, invalid("a program has %d MiB at most", note.MaxProgram>>20)
		case errors.Is(err, io.EOF):
			return size, nil
		case err != nil:
			return 0, err
		}
	}
}

// HandIn checks, compresses and encrypts an uploaded program. The program is not sent anywhere
// until an admin signs it. An unsigned program is deleted at the node's next start.
func (is *issuer) HandIn(ctx context.Context, from io.Reader) (wire.Program, error) {
	in := bufio.NewReader(io.LimitReader(from, note.MaxProgram+1))
	head, _ := in.Peek(20) // a shorter file is refused below
	arch := archOf(head)
	if arch == "" {
		return wire.Program{}, invalid("this is not a program for Linux: give the binary of a release, not its .deb")
	}
	file, err := is.env.tempFile()
	if err != nil {
		return wire.Program{}, err
	}
	defer file.Close()
	size, err := is.spool(file, in)
	if err != nil {
		return wire.Program{}, classifyError(err)
	}
	version, err := inspect(file, size)
	if err != nil {
		return wire.Program{}, err
	}
	p, err := is.env.storeBlob(ctx, arch, io.NewSectionReader(file, 0, size))
	if err != nil {
		return wire.Program{}, classifyError(err)
	}
	is.mu.Lock()
	defer is.mu.Unlock()
	is.drafts = append(is.drafts, draft{p, version})
	if len(is.drafts) > maxDrafts {
		err, is.drafts = is.env.Blobs.Delete(is.drafts[0].Root), is.drafts[1:]
	}
	view := programView(p)
	view.Version = version
	return view, err
}

func programView(p note.Program) wire.Program {
	return wire.Program{Arch: p.Arch, SHA256: hex.EncodeToString(p.SHA256[:]), Size: p.Size, Packed: int64(p.Length)}
}

func (is *issuer) findDraft(hash string) (draft, error) {
	i := slices.IndexFunc(is.drafts, func(d draft) bool { return hex.EncodeToString(d.SHA256[:]) == hash })
	if i < 0 {
		return draft{}, notFound("no program with that hash was uploaded since the node's start")
	}
	return is.drafts[i], nil
}

// discardDrafts deletes the uploads with the given hashes.
func (is *issuer) discardDrafts(hashes []string) {
	is.mu.Lock()
	defer is.mu.Unlock()
	for _, hash := range hashes {
		if d, err := is.findDraft(hash); err == nil {
			_ = is.env.Blobs.Delete(d.Root) // or else at the next start
			is.drafts = slices.DeleteFunc(is.drafts, func(other draft) bool { return other == d })
		}
	}
}

// drafted returns the uploaded programs with the given hashes.
func (is *issuer) drafted(hashes []string, version string) (list []note.Program, err error) {
	if len(hashes) == 0 {
		return nil, invalid("a package needs a program")
	}
	for _, hash := range hashes {
		d, err := is.findDraft(hash)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(list, func(p note.Program) bool { return p.Arch == d.Arch }) {
			return nil, invalid("two programs are for %s: a package has one for each architecture", d.Arch)
		}
		if d.version != version {
			return nil, invalid("the binary for %s is version %s, not %s; nothing was signed", d.Arch, d.version, version)
		}
		list = append(list, d.Program)
	}
	return list, nil
}

// blobBundle returns the bundle (the mesh's unit of delivery) that distributes a program. It
// also returns the purge key, which deletes that bundle from the mesh and which only this node
// can derive.
func (is *issuer) blobBundle(p note.Program) (bundle.Bundle, bundle.PurgeKey, error) {
	secret := identity.Derive(is.env.Home.Key().Seed(), identity.LabelFleetPurge, p.Root[:])
	key := bundle.PurgeKey(secret[:16])
	payload, err := p.Seal().Blob.MarshalBinary()
	if err != nil {
		return bundle.Bundle{}, key, err
	}
	b, err := bundle.New(bundle.Header{Version: bundle.Version, Tag: p.Tag(), Lifetime: is.env.orderLife(), Commitment: key.Commit(p.Tag()), Kind: bundle.KindBlob}, payload, 0)
	return b, key, err
}

// spreadPackage submits a package's deltas and programs to the mesh.
func (is *issuer) spreadPackage(ctx context.Context, pack note.Order, way steer.Way) error {
	for _, file := range pack.Files() {
		rule := steer.Rule{Way: way}
		if heldAtFirst(pack, file) {
			rule.State = steer.Paused
		}
		if rule != is.env.Agent.Transfer(file.Root).Rule {
			if err := is.env.Agent.Steer(ctx, file.Root, rule.Change()); err != nil {
				return err
			}
		}
		if err := is.spreadProgram(ctx, file); err != nil {
			return err
		}
	}
	return nil
}

func (is *issuer) spreadProgram(ctx context.Context, p note.Program) error {
	b, _, err := is.blobBundle(p)
	if err == nil {
		err = is.env.Agent.Submit(ctx, b, mesh.SubmitOptions{})
	}
	if err != nil && !errors.Is(err, mesh.ErrExists) {
		return fmt.Errorf("fleet: spread a program: %w", err)
	}
	is.drafts = slices.DeleteFunc(is.drafts, func(d draft) bool { return d.Program == p })
	return nil
}

// withdraw purges a package's files from the mesh, if this node sent them.
func (is *issuer) withdraw(ctx context.Context, pack note.Order) {
	for _, p := range pack.Files() {
		b, key, err := is.blobBundle(p)
		if err == nil && is.env.Agent.Explain(b.ID()).State == mesh.StateHeld {
			err = is.env.Agent.Purge(ctx, bundle.NewPurgeRecord(b, key))
		}
		if err != nil {
			is.env.Log.Warn("an old program stays in the mesh until its lifetime ends", "err", err)
		}
	}
}
