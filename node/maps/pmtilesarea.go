package maps

import (
	"encoding/binary"
	"io"
	"math"

	"outrider/mesh/memory"
)

// maxSurveyed limits the directory entries that checkPMTiles reads. A sound file needs few, since
// the rest of a level is skipped once one of its tiles lies in the declared area.
const maxSurveyed = 4_000_000

// checkPMTiles is Read, and also compares each zoom level with the area that the header declares.
func checkPMTiles(file io.ReaderAt, size int64) error {
	facts, err := Read(file, size)
	if err != nil {
		return err
	}
	defer memory.Job((maxDepth + 3) * maxUnpacked)()
	head := make([]byte, headerSize)
	if _, err := file.ReadAt(head, 0); err != nil {
		return failed("read", err)
	}
	field := func(at int) int64 { return int64(binary.LittleEndian.Uint64(head[at:])) } // Read has checked them
	b := facts.Bounds
	s := survey{leaves: io.NewSectionReader(file, field(40), field(48)), packed: head[97], declared: area{b[0], b[1], b[2], b[3]}, placed: placement{}}
	if err := s.directory(io.NewSectionReader(file, field(8), field(16)), math.MaxUint64, 0); err != nil {
		return err
	}
	return s.placed.check()
}

// A survey finds the placement of a PMTiles file's tiles.
type survey struct {
	leaves   *io.SectionReader
	packed   byte
	declared area
	placed   placement
	work     int // in entries
}

// directory surveys a directory whose tiles have ids below end.
func (s *survey) directory(part *io.SectionReader, end uint64, depth int) error {
	data, err := unpack(part, s.packed)
	if err != nil || depth > maxDepth {
		return errDirectory
	}
	s.work += 100 + max(len(data), int(part.Size()))/4 // an entry takes at least four bytes
	if s.work > maxSurveyed {
		return unusableError("too many of its tiles lie outside the area that it declares: correct its bounds, or export it again")
	}
	entries, err := entriesOf(data)
	if err != nil {
		return err
	}
	var last entry
	for e := range entries {
		if err := s.entry(last, e.id, depth); err != nil {
			return err
		}
		last = e
	}
	return s.entry(last, end, depth)
}

// entry surveys a run of tiles, or a leaf directory whose tiles have ids below end.
func (s *survey) entry(e entry, end uint64, depth int) error {
	if e.run > 0 {
		end = e.id + e.run
	}
	for z := 1; z <= maxZoom && e.length > 0; z++ { // level 0 is the whole world
		switch size := uint64(s.leaves.Size()); {
		case end <= firstID(z) || e.id >= firstID(z+1) || s.placed[z] > 0:
		case e.run > 0:
			s.placed.add(z, s.declares(tileAddress{}, z, e.id, end))
		case e.offset > size || e.length > min(size-e.offset, maxTile):
			return errDirectory
		default:
			return s.directory(io.NewSectionReader(s.leaves, int64(e.offset), int64(e.length)), end, depth+1)
		}
	}
	return nil
}

// declares reports whether the declared area has a tile of level z that lies within parent and has
// an id in [from, end). On a Hilbert curve, the tiles within one parent have consecutive ids.
func (s *survey) declares(parent tileAddress, z int, from, end uint64) bool {
	count := uint64(1) << (2 * (z - parent.z))
	first := firstID(z) + (tileID(parent.z, parent.x, parent.y)-firstID(parent.z))*count
	if end <= first || from >= first+count || !s.declared.overlaps(parent.degrees()) {
		return false
	}
	if parent.z == z {
		return true
	}
	for i := range 4 {
		if s.declares(tileAddress{parent.z + 1, 2*parent.x + i%2, 2*parent.y + i/2}, z, from, end) {
			return true
		}
	}
	return false
}
