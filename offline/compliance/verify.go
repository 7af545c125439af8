package compliance

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"
)

// What can be found in an archive.
const (
	FindChanged    = "changed"    // a line is not the one that was written
	FindGap        = "gap"        // records are missing between two
	FindBeginning  = "beginning"  // records before the first are missing
	FindEnd        = "end"        // records after the last are missing
	FindMalformed  = "malformed"  // a line is no record
	FindDouble     = "double"     // a number comes again
	FindAttachment = "attachment" // a copy is not the file that was archived
	FindSignature  = "signature"  // a signature does not hold, or is by another key
	FindLeftover   = "leftover"   // a record stands there whose removal was signed
	NoteTorn       = "torn"       // the last line was cut; the next start mends it
	NoteRemoved    = "removed"    // a copy was taken away, as may be
	NoteRepeated   = "repeated"   // a file is an earlier copy of another one
)

// A Finding is one thing wrong with an archive.
type Finding struct {
	Code   string `json:"code"`
	File   string `json:"file"`             // its name
	Line   int    `json:"line,omitempty"`   // from 1
	Record uint64 `json:"record,omitempty"` // the number of the record that is wrong
	Text   string `json:"text"`
	Note   bool   `json:"note,omitempty"` // worth knowing, no fault
}

// A Proof is up to where the reader's key vouches for an archive.
type Proof struct {
	N     uint64    `json:"n"`  // number of the last record that was signed
	At    time.Time `json:"at"` // then the archive ended with it
	Clock string    `json:"clock,omitempty"`
	By    Signer    `json:"by"`
}

// A Report is what Verify found.
type Report struct {
	Records     uint64    `json:"records"`
	Files       int       `json:"files"`
	Attachments int       `json:"attachments"`
	Findings    []Finding `json:"findings"`
	More        int       `json:"more_findings,omitempty"` // beyond those that are listed
	Spoilt      int       `json:"left_out,omitempty"`      // lines that Each leaves out
	Removed     uint64    `json:"removed_by_retention,omitempty"`
	EndKnown    bool      `json:"end_known"`       // it ends where the node says
	Proof       *Proof    `json:"proof,omitempty"` // the newest signature that fits; nil if none does
	Head        Head      `json:"-"`
	Events      uint64    `json:"logbook_records,omitempty"` // counted by VerifyLogbook

	spoilt map[place]string // what was found
	ends   []bookEnd        // of the logbook, as they were signed
}

// Sound tells whether nothing is wrong.
func (r Report) Sound() bool {
	for _, f := range r.Findings {
		if !f.Note {
			return false
		}
	}
	return true
}

// Each gives the lines of the archive in which Verify found nothing wrong, with
// their records.
func (r Report) Each(o Options, each func(line []byte, r *Record) error) error {
	o.defaults()
	_, err := o.eachLine(func(l journalLine) error {
		if l.state != written || !l.whole || r.spoilt[l.place] != "" {
			return nil
		}
		rec, err := Parse(l.text)
		if err != nil {
			return nil // written since, or it would be among the spoilt
		}
		return each(l.text, rec)
	})
	if err != nil {
		return fmt.Errorf("compliance: read archive: %w", err)
	}
	return nil
}

// maxFindings is how many findings a report lists; the rest is of one cause.
const maxFindings = 100

// Verify reads a whole archive and checks its chain, its signatures and its
// attachments; of o, the folders, the prefix and Trust count. known is where the
// archive ended when somebody last looked, nil if nobody did: a chain cannot
// tell by itself that its end was cut off. Each, if not nil, gets every record.
// The error means that the archive could not be read.
func Verify(o Options, known *Head, each func(line []byte, r *Record) error) (Report, error) {
	o.defaults()
	v := &verifier{o: o, each: each, known: known, rep: Report{Head: Head{Hash: Genesis}, spoilt: map[place]string{}}}
	err := v.readSeals()
	if err == nil {
		v.rep.Files, err = o.eachLine(v.take)
	}
	if err != nil {
		return v.rep, fmt.Errorf("compliance: verify: %w", err)
	}
	v.end()
	v.rep.Spoilt = len(v.rep.spoilt)
	return v.rep, nil
}

type verifier struct {
	o     Options
	rep   Report
	each  func([]byte, *Record) error
	known *Head
	met   bool // known was met
	begun bool
	at    place // what is read now
	last  place // the record before
	gaps  []Range
	signed
}

// find notes what is wrong at a place, with a record if its number is known.
func (v *verifier) find(code string, at place, record uint64, text string, args ...any) {
	if len(v.rep.Findings) >= maxFindings {
		v.rep.More++
		return
	}
	note := code == NoteTorn || code == NoteRemoved || code == NoteRepeated
	v.rep.Findings = append(v.rep.Findings, Finding{Code: code, File: at.file, Line: at.line, Record: record, Text: fmt.Sprintf(text, args...), Note: note})
}

