package compliance

import (
	"cmp"
	"encoding/hex"
	"path/filepath"
	"slices"
	"sort"
)

// signatureState is the part of a verifier that compares records with the archive user's
// signatures (seals). A seal has the hash of the last record at that time, and a Mark for each
// of the newest records: a short digest that does not depend on the hash chain.
type signatureState struct {
	seals             []seal            // sorted by record number
	markedSeals       []seal            // the seals that have marks
	removed           []Range           // records whose removal was signed; sorted, merged
	hashBeforeRemoved map[uint64]string // first record of a removed range -> hash of the line before it

	nextSeal        int              // index in seals of the next one to check
	expect          uint64           // the number that the current record should have had when signed
	mismatches      int              // records that did not match their mark since the last that did
	prevMatchedMark bool             // the previous record matched its mark
	unmarked        []unmarkedRecord // records without a mark since the last matching seal
	findingsAtProof int              // count of findings at the last matching seal; -1 after a mismatch
}

// An unmarkedRecord is a record for which no seal has a mark.
type unmarkedRecord struct {
	linePos
	n         uint64
	originalN uint64 // its number before other records were removed or inserted
}

// readSeals reads the signatures, if there are any.
func (v *verifier) readSeals() error {
	v.expect, v.hashBeforeRemoved = 1, map[uint64]string{}
	others, name := 0, filepath.Base(v.o.sealsPath())
	err := v.o.eachSeal(func(line int, s seal, bad error) {
		switch {
		case bad != nil:
			v.addFinding(FindSignature, linePos{name, line}, 0, "this line is not a valid signature")
		case v.o.Trust != nil && !v.o.Trust(s.by):
			others++
		default:
			v.seals = append(v.seals, s)
		}
	})
	switch {
	case err != nil:
		return err
	case v.o.book != "": // a book is also covered by the message journal's signatures
	case others > 0:
		v.addFinding(FindSignature, linePos{file: name}, 0, "%d signatures are by another key than the one that was named", others)
	case v.o.Trust != nil && len(v.seals) == 0:
		v.addFinding(FindSignature, linePos{file: name}, 0, "nothing here was signed by the key that was named")
	}
	slices.SortStableFunc(v.seals, func(a, b seal) int { return cmp.Compare(a.N, b.N) })
	for _, s := range v.seals {
		if len(s.Marks) > 0 {
			v.markedSeals = append(v.markedSeals, s)
		}
		for b, end := range s.Logbook {
			v.rep.ends = append(v.rep.ends, bookEnd{b, end})
		}
		v.removed = append(v.removed, s.Removed...)
		for _, r := range s.Removed {
			v.hashBeforeRemoved[r.From] = r.Prev
		}
	}
	v.removed = union(v.removed)
	return nil
}

// union joins ranges that overlap or touch.
func union(list []Range) (out []Range) {
	slices.SortFunc(list, func(a, b Range) int { return cmp.Compare(a.From, b.From) })
	for _, r := range list {
		if n := len(out); n > 0 && r.From <= out[n-1].To+1 {
			out[n-1].To = max(out[n-1].To, r.To)
			continue
		}
		out = append(out, r)
	}
	return out
}

// wasRemoved reports whether the archive user signed the removal of all records in the given
// inclusive range of numbers.
func (s *signatureState) wasRemoved(from, to uint64) bool {
	i := sort.Search(len(s.removed), func(i int) bool { return s.removed[i].To >= from })
	return i < len(s.removed) && s.removed[i].From <= from && to <= s.removed[i].To
}

func (s *signatureState) newestSeal() *seal {
	if len(s.seals) == 0 {
		return nil
	}
	return &s.seals[len(s.seals)-1]
}

// signedMark returns the mark that was signed for record n, if any.
func (s *signatureState) signedMark(n uint64) (m Mark, ok bool) {
	i := sort.Search(len(s.markedSeals), func(i int) bool { return s.markedSeals[i].N >= n })
	if i == len(s.markedSeals) || n < s.markedSeals[i].From {
		return m, false
	}
	return Mark(s.markedSeals[i].Marks[(n-s.markedSeals[i].From)*uint64(len(m)):]), true
}

// resyncWindow is the largest number of consecutive removed or inserted records after which
// compareMark still recognises the next record.
const resyncWindow = 64

