package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"

	"outrider/mesh/blob"
	"outrider/store/internal/vfs"
)

// The proof file of a blob, in sectors of 512 bytes:
//
//	1 sector    magic "ORblob01", root 32, length 8; check 8 at the end
//	n sectors   bitmap of the leaves that are durable: 504 bytes of bits, lowest first; check 8
//	3 sectors for each group: length of the proof 2, proof (blob.GroupProof); check 8 at the end
//
// A check is the first 8 bytes of SHA-256(sector number, 8 bytes || what is
// before it). A sector or group of zeros is empty; one whose check is wrong
// was torn by a crash or has rotted, and counts as empty: its leaves are
// fetched again. Because leaves and proofs are synced before the bits that
// claim them are written, no crash leaves a claim without its leaf.
const (
	sectorSize   = 512
	checkSize    = 8
	sectorBits   = (sectorSize - checkSize) * 8
	groupSectors = 3
	blobMagic    = "ORblob01"
)

const (
	flushLeaves = 2048 // may wait to be synced: more than a link has under way
	keptProofs  = 16   // of one blob in memory: runs come from several neighbours, and go to several
)

// A blobFile is one open blob: its leaves and its proofs.
type blobFile struct {
	desc   blob.Descriptor
	uses   int // guarded by Blobs.mu
	data   vfs.File
	proofs vfs.File

	// claiming is held while have is changed on disk. Leaves are written and read
	// meanwhile.
	claiming sync.Mutex
	fault    error // of a flush, until Blobs.Sync has reported it; guarded by claiming
	// writing is held from the write of leaves until they are pending. Readers go on meanwhile.
	writing sync.Mutex

	mu      sync.Mutex   // guards the rest
	have    *blob.Bitmap // durable, as the proof file says; changed under claiming too
	pending []int        // leaves written since the last flush began
	waiting map[int]bool // these, and those of a flush at work
	unsynd  bool         // proofs were written since it began
	kept    [keptProofs]keptProof
	marks   marks
}

type keptProof struct {
	group int
	proof blob.GroupProof
}

func check(sector int64, content []byte) []byte {
	h := sha256.New()
	h.Write(binary.BigEndian.AppendUint64(nil, uint64(sector)))
	h.Write(content)
	return h.Sum(nil)[:checkSize]
}

// seal lays content into a run of n sectors that begins at sector, and appends
// its check.
func seal(sector int64, n int, content []byte) []byte {
	buf := make([]byte, n*sectorSize)
	copy(buf, content)
	at := len(buf) - checkSize
	copy(buf[at:], check(sector, buf[:at]))
	return buf
}

// readSealed reads what seal made; ok is false if it is empty or damaged.
func readSealed(r io.ReaderAt, sector int64, n int) (content []byte, ok bool, err error) {
	buf := make([]byte, n*sectorSize)
	if _, err := r.ReadAt(buf, sector*sectorSize); err != nil && !errors.Is(err, io.EOF) {
		return nil, false, err
	}
	content, sum := buf[:len(buf)-checkSize], buf[len(buf)-checkSize:]
	return content, bytes.Equal(sum, check(sector, content)), nil
}

func encodeDescriptor(d blob.Descriptor) []byte {
	b := append([]byte(blobMagic), d.Root[:]...)
	return seal(0, 1, binary.BigEndian.AppendUint64(b, d.Length))
}

func readDescriptor(r io.ReaderAt) (d blob.Descriptor, err error) {
	content, ok, err := readSealed(r, 0, 1)
	if err != nil {
		return d, err
	}
	c := cutter{rest: content}
	magic := string(c.take(len(blobMagic)))
	c.copy(d.Root[:])
	d.Length = c.uint64()
	if !ok || magic != blobMagic || d.Check() != nil {
		return blob.Descriptor{}, fmt.Errorf("store: blob: head of the proof file: %w", ErrCorrupt)
	}
	return d, nil
}

func bitmapSectors(g blob.Geometry) int64 { return int64((g.Leaves() + sectorBits - 1) / sectorBits) }

func groupSector(g blob.Geometry, group int) int64 {
	return 1 + bitmapSectors(g) + int64(group)*groupSectors
}

// readBitmap reads which leaves are durable.
func readBitmap(r io.ReaderAt, g blob.Geometry) (*blob.Bitmap, error) {
	have := blob.NewBitmap(g.Leaves())
	for s := range bitmapSectors(g) {
		bits, ok, err := readSealed(r, 1+s, 1)
		if err != nil {
			return nil, err
		}
		if !ok {
			continue
		}
		first := int(s) * sectorBits
		for i := first; i < min(first+sectorBits, have.Len()); i++ {
			if bits[(i-first)/8]>>((i-first)%8)&1 == 1 {
				have.Set(i)
			}
		}
	}
	return have, nil
}

