package backup

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
)

// A Scanner reads as much of a backup as can be authenticated, in either format, and
// keeps account of the rest. It is not safe for concurrent use.
type Scanner struct {
	m      *medium
	in     records
	about  recordHeader // of kindInfo
	report Report
	ended  bool // the record of kindEnd has come

	entries map[string]*scanned
	names   int // bytes of the keys of entries
}

// records gives the authenticated records of one format in the order of the file, and then
// io.EOF. The data of a record of kindFile belongs at its Offset.
type records interface {
	next() (h recordHeader, data []byte, err error)
	close()
}

// scanned is what has come of one entry.
type scanned struct {
	Entry
	essential bool
	gone      bool   // deleted while the backup was written
	returned  bool   // Next has returned a piece of it
	pieces    []span // sorted, and merged where one follows the other
}

type span struct{ from, to int64 }

// A Piece is a folder, an empty file, or part of a file's content.
type Piece struct {
	Entry
	Offset int64
	Data   []byte // valid until the next call of Next
}

// A Report says what was wrong with a backup.
type Report struct {
	Cut      bool  // the end of the file is missing
	BadBytes int64 // bytes of the file that were found damaged, whether repaired or not
	Files    []File
	// Unnamed counts the entries of which even the name is lost. In format 1 these are the
	// last ones. UnnamedEssential is how many of them were written as essential.
	Unnamed, UnnamedEssential int
}

// A File is a file that a backup held. Its pieces lack Missing bytes.
type File struct {
	Entry
	Missing int64
}

// Err returns ErrCut or ErrDamaged unless the backup is exactly as it was written.
func (r Report) Err() error {
	switch {
	case r.Cut:
		return ErrCut
	case r.BadBytes > 0 || !r.complete():
		return ErrDamaged
	}
	return nil
}

func (r Report) complete() bool {
	return r.Unnamed == 0 && !slices.ContainsFunc(r.Files, func(f File) bool { return f.Missing > 0 })
}

// Scan begins to read a backup that may be damaged. If r is an io.Seeker, sectors that
// the disk cannot read count as damage; otherwise they end the scan with an error.
func Scan(ctx context.Context, r io.Reader, password []byte) (*Scanner, error) {
	s := &Scanner{m: &medium{ctx: ctx, r: r}, entries: map[string]*scanned{}}
	open := openFormat2
	if isFormat1(s.m) {
		open = openFormat1
	}
	var err error
	s.in, s.about, err = open(ctx, s.m, password, &s.report)
	if err != nil {
		return nil, cmp.Or(s.m.failure(), err)
	}
	return s, nil
}

// Info is what the backup says of itself.
func (s *Scanner) Info() Info { return s.about.info() }

// Close frees what the scanner needs.
func (s *Scanner) Close() { s.in.close() }

// Next returns the next piece, or io.EOF when there is none. No byte is returned twice.
// In a damaged backup the pieces can come in any order, and a file before its folder.
func (s *Scanner) Next() (Piece, error) {
	for !s.ended {
		h, data, err := s.in.next()
		if err != nil {
			return Piece{}, cmp.Or(s.m.failure(), err)
		}
		if h.Kind == kindEnd {
			s.ended = true
			break
		}
		e, err := s.enter(h, len(data))
		if err != nil {
			return Piece{}, err
		}
		switch {
		case h.Kind == kindGone:
			e.gone = true
		case h.Kind == kindListed && e.Size > 0: // of an empty file, the name is all there is
		case e.add(h.Offset, len(data)):
			return Piece{Entry: e.Entry, Offset: h.Offset, Data: data}, nil
		}
	}
	return Piece{}, io.EOF
}

// enter checks a record and returns its entry.
func (s *Scanner) enter(h recordHeader, length int) (*scanned, error) {
	if !slices.Contains([]uint8{kindDir, kindFile, kindListed, kindGone}, h.Kind) {
		return nil, fmt.Errorf("backup: entry of kind %d: %w", h.Kind, ErrLater)
	}
	if err := checkName(h.Name); err != nil {
		return nil, err
	}
	e, known := s.entries[h.Name]
	if !known {
		e = &scanned{Entry: h.entry(), essential: h.Essential}
		s.names += len(h.Name)
	}
	fits := h.Size >= 0 && h.Offset >= 0 && h.Offset <= h.Size-int64(length) && (!e.Dir || h.Size == 0)
	if !fits || e.Entry != h.entry() || !known && len(s.entries) == MaxFiles || s.names > maxNames {
		return nil, fmt.Errorf("backup: entry %.80q: %w", h.Name, ErrDamaged)
	}
	s.entries[h.Name] = e
	return e, nil
}

// add notes a piece, and reports whether all of it is new.
func (e *scanned) add(offset int64, length int) bool {
	if length == 0 {
		first := !e.returned
		e.returned = true
		return first
	}
	piece := span{offset, offset + int64(length)}
	i, _ := slices.BinarySearchFunc(e.pieces, offset+1, func(s span, to int64) int { return cmp.Compare(s.to, to) })
	switch {
	case i < len(e.pieces) && e.pieces[i].from < piece.to:
		return false
	case i > 0 && e.pieces[i-1].to == piece.from:
		e.pieces[i-1].to = piece.to
	default:
		e.pieces = slices.Insert(e.pieces, i, piece)
	}
	e.returned = true
	return true
}

// Report is valid once Next has returned io.EOF. Its files are sorted by name.
func (s *Scanner) Report() Report {
	r := s.report
	essentials := 0
	for _, e := range s.entries {
		if e.essential {
			essentials++
		}
		if e.Dir || e.gone {
			continue
		}
		f := File{Entry: e.Entry, Missing: e.Size}
		for _, p := range e.pieces {
			f.Missing -= p.to - p.from
		}
		r.Files = append(r.Files, f)
	}
	slices.SortFunc(r.Files, func(a, b File) int { return cmp.Compare(a.Name, b.Name) })
	// Format 1 counts files at its start that may be gone by their turn; its end has checked the true count.
	if _, format1 := s.in.(*format1Reader); !format1 || !s.ended {
		r.Unnamed = max(0, s.about.Files-len(s.entries))
		r.UnnamedEssential = max(0, s.about.Essentials-essentials)
	}
	return r
}
