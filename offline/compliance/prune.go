package compliance

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"outrider/store/keep"
)

// A Pruning says what is removed from an archive for its age.
type Pruning struct {
	Before time.Time            // what was said earlier goes
	Held   func(r *Record) bool // but what is held back; nil: nothing is
	Needed func(r *Record) bool // and what tells who could see those that stay; nil: nothing does
	Names  []string             // of what is held back, for the signed record
	Try    bool                 // only tell what would go
}

// Pruned is what a Pruning did.
type Pruned struct {
	Removed     uint64 `json:"removed"`
	Held        uint64 `json:"held"`             // old enough, and held back
	Unsound     uint64 `json:"unsound"`          // old enough, and kept because something is wrong with it
	Needed      uint64 `json:"needed,omitempty"` // old enough, and needed by records that stay
	Attachments int    `json:"attachments"`
	Left        uint64 `json:"left"` // records that remain
}

// Prune removes records, and the copies of their files. sign lets the reader's
// key say first which. What is wrong in the archive stays as it is: it may be
// evidence. So does the newest record, on which the next one stands. A prune that
// was interrupted is ended by the next one.
func (j *Journal) Prune(p Pruning, sign func(Statement) ([]byte, error)) (Pruned, error) {
	out, err := j.prune(p, sign)
	if err != nil {
		return out, fmt.Errorf("compliance: prune: %w", full(err))
	}
	return out, nil
}

func (j *Journal) prune(p Pruning, sign func(Statement) ([]byte, error)) (Pruned, error) {
	if j.bad != nil {
		return Pruned{}, j.bad
	}
	rep, err := Verify(j.o, &j.head, nil)
	if err != nil {
		return Pruned{}, err
	}
	plan := planner{j: j, p: p, rep: rep, last: j.head.N, files: map[string]*fileplan{}, kept: map[string]bool{}}
	if _, err := j.o.eachLine(plan.take); err != nil {
		return Pruned{}, err
	}
	if plan.out.Removed > 0 && !p.Try { // the index has the words too
		unlock, err := j.o.dropIndex()
		if err != nil {
			return Pruned{}, err
		}
		defer unlock()
	}
	for _, name := range plan.order {
		f := plan.files[name]
		if f.removed == 0 || p.Try {
			plan.out.Attachments += len(plan.attached(f))
			continue
		}
		if err := j.shorten(&plan, name, f, sign); err != nil {
			return plan.out, err
		}
	}
	return plan.out, nil
}

// A planner decides for each record whether it stays.
type planner struct {
	j     *Journal
	p     Pruning
	rep   Report
	last  uint64 // number of the newest record
	files map[string]*fileplan
	order []string        // of files
	kept  map[string]bool // paths of copies that records which stay have
	wrong bool            // the line before is not sound
	out   Pruned
}

type fileplan struct {
	drop    map[int]bool // lines
	kept    int
	removed uint64
	ranges  []Range
	copies  []string // of the records that go, by path
}

func (p *planner) take(l journalLine) error {
	f := p.files[l.file]
	if f == nil {
		f = &fileplan{drop: map[int]bool{}}
		p.files[l.file], p.order = f, append(p.order, l.file)
	}
	r, err := Parse(l.text)
	if l.state != written || !l.whole || err != nil || r.Outrider == nil {
		f.kept++
		p.wrong = true
		return nil
	}
	goes := p.goes(l, r)
	path, err := p.j.copyNamed(r)
	if !goes {
		f.kept++
		p.out.Left++
		p.kept[path] = true
		return nil
	}
	if err != nil {
		return err
	}
	f.drop[l.line] = true
	f.removed++
	p.out.Removed++
	if path != "" {
		f.copies = append(f.copies, path)
	}
	n := r.Outrider.N
	if i := len(f.ranges); i > 0 && f.ranges[i-1].To+1 == n {
		f.ranges[i-1].To = n
	} else {
		f.ranges = append(f.ranges, Range{From: n, To: n, Prev: r.Outrider.Prev})
	}
	return nil
}

// goes decides about one record. The one behind a line that is not sound shows
// that, so it stays too.
func (p *planner) goes(l journalLine, r *Record) bool {
	n := r.Outrider.N
	leftover := p.rep.spoilt[l.place] == FindLeftover
	wrong := p.rep.spoilt[l.place] != "" && !leftover
	behind := p.wrong
	p.wrong = wrong
	at, err := r.When()
	old := leftover || err == nil && at.Before(p.p.Before)
	switch {
	case !old || n == p.last:
		return false
	case p.p.Held != nil && p.p.Held(r):
		p.out.Held++
		return false
	case p.p.Needed != nil && p.p.Needed(r):
		p.out.Needed++
		return false
	case wrong || behind:
		p.out.Unsound++
		return false
	}
	return true
}

