package compliance

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"
)

// Values of Finding.Code. The Find codes are faults; the Note codes are informational.
const (
	FindChanged    = "changed"    // a line is not the one that was written
	FindGap        = "gap"        // records are missing between two
	FindBeginning  = "beginning"  // records before the first are missing
	FindEnd        = "end"        // records after the last are missing
	FindMalformed  = "malformed"  // a line is not a record
	FindDouble     = "double"     // a record is repeated or out of order
	FindAttachment = "attachment" // a copy is not the file that was archived
	FindSignature  = "signature"  // a signature is invalid, or is by an untrusted key
	FindLeftover   = "leftover"   // a record is present although its removal was signed
	NoteTorn       = "torn"       // the last line is incomplete; the next Open removes it
	NoteRemoved    = "removed"    // an attachment was deleted, which is allowed
	NoteRepeated   = "repeated"   // a file is an earlier copy of another one
)

// A Finding is a fault or a note that Verify reports.
type Finding struct {
	Code   string `json:"code"`
	File   string `json:"file"`             // base name
	Line   int    `json:"line,omitempty"`   // from 1
	Record uint64 `json:"record,omitempty"` // the number of the record that is wrong
	Text   string `json:"text"`
	Note   bool   `json:"note,omitempty"` // informational, not a fault
}

// A Proof describes a valid signature, which covers an archive up to record N.
type Proof struct {
	N     uint64    `json:"n"`  // number of the last record that was signed
	At    time.Time `json:"at"` // time of the signature
	Clock string    `json:"clock,omitempty"`
	By    Signer    `json:"by"`
}

// A Report is the result of Verify.
type Report struct {
	Records     uint64    `json:"records"`
	Files       int       `json:"files"`
	Attachments int       `json:"attachments"`
	Findings    []Finding `json:"findings"`
	More        int       `json:"more_findings,omitempty"` // beyond those that are listed
	Spoilt      int       `json:"left_out,omitempty"`      // count of lines that Each skips
	Removed     uint64    `json:"removed_by_retention,omitempty"`
	EndKnown    bool      `json:"end_known"`                 // the archive contains the Head that was passed to Verify
	Proof       *Proof    `json:"proof,omitempty"`           // the newest signature that matches; nil if none does
	Head        Head      `json:"-"`                         // the last record that was read
	Events      uint64    `json:"logbook_records,omitempty"` // counted by VerifyLogbook

	rejected map[linePos]string // finding code of each line that Each skips
	ends     []bookEnd          // signed last records of the audit log's journals (books)
}

// Sound reports whether there are no findings other than notes.
func (r Report) Sound() bool {
	for _, f := range r.Findings {
		if !f.Note {
			return false
		}
	}
	return true
}

// Each reads the archive again and calls visit for every record that Verify did not reject.
func (r Report) Each(o Options, visit func(line []byte, r *Record) error) error {
	o.defaults()
	chain := chainCheck{report: o.OnDamage}
	_, err := o.eachLine(func(l journalLine) error {
		if l.state != lineComplete || r.rejected[l.linePos] != "" {
			return nil
		}
		rec := parseOrNil(l.text)
		chain.check(l.file, l.text, rec)
		if rec == nil || !l.whole {
			return nil
		}
		return visit(l.text, rec)
	})
	if err == nil {
		err = chain.checkEnd(&o)
	}
	if err != nil {
		return fmt.Errorf("compliance: read archive: %w", err)
	}
	return nil
}

// maxFindings is how many findings a report lists. Further ones usually share a cause, and are
// only counted.
const maxFindings = 100

// Verify reads a whole archive and checks its hash chain, signatures and attachments. It uses
// the directories, Prefix and Trust of o. knownHead, if not nil, identifies the last record
// that the caller saw earlier; the chain alone cannot reveal that its end was cut off. visit,
// if not nil, is called for every record. Faults are returned in the Report. An error means
// that the archive could not be read.
func Verify(o Options, knownHead *Head, visit func(line []byte, r *Record) error) (Report, error) {
	o.defaults()
	v := &verifier{o: o, each: visit, known: knownHead, rep: Report{Head: Head{Hash: Genesis}, rejected: map[linePos]string{}}}
	err := v.readSeals()
	if err == nil {
		v.rep.Files, err = o.eachLine(v.checkLine)
	}
	if err != nil {
		return v.rep, fmt.Errorf("compliance: verify: %w", err)
	}
	v.checkEnd()
	v.rep.Spoilt = len(v.rep.rejected)
	return v.rep, nil
}

// A verifier holds the state of one call of Verify.
type verifier struct {
	o            Options
	rep          Report
	each         func([]byte, *Record) error
	known        *Head   // the last record that the caller saw earlier; may be nil
	reachedKnown bool    // the record numbered known.N was read
	begun        bool    // at least one line was read
	at           linePos // the current line
	last         linePos // the previous record
	gaps         []Range // record numbers that were skipped
	signatureState
}

// addFinding reports a finding at a line. record is 0 if the record's number is unknown.
func (v *verifier) addFinding(code string, at linePos, record uint64, text string, args ...any) {
	note := code == NoteTorn || code == NoteRemoved || code == NoteRepeated
	if len(v.rep.Findings) >= maxFindings {
		v.rep.More++
		i := slices.IndexFunc(v.rep.Findings, func(f Finding) bool { return f.Note })
		if note || i < 0 {
			return
		}
		v.rep.Findings = slices.Delete(v.rep.Findings, i, i+1) // a fault takes a note's place, or Sound would miss it
	}
	v.rep.Findings = append(v.rep.Findings, Finding{Code: code, File: at.file, Line: at.line, Record: record, Text: fmt.Sprintf(text, args...), Note: note})
}