// spoil finds something wrong with a line itself, which is then left out.
func (v *verifier) spoil(code string, at place, record uint64, text string, args ...any) {
	if v.rep.spoilt[at] == "" {
		v.rep.spoilt[at] = code
		v.find(code, at, record, text, args...)
	}
}

func (v *verifier) take(l journalLine) error {
	v.at = l.place
	switch l.state {
	case torn:
		v.find(NoteTorn, v.at, 0, "the last line is cut: a power cut tore it, or the directory was copied while it was written; it was never acknowledged, and the next start takes it away")
		return nil
	case repeated:
		v.find(NoteRepeated, place{file: l.file}, 0, "this file begins as one before it: the directory was copied while a new file was begun; it was passed over")
		return nil
	}
	r, err := Parse(l.text)
	if !l.whole || err != nil || r.Outrider == nil || r.Outrider.N == 0 {
		v.spoil(FindMalformed, v.at, 0, "this line is not a record of an archive")
		v.rep.Head.Hash = sha256.Sum256(l.text) // the next one says whether it was always so
		v.rep.Head.N++
		v.begun, v.last, v.named = true, v.at, false
		return nil
	}
	return v.record(l.text, r)
}

func (v *verifier) record(line []byte, r *Record) error {
	v.rep.Records++
	n := r.Outrider.N
	named := v.compare(n, markOf(line, r))
	if v.chain(r) {
		v.rep.Head = Head{N: n, Hash: sha256.Sum256(line)}
		v.begun, v.last, v.named = true, v.at, named
		v.meet()
		v.prove()
	}
	if err := v.attachment(r); err != nil {
		return err
	}
	if v.each != nil {
		return v.each(line, r)
	}
	return nil
}

// chain compares a record with the one before it. The next one is compared with
// this one, unless it stands at the wrong place.
func (v *verifier) chain(r *Record) (next bool) {
	at, want := r.Outrider.N, v.rep.Head.N+1
	before := hex.EncodeToString(v.rep.Head.Hash[:])
	fits := r.Outrider.Prev == before
	if at > want && v.wasRemoved(want, at-1) {
		v.rep.Removed += at - want
		at, fits = want, v.prevs[want] == "" || v.prevs[want] == before
	}
	switch {
	case at == want && fits:
	case !v.begun:
		v.find(FindBeginning, v.at, 0, "the archive begins with record %d: %d before it are missing, and nobody signed their removal; they were taken away, or are kept elsewhere", at, at-1)
	case at < want && slices.ContainsFunc(v.gaps, func(g Range) bool { return g.From <= at && at <= g.To }):
		v.find(FindDouble, v.at, at, "record %d is out of order: it follows record %d", at, v.rep.Head.N)
		return false
	case at < want:
		v.spoil(FindDouble, v.at, at, "record %d is repeated after record %d", at, v.rep.Head.N)
		return false
	case at > want && v.at.line == 1:
		v.find(FindGap, v.at, 0, "records %d to %d are missing before this file: a file was taken away, or the directory was copied while a new one was begun; then copy it again", want, at-1)
	case at > want:
		v.find(FindGap, v.at, 0, "records %d to %d are missing before this line", want, at-1)
	case v.named:
		v.find(FindChanged, v.at, at, "record %d no longer matches the hash of the line before it; the content of both is as it was signed", at)
	default:
		v.spoil(FindChanged, v.last, want-1, "record %d is not the one that was written", want-1)
	}
	if at > want {
		v.gaps = append(v.gaps, Range{From: want, To: at - 1})
	}
	return true
}

// meet compares with what somebody knows of the archive.
func (v *verifier) meet() {
	if v.known == nil || v.rep.Head.N != v.known.N {
		return
	}
	v.met = true
	v.rep.EndKnown = v.rep.Head.Hash == v.known.Hash
	switch {
	case v.rep.EndKnown:
		v.unnamed = nil
	default:
		v.remade(v.known.N, "the node knows of")
	}
}

// end looks for records behind the last.
func (v *verifier) end() {
	at, last := place{file: v.at.file}, v.rep.Head.N
	if v.known != nil && !v.met && v.known.N > last {
		v.find(FindEnd, at, 0, "the archive ends with record %d, and the node knows of %d", last, v.known.N)
		return
	}
	if s := v.newest(); s != nil && s.N > last {
		v.find(FindEnd, at, 0, "the archive ends with record %d, and the archive user signed %d of them on %s: the last ones were taken away, or the directory was copied while it was written; then copy it again",
			last, s.N, s.At.Format(time.RFC3339))
	}
}