// bitmapSector encodes the sector that holds leaf i.
func bitmapSector(have *blob.Bitmap, i int) (sector int64, raw []byte) {
	first := i / sectorBits * sectorBits
	bits := make([]byte, sectorBits/8)
	for j := have.Next(first); j < min(first+sectorBits, have.Len()); j = have.Next(j + 1) {
		bits[(j-first)/8] |= 1 << ((j - first) % 8)
	}
	sector = 1 + int64(i/sectorBits)
	return sector, seal(sector, 1, bits)
}

func encodeProof(g blob.Geometry, group int, p blob.GroupProof) (sector int64, raw []byte, err error) {
	b, err := p.MarshalBinary()
	if err != nil {
		return 0, nil, err
	}
	sector = groupSector(g, group)
	return sector, seal(sector, groupSectors, append(binary.BigEndian.AppendUint16(nil, uint16(len(b))), b...)), nil
}

func readProof(r io.ReaderAt, d blob.Descriptor, group int) (blob.GroupProof, error) {
	content, ok, err := readSealed(r, groupSector(d.Geometry(), group), groupSectors)
	if err != nil {
		return blob.GroupProof{}, err
	}
	c := cutter{rest: content}
	raw := c.take(int(c.uint16()))
	if !ok || len(raw) == 0 {
		return blob.GroupProof{}, fmt.Errorf("store: blob: proof of group %d: %w", group, ErrNotFound)
	}
	p, err := blob.ParseProof(raw)
	if err != nil || p.Verify(d.Root, d.Length, group) != nil {
		return blob.GroupProof{}, fmt.Errorf("store: blob: proof of group %d: %w", group, ErrCorrupt)
	}
	return p, nil
}

// openBlobFile opens the two files of a blob.
func openBlobFile(fsys vfs.FS, data, proofs string) (*blobFile, error) {
	f := &blobFile{waiting: make(map[int]bool), marks: marks{}}
	var err error
	if f.proofs, err = fsys.Open(proofs); err != nil {
		return nil, err
	}
	if f.data, err = fsys.Open(data); err != nil {
		f.proofs.Close()
		return nil, err
	}
	if f.desc, err = readDescriptor(f.proofs); err == nil {
		f.have, err = readBitmap(f.proofs, f.desc.Geometry())
	}
	if err != nil {
		return nil, errors.Join(err, f.data.Close(), f.proofs.Close())
	}
	return f, nil
}

// groupProof returns the proof of a group, of which a few are remembered.
func (f *blobFile) groupProof(group int) (blob.GroupProof, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if k := f.kept[group%keptProofs]; k.group == group && k.proof.Leaves != nil {
		return k.proof, nil
	}
	p, err := readProof(f.proofs, f.desc, group)
	if err == nil {
		f.kept[group%keptProofs] = keptProof{group, p}
	}
	return p, err
}

func (f *blobFile) putProof(group int, p blob.GroupProof) error {
	sector, raw, err := encodeProof(f.desc.Geometry(), group, p)
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, err := f.proofs.WriteAt(raw, sector*sectorSize); err != nil {
		return err
	}
	f.unsynd, f.kept[group%keptProofs] = true, keptProof{group, p}
	return nil
}

func (f *blobFile) has(i int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.have.Has(i) || f.waiting[i]
}

// putLeaves writes those of some consecutive, verified leaves that are new, and returns
// their bytes. One that is there is not written again, because a crash could tear it.
func (f *blobFile) putLeaves(first int, leaves []byte, marks []mark) (fresh uint64, err error) {
	f.writing.Lock()
	defer f.writing.Unlock()
	for from, to := 0, 0; from < len(marks); from = to + 1 {
		for to = from; to < len(marks) && !f.has(first+to); {
			to++
		}
		if to == from {
			continue
		}
		run := leaves[from*blob.LeafSize : min(to*blob.LeafSize, len(leaves))]
		if _, err := f.data.WriteAt(run, f.desc.Geometry().Offset(first+from)); err != nil {
			return fresh, err
		}
		fresh += uint64(len(run))
		f.mu.Lock()
		for i := first + from; i < first+to; i++ {
			f.pending, f.waiting[i] = append(f.pending, i), true
			f.marks.set(i, marks[i-first])
		}
		f.mu.Unlock()
	}
	return fresh, nil
}

