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

// A Pruning selects the records that Prune removes for their age.
type Pruning struct {
	Before time.Time            // older records are removed
	Held   func(r *Record) bool // keeps records under a legal hold; may be nil
	Needed func(r *Record) bool // keeps records that show who could read the remaining ones; may be nil
	Names  []string             // names of the holds, for the signed Statement
	Try    bool                 // dry run: count, but remove nothing
}

// Pruned counts the records and attachments that Prune removed or kept.
type Pruned struct {
	Removed     uint64 `json:"removed"`
	Held        uint64 `json:"held"`             // old enough, but under a legal hold
	Unsound     uint64 `json:"unsound"`          // old enough, but failed verification or follows a line that did
	Needed      uint64 `json:"needed,omitempty"` // old enough, and needed by records that stay
	Attachments int    `json:"attachments"`
	Left        uint64 `json:"left"` // records that remain
}

// Prune removes old records and their attachments. It first calls sign to have the archive
// user's key sign the list of removed records. Lines that fail verification are kept as
// possible evidence. The newest record is kept too, because the next one chains to it. An
// interrupted prune is completed by the next call.
func (j *Journal) Prune(p Pruning, sign func(Statement) ([]byte, error)) (Pruned, error) {
	out, err := j.prune(p, sign)
	if err != nil {
		return out, fmt.Errorf("compliance: prune: %w", wrapDiskFull(err))
	}
	return out, nil
}

func (j *Journal) prune(p Pruning, sign func(Statement) ([]byte, error)) (Pruned, error) {
	if j.fatalErr != nil {
		return Pruned{}, j.fatalErr
	}
	rep, err := Verify(j.o, &j.head, nil)
	if err != nil {
		return Pruned{}, err
	}
	plan := prunePlanner{j: j, p: p, rep: rep, last: j.head.N, files: map[string]*filePlan{}, keptAttachments: map[string]bool{}}
	if _, err := j.o.eachLine(plan.planLine); err != nil {
		return Pruned{}, err
	}
	if plan.out.Removed > 0 && !p.Try { // the index contains the records' text too
		unlock, err := j.o.dropIndex()
		if err != nil {
			return Pruned{}, err
		}
		defer unlock()
	}
	for _, name := range plan.order {
		f := plan.files[name]
		if f.removed == 0 || p.Try {
			plan.out.Attachments += len(plan.removableAttachments(f))
			continue
		}
		if err := j.pruneFile(&plan, name, f, sign); err != nil {
			return plan.out, err
		}
	}
	return plan.out, nil
}

// A prunePlanner decides for each record whether Prune keeps it.
type prunePlanner struct {
	j               *Journal
	p               Pruning
	rep             Report // the result of verifying the archive
	last            uint64 // number of the newest record
	files           map[string]*filePlan
	order           []string        // keys of files, in journal order
	keptAttachments map[string]bool // paths of attachments that kept records refer to
	prevInvalid     bool            // the previous line failed verification
	out             Pruned          // the counts so far
}

// A filePlan lists what Prune removes from one journal file.
type filePlan struct {
	drop        map[int]bool // line numbers
	kept        int          // count of lines
	removed     uint64
	ranges      []Range  // numbers of the removed records
	attachments []string // paths of the removed records' attachments
}

func (p *prunePlanner) planLine(l journalLine) error {
	f := p.files[l.file]
	if f == nil {
		f = &filePlan{drop: map[int]bool{}}
		p.files[l.file] = f
		p.order = append(p.order, l.file)
	}
	r, err := Parse(l.text)
	if l.state != lineComplete || !l.whole || err != nil || r.Outrider == nil {
		f.kept++
		p.prevInvalid = true
		return nil
	}
	remove := p.shouldRemove(l, r)
	path, err := p.j.attachmentPath(r)
	if !remove {
		f.kept++
		p.out.Left++
		p.keptAttachments[path] = true
		return nil
	}
	if err != nil {
		return err
	}
	f.drop[l.line] = true
	f.removed++
	p.out.Removed++
	if path != "" {
		f.attachments = append(f.attachments, path)
	}
	n := r.Outrider.N
	if i := len(f.ranges); i > 0 && f.ranges[i-1].To+1 == n {
		f.ranges[i-1].To = n
	} else {
		f.ranges = append(f.ranges, Range{From: n, To: n, Prev: r.Outrider.Prev})
	}
	return nil
}

// shouldRemove decides about one record. A record that follows an invalid line is kept, because
// it holds the hash of that line, which is part of the evidence.
func (p *prunePlanner) shouldRemove(l journalLine, r *Record) bool {
	n := r.Outrider.N
	leftover := p.rep.rejected[l.linePos] == FindLeftover
	invalid := p.rep.rejected[l.linePos] != "" && !leftover
	followsInvalid := p.prevInvalid
	p.prevInvalid = invalid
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
	case invalid || followsInvalid:
		p.out.Unsound++
		return false
	}
	return true
}

// removableAttachments returns the attachments of f's removed records that no kept record uses.
func (p *prunePlanner) removableAttachments(f *filePlan) (out []string) {
	for _, path := range f.attachments {
		if !p.keptAttachments[path] {
			out = append(out, path)
		}
	}
	return out
}

// pruneFile rewrites one journal file without the removed records. The order of steps keeps the
// archive verifiable after a power cut: write and sync the new file, sign the removal, delete
// the attachments, and only then replace the old file.
func (j *Journal) pruneFile(p *prunePlanner, name string, f *filePlan, sign func(Statement) ([]byte, error)) error {
	path := filepath.Join(j.o.Dir, name)
	next, size, err := j.copyWithoutLines(path, f.drop)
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
	for _, path := range p.removableAttachments(f) {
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
	if current { // keep the archive locked across the rename
		if err := lockJournal(next); err != nil {
			return err
		}
	}
	if err := os.Rename(next.Name(), path); err != nil {
		return err
	}
	done := next
	next = nil
	if current {
		done, j.file = j.file, done
		j.size = size
	}
	return errors.Join(done.Close(), keep.SyncDir(j.o.Dir))
}

// copyWithoutLines writes a synced temporary copy of the file at path, without the lines whose
// numbers are in the set drop. It returns the open copy.
func (j *Journal) copyWithoutLines(path string, drop map[int]bool) (_ *os.File, size int64, err error) {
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

// copyLines copies r to w, except for the lines in drop. Lines may have any length.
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

// signRemoval has the removed ranges signed, and stores the signatures.
func (j *Journal) signRemoval(p Pruning, ranges []Range, sign func(Statement) ([]byte, error)) error {
	for part := range slices.Chunk(ranges, maxRanges) {
		s := j.Unsigned()
		s.Removed = part
		s.Before = p.Before.UTC().Format(time.DateOnly)
		s.Held = p.Names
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

// attachmentPath returns the path of r's attachment, or "" if there is none. It fails with
// ErrElsewhere for a file outside the configured attachments directory, so that Prune never
// deletes there.
func (j *Journal) attachmentPath(r *Record) (string, error) {
	if r.File == nil || r.File.LocalFilename == "" {
		return "", nil
	}
	o := j.o
	if o.Attachments == filepath.Join(o.Dir, attachmentsDir) {
		o.Attachments = ""
	}
	path, err := o.findAttachment(r.File.LocalFilename)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err == nil && filepath.Dir(path) != j.o.Attachments {
		err = fmt.Errorf("%w: the attachments are in %s", ErrElsewhere, filepath.Dir(path))
	}
	return path, err
}