// attached are the copies that go with a file's records.
func (p *planner) attached(f *fileplan) (out []string) {
	for _, path := range f.copies {
		if !p.kept[path] {
			out = append(out, path)
		}
	}
	return out
}

// shorten writes a file anew without what goes. The order lets a power cut at
// any moment leave an archive that says what happened: the new file is on disk
// before the removal is signed, and takes the old one's place when the copies are
// gone.
func (j *Journal) shorten(p *planner, name string, f *fileplan, sign func(Statement) ([]byte, error)) error {
	path := filepath.Join(j.o.Dir, name)
	next, size, err := j.without(path, f.drop)
	if err != nil {
		return err
	}
	defer func() {
		if next != nil {
			next.Close()
			os.Remove(next.Name())
		}
	}()
	if err := j.signRemoval(p.p, f.ranges, sign); err != nil {
		return err
	}
	for _, path := range p.attached(f) {
		err := os.Remove(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		p.out.Attachments++
	}
	if err := keep.SyncDir(j.o.Attachments); err != nil {
		return err
	}
	current := path == j.o.current()
	if f.kept == 0 && !current {
		if err := os.Remove(path); err != nil {
			return err
		}
		return keep.SyncDir(j.o.Dir)
	}
	if current { // whoever opens it finds it locked, as before
		if err := keep.Lock(next, keep.Try); err != nil {
			return err
		}
	}
	if err := os.Rename(next.Name(), path); err != nil {
		return err
	}
	done := next
	next = nil
	if current {
		done, j.file, j.size = j.file, done, size
	}
	return errors.Join(done.Close(), keep.SyncDir(j.o.Dir))
}

// without writes a copy of a file beside it, without some lines.
func (j *Journal) without(path string, drop map[int]bool) (_ *os.File, size int64, err error) {
	in, err := os.Open(path)
	if err != nil {
		return nil, 0, err
	}
	defer func() { err = errors.Join(err, in.Close()) }()
	temp := filepath.Join(j.o.Dir, pruneTemp+filepath.Base(path))
	out, err := os.OpenFile(temp, os.O_RDWR|os.O_CREATE|os.O_TRUNC|os.O_APPEND, 0o600)
	if err != nil {
		return nil, 0, err
	}
	w := bufio.NewWriterSize(out, 64<<10)
	if size, err = copyLines(w, bufio.NewReaderSize(in, 64<<10), drop); err == nil {
		err = w.Flush()
	}
	if err = errors.Join(err, out.Sync()); err != nil {
		return nil, 0, errors.Join(err, out.Close(), os.Remove(temp))
	}
	return out, size, nil
}

// copyLines copies all lines but some, however long they are.
func copyLines(w io.Writer, r *bufio.Reader, drop map[int]bool) (size int64, err error) {
	for n := 1; ; {
		part, err := r.ReadSlice('\n')
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) && !errors.Is(err, io.EOF) {
			return size, err
		}
		if !drop[n] {
			if _, err := w.Write(part); err != nil {
				return size, err
			}
			size += int64(len(part))
		}
		if errors.Is(err, io.EOF) {
			return size, nil
		}
		if err == nil {
			n++
		}
	}
}

// signRemoval lets the reader's key say what goes, and keeps that.
func (j *Journal) signRemoval(p Pruning, ranges []Range, sign func(Statement) ([]byte, error)) error {
	for part := range slices.Chunk(ranges, maxRanges) {
		s := j.Unsigned()
		s.Removed, s.Before, s.Held = part, p.Before.UTC().Format(time.DateOnly), p.Names
		line, err := sign(s)
		if err != nil {
			return err
		}
		if err := j.Seal(line); err != nil {
			return err
		}
	}
	return nil
}

// copyNamed finds the copy that a record names. Nothing is removed from a folder
// that was not named as that of the copies.
func (j *Journal) copyNamed(r *Record) (string, error) {
	if r.File == nil || r.File.LocalFilename == "" {
		return "", nil
	}
	o := j.o
	if o.Attachments == filepath.Join(o.Dir, attachments) {
		o.Attachments = ""
	}
	path, err := o.copyOf(r.File.LocalFilename)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err == nil && filepath.Dir(path) != j.o.Attachments {
		err = fmt.Errorf("%w: the attachments are in %s", ErrElsewhere, filepath.Dir(path))
	}
	return path, err
}