// compareMark reports whether record n, whose mark is m, has the content that was signed, and
// adds a finding if it differs. A mark depends on neither the chain nor the record's number. So
// a removal or insertion is located exactly, even if all later records were renumbered and
// rehashed.
func (v *verifier) compareMark(n uint64, m Mark) (matches bool) {
	if v.wasRemoved(n, n) {
		v.rejectLine(FindLeftover, v.at, n, "record %d is present, though its removal was signed: the removal was interrupted, and `outrider archive prune` ends it, or somebody has put it back", n)
	}
	want := v.rep.Head.N + 1
	if n < want { // out of order or repeated; checkChain reports that
		signed, known := v.signedMark(n)
		if known && signed != m {
			v.rejectLine(FindChanged, v.at, n, "record %d is not the one that the archive user signed", n)
		}
		return known && signed == m
	}
	v.expect += n - want
	if _, ok := v.signedMark(v.expect + uint64(v.mismatches)); !ok { // the mismatched records replaced the last marked ones
		v.expect, v.mismatches = v.expect+uint64(v.mismatches), 0
	}
	signed, known := v.signedMark(v.expect)
	switch {
	case !known:
		v.unmarked = append(v.unmarked, unmarkedRecord{v.at, n, v.expect})
		v.expect++
		return false
	case signed == m:
		v.expect, v.mismatches = v.expect+1, 0
		return true
	}
	for k := uint64(1); k <= resyncWindow; k++ {
		if signed, ok := v.signedMark(v.expect + k); ok && signed == m {
			if first := v.expect + uint64(v.mismatches); k > uint64(v.mismatches) {
				v.addFinding(FindGap, v.at, 0, "records %d to %d were taken out before this line, and the hash chain was recomputed", first, v.expect+k-1)
			}
			v.expect, v.mismatches = v.expect+k+1, 0
			return true
		}
		if k >= v.expect {
			continue
		}
		if signed, ok := v.signedMark(v.expect - k); ok && signed == m {
			v.addFinding(FindChanged, v.at, 0, "%d records were put in before this line, and the hash chain was recomputed", k)
			v.expect, v.mismatches = v.expect-k+1, 0
			return true
		}
	}
	v.mismatches++
	v.rejectLine(FindChanged, v.at, n, "record %d is not the one that the archive user signed", n)
	return false
}

// checkSeals compares the record just read with the seals that were made when it was the last.
func (v *verifier) checkSeals() {
	for ; v.nextSeal < len(v.seals) && v.seals[v.nextSeal].N <= v.rep.Head.N; v.nextSeal++ {
		s := &v.seals[v.nextSeal]
		switch {
		case s.N < v.rep.Head.N: // the seal's record is missing
		case s.Hash == hex.EncodeToString(v.rep.Head.Hash[:]):
			v.rep.Proof = &Proof{N: s.N, At: s.At, Clock: s.Clock, By: s.by}
			v.unmarked, v.findingsAtProof = nil, v.findingCount()
		default:
			v.reportRebuiltChain(s.N, "the archive user signed")
		}
	}
}

func (v *verifier) findingCount() int { return len(v.rep.Findings) + v.rep.More }

// reportRebuiltChain is called when the hash of record n differs from the hash that was signed,
// or that the node remembers. textStart begins the finding's text and names that source. A
// change in record n or in a marked record has been reported already. Any unmarked record up to
// n could have been changed before the chain was recomputed, so all of those records are
// rejected.
func (v *verifier) reportRebuiltChain(n uint64, textStart string) {
	if v.rep.rejected[v.at] != "" {
		return
	}
	explained := v.findingCount() > v.findingsAtProof
	i := slices.IndexFunc(v.unmarked, func(r unmarkedRecord) bool { return r.originalN > n })
	if i < 0 {
		i = len(v.unmarked)
	}
	list := v.unmarked[:i]
	switch {
	case len(list) > 0:
		text := "%s another record %d: one of the records %d to %d was changed and the hash chain recomputed; which one cannot be told"
		if explained {
			text = "%s another record %d: whether one of the records %d to %d was changed, too, cannot be told"
		}
		v.addFinding(FindChanged, list[0].linePos, 0, text, textStart, n, list[0].n, list[i-1].n)
		for _, r := range list {
			v.rep.rejected[r.linePos] = FindChanged
		}
	case !explained:
		v.addFinding(FindChanged, v.at, n, "%s another record %d: the chain before it was rebuilt, though each record says what was signed", textStart, n)
	}
	v.unmarked, v.findingsAtProof = v.unmarked[i:], -1 // later mismatches follow from this one
}