// checkLeaf verifies a leaf by the proof of its group.
func (f *blobFile) checkLeaf(i int, leaf []byte) error {
	p, err := f.groupProof(f.desc.Geometry().GroupOf(i))
	if err != nil {
		return err
	}
	return p.CheckLeaf(i%blob.GroupLeaves, leaf)
}

// readLeaf reads a leaf and checks it: by its mark, or else by its proof.
func (f *blobFile) readLeaf(i int, leaf []byte) error {
	g := f.desc.Geometry()
	if _, err := f.data.ReadAt(leaf, g.Offset(i)); err != nil {
		return err
	}
	m := markOf(leaf)
	f.mu.Lock()
	same := f.marks.of(i) == m
	f.mu.Unlock()
	if same {
		return nil
	}
	err := f.checkLeaf(i, leaf)
	if err == nil {
		f.mu.Lock()
		f.marks.set(i, m)
		f.mu.Unlock()
	}
	return err
}

// full reports whether enough leaves wait to be synced.
func (f *blobFile) full() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.pending) >= flushLeaves
}

// flush makes durable what waits, and only then claims it. The number of bytes
// returned is of leaves that had to be given up because of an error.
func (f *blobFile) flush() (lost uint64, err error) {
	f.claiming.Lock()
	defer f.claiming.Unlock()
	f.mu.Lock()
	leaves, proofs := f.pending, f.unsynd
	f.pending, f.unsynd = nil, false
	f.mu.Unlock()

	next, err := f.claim(leaves, proofs)
	if err != nil {
		f.fault = err
		f.writing.Lock() // a write that is under way is given up too
		defer f.writing.Unlock()
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil {
		f.have = next
	} else {
		// A fault is reported once, and may have hit what was written meanwhile.
		leaves, f.pending, f.unsynd = append(leaves, f.pending...), nil, f.unsynd || proofs
	}
	for _, i := range leaves {
		delete(f.waiting, i)
		if err != nil {
			lost += uint64(f.desc.Geometry().LeafLen(i))
		}
	}
	return lost, err
}

// takeFault returns the error of the last failed flush, once.
func (f *blobFile) takeFault() (err error) {
	f.claiming.Lock()
	defer f.claiming.Unlock()
	err, f.fault = f.fault, nil
	return err
}

// claim returns what is durable afterwards. The caller holds claiming.
func (f *blobFile) claim(leaves []int, proofs bool) (*blob.Bitmap, error) {
	if len(leaves) > 0 {
		if err := f.data.Sync(); err != nil {
			return nil, err
		}
	}
	if proofs {
		if err := f.proofs.Sync(); err != nil {
			return nil, err
		}
	}
	if len(leaves) == 0 {
		return f.have, nil
	}
	next := f.have.Clone()
	for _, i := range leaves {
		next.Set(i)
	}
	return next, f.writeBitmap(next, leaves)
}

// writeBitmap writes and syncs the sectors of a bitmap that hold the leaves.
func (f *blobFile) writeBitmap(have *blob.Bitmap, leaves []int) error {
	done := make(map[int]bool)
	for _, i := range leaves {
		if done[i/sectorBits] {
			continue
		}
		done[i/sectorBits] = true
		sector, raw := bitmapSector(have, i)
		if _, err := f.proofs.WriteAt(raw, sector*sectorSize); err != nil {
			return err
		}
	}
	return f.proofs.Sync()
}

// bitmap returns a copy of what is durable.
func (f *blobFile) bitmap() *blob.Bitmap {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.have.Clone()
}

// disown takes back the claims of the leaves from first up to end, and returns their bytes.
func (f *blobFile) disown(first, end int) (lost uint64) {
	f.claiming.Lock()
	defer f.claiming.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	var leaves []int
	for i := f.have.Next(first); i < end; i = f.have.Next(i + 1) {
		f.have.Clear(i)
		leaves = append(leaves, i)
		lost += uint64(f.desc.Geometry().LeafLen(i))
	}
	if lost > 0 {
		_ = f.writeBitmap(f.have, leaves) // if it fails, a reader finds the damage again after a restart
	}
	return lost
}

func (f *blobFile) close() error { return errors.Join(f.data.Close(), f.proofs.Close()) }

// heldBytes is the length of the leaves in a bitmap.
func heldBytes(g blob.Geometry, have *blob.Bitmap) uint64 {
	n := uint64(have.Count()) * blob.LeafSize
	if last := have.Len() - 1; have.Has(last) {
		n -= uint64(blob.LeafSize - g.LeafLen(last))
	}
	return n
}