// rejectLine reports a fault in the line itself, at most once, and excludes the line from
// Report.Each.
func (v *verifier) rejectLine(code string, at linePos, record uint64, text string, args ...any) {
	if v.rep.rejected[at] == "" {
		v.rep.rejected[at] = code
		v.addFinding(code, at, record, text, args...)
	}
}

func (v *verifier) checkLine(l journalLine) error {
	v.at = l.linePos
	switch l.state {
	case lineTorn:
		v.addFinding(NoteTorn, v.at, 0, "the last line is cut: a power cut tore it, or the directory was copied while it was written; it was never acknowledged, and the next start takes it away")
		return nil
	case lineRepeated:
		v.addFinding(NoteRepeated, linePos{file: l.file}, 0, "this file begins as one before it: the directory was copied while a new file was begun; it was passed over")
		return nil
	}
	r, err := Parse(l.text)
	if !l.whole || err != nil || r.Outrider == nil || r.Outrider.N == 0 {
		v.rejectLine(FindMalformed, v.at, 0, "this line is not a record of an archive")
		v.rep.Head.Hash = sha256.Sum256(l.text) // the next record's hash shows whether the line was written like this
		v.rep.Head.N++
		v.begun = true
		v.last = v.at
		v.prevMatchedMark = false
		return nil
	}
	return v.checkRecord(l.text, r)
}

func (v *verifier) checkRecord(line []byte, r *Record) error {
	v.rep.Records++
	n := r.Outrider.N
	markMatched := v.compareMark(n, markOf(line, r))
	if v.checkChain(r) {
		v.rep.Head = Head{N: n, Hash: sha256.Sum256(line)}
		v.begun = true
		v.last = v.at
		v.prevMatchedMark = markMatched
		v.checkKnownHead()
		v.checkSeals()
	}
	if err := v.checkAttachment(r); err != nil {
		return err
	}
	if v.each != nil {
		return v.each(line, r)
	}
	return nil
}

// checkChain compares a record's number and hash link with the previous record. It returns
// false if the record is repeated or out of order, and so must not become the head of the
// chain.
func (v *verifier) checkChain(r *Record) (advance bool) {
	at, want := r.Outrider.N, v.rep.Head.N+1
	before := hex.EncodeToString(v.rep.Head.Hash[:])
	fits := r.Outrider.Prev == before
	if at > want && v.wasRemoved(want, at-1) {
		v.rep.Removed += at - want
		at, fits = want, v.hashBeforeRemoved[want] == "" || v.hashBeforeRemoved[want] == before
	}
	switch {
	case at == want && fits:
	case !v.begun:
		v.addFinding(FindBeginning, v.at, 0, "the archive begins with record %d: %d before it are missing, and nobody signed their removal; they were taken away, or are kept elsewhere", at, at-1)
	case at < want && slices.ContainsFunc(v.gaps, func(g Range) bool { return g.From <= at && at <= g.To }):
		v.addFinding(FindDouble, v.at, at, "record %d is out of order: it follows record %d", at, v.rep.Head.N)
		return false
	case at < want:
		v.rejectLine(FindDouble, v.at, at, "record %d is repeated after record %d", at, v.rep.Head.N)
		return false
	case at > want && v.at.line == 1:
		v.addFinding(FindGap, v.at, 0, "records %d to %d are missing before this file: a file was taken away, or the directory was copied while a new one was begun; then copy it again", want, at-1)
	case at > want:
		v.addFinding(FindGap, v.at, 0, "records %d to %d are missing before this line", want, at-1)
	case v.prevMatchedMark:
		v.addFinding(FindChanged, v.at, at, "record %d no longer matches the hash of the line before it; the content of both is as it was signed", at)
	default:
		v.rejectLine(FindChanged, v.last, want-1, "record %d is not the one that was written", want-1)
	}
	if at > want {
		v.gaps = append(v.gaps, Range{From: want, To: at - 1})
	}
	return true
}

// checkKnownHead compares the current record with the caller's known head, if their numbers are
// equal.
func (v *verifier) checkKnownHead() {
	if v.known == nil || v.rep.Head.N != v.known.N {
		return
	}
	v.reachedKnown = true
	v.rep.EndKnown = v.rep.Head.Hash == v.known.Hash
	switch {
	case v.rep.EndKnown:
		v.unmarked = nil
	default:
		v.reportRebuiltChain(v.known.N, "the node knows of")
	}
}

// checkEnd reports missing records at the end, if the known head or a signature names a later record.
func (v *verifier) checkEnd() {
	at, last := linePos{file: v.at.file}, v.rep.Head.N
	if v.known != nil && !v.reachedKnown && v.known.N > last {
		v.addFinding(FindEnd, at, 0, "the archive ends with record %d, and the node knows of %d", last, v.known.N)
		return
	}
	if s := v.newestSeal(); s != nil && s.N > last {
		v.addFinding(FindEnd, at, 0, "the archive ends with record %d, and the archive user signed %d of them on %s: the last ones were taken away, or the directory was copied while it was written; then copy it again",
			last, s.N, s.At.Format(time.RFC3339))
	}
}
