package compliance

import (
	"cmp"
	"encoding/hex"
	"path/filepath"
	"slices"
	"sort"
)

// signed is what a verifier knows by the reader's signatures.
type signed struct {
	seals []seal            // by number
	marks []seal            // those that name records
	gone  []Range           // removed by retention: in order, none touches the next
	prevs map[uint64]string // by the first record of a range that was removed: the line before it

	next    int        // seal to be compared
	expect  uint64     // number by which the record that is read now was signed
	foreign int        // records since the last that was right which nobody signed
	named   bool       // the record before is as it was signed
	unnamed []numbered // records since the last proof which no signature names
	proven  int        // how much was found before the last proof
}

type numbered struct {
	place
	n   uint64
	was uint64 // its number before others were taken out or put in
}

// readSeals reads the signatures, if there are any.
func (v *verifier) readSeals() error {
	v.expect, v.prevs = 1, map[uint64]string{}
	others, name := 0, filepath.Base(v.o.seals())
	err := v.o.eachSeal(func(line int, s seal, bad error) {
		switch {
		case bad != nil:
			v.find(FindSignature, place{name, line}, 0, "this line is not a valid signature")
		case v.o.Trust != nil && !v.o.Trust(s.by):
			others++
		default:
			v.seals = append(v.seals, s)
		}
	})
	switch {
	case err != nil:
		return err
	case v.o.book != "": // the signatures of the messages vouch for it
	case others > 0:
		v.find(FindSignature, place{file: name}, 0, "%d signatures are by another key than the one that was named", others)
	case v.o.Trust != nil && len(v.seals) == 0:
		v.find(FindSignature, place{file: name}, 0, "nothing here was signed by the key that was named")
	}
	slices.SortStableFunc(v.seals, func(a, b seal) int { return cmp.Compare(a.N, b.N) })
	for _, s := range v.seals {
		if len(s.Marks) > 0 {
			v.marks = append(v.marks, s)
		}
		for b, end := range s.Logbook {
			v.rep.ends = append(v.rep.ends, bookEnd{b, end})
		}
		v.gone = append(v.gone, s.Removed...)
		for _, r := range s.Removed {
			v.prevs[r.From] = r.Prev
		}
	}
	v.gone = union(v.gone)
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

// wasRemoved tells whether the reader signed that all these were removed.
func (s *signed) wasRemoved(from, to uint64) bool {
	i := sort.Search(len(s.gone), func(i int) bool { return s.gone[i].To >= from })
	return i < len(s.gone) && s.gone[i].From <= from && to <= s.gone[i].To
}

func (s *signed) newest() *seal {
	if len(s.seals) == 0 {
		return nil
	}
	return &s.seals[len(s.seals)-1]
}

// mark is that of a record when it was signed.
func (s *signed) mark(n uint64) (m Mark, ok bool) {
	i := sort.Search(len(s.marks), func(i int) bool { return s.marks[i].N >= n })
	if i == len(s.marks) || n < s.marks[i].From {
		return m, false
	}
	return Mark(s.marks[i].Marks[(n-s.marks[i].From)*uint64(len(m)):]), true
}

// lookAround is how many records may have been taken out or put in at one
// place for the next one to be known again.
const lookAround = 64

// compare looks whether a record says what it said when it was signed. Marks do
// not depend on the chain, nor on the record's number: so who took a record out
// and made everything behind it anew is found at that place.
func (v *verifier) compare(n uint64, m Mark) (named bool) {
	if v.wasRemoved(n, n) {
		v.spoil(FindLeftover, v.at, n, "record %d is present, though its removal was signed: the removal was interrupted, and `outrider archive prune` ends it, or somebody has put it back", n)
	}
	want := v.rep.Head.N + 1
	if n < want { // out of order, or there twice, as chain says
		is, known := v.mark(n)
		if known && is != m {
			v.spoil(FindChanged, v.at, n, "record %d is not the one that the archive user signed", n)
		}
		return known && is == m
	}
	v.expect += n - want
	if _, ok := v.mark(v.expect + uint64(v.foreign)); !ok { // what nobody signed stood in the place of the last that were
		v.expect, v.foreign = v.expect+uint64(v.foreign), 0
	}
	is, known := v.mark(v.expect)
	switch {
	case !known:
		v.unnamed = append(v.unnamed, numbered{v.at, n, v.expect})
		v.expect++
		return false
	case is == m:
		v.expect, v.foreign = v.expect+1, 0
		return true
	}
	for k := uint64(1); k <= lookAround; k++ {
		if is, ok := v.mark(v.expect + k); ok && is == m {
			if first := v.expect + uint64(v.foreign); k > uint64(v.foreign) {
				v.find(FindGap, v.at, 0, "records %d to %d were taken out before this line, and the hash chain was recomputed", first, v.expect+k-1)
			}
			v.expect, v.foreign = v.expect+k+1, 0
			return true
		}
		if k >= v.expect {
			continue
		}
		if is, ok := v.mark(v.expect - k); ok && is == m {
			v.find(FindChanged, v.at, 0, "%d records were put in before this line, and the hash chain was recomputed", k)
			v.expect, v.foreign = v.expect-k+1, 0
			return true
		}
	}
	v.foreign++
	v.spoil(FindChanged, v.at, n, "record %d is not the one that the archive user signed", n)
	return false
}

// prove compares with the signatures that are about the record just read.
func (v *verifier) prove() {
	for ; v.next < len(v.seals) && v.seals[v.next].N <= v.rep.Head.N; v.next++ {
		s := &v.seals[v.next]
		switch {
		case s.N < v.rep.Head.N: // its record is not there
		case s.Hash == hex.EncodeToString(v.rep.Head.Hash[:]):
			v.rep.Proof = &Proof{N: s.N, At: s.At, Clock: s.Clock, By: s.by}
			v.unnamed, v.proven = nil, v.found()
		default:
			v.remade(s.N, "the archive user signed")
		}
	}
}

func (v *verifier) found() int { return len(v.rep.Findings) + v.rep.More }

// remade is called where record n is not the one that somebody knows. If it was
// changed itself, or another one that a signature names, that was found. Of the
// others up to there nobody can tell which was changed before the chain was made
// to fit, so all are left out.
func (v *verifier) remade(n uint64, who string) {
	if v.rep.spoilt[v.at] != "" {
		return
	}
	explained := v.found() > v.proven
	i := slices.IndexFunc(v.unnamed, func(r numbered) bool { return r.was > n })
	if i < 0 {
		i = len(v.unnamed)
	}
	list := v.unnamed[:i]
	switch {
	case len(list) > 0:
		text := "%s another record %d: one of the records %d to %d was changed and the hash chain recomputed; which one cannot be told"
		if explained {
			text = "%s another record %d: whether one of the records %d to %d was changed, too, cannot be told"
		}
		v.find(FindChanged, list[0].place, 0, text, who, n, list[0].n, list[i-1].n)
		for _, r := range list {
			v.rep.spoilt[r.place] = FindChanged
		}
	case !explained:
		v.find(FindChanged, v.at, n, "%s another record %d: the chain before it was rebuilt, though each record says what was signed", who, n)
	}
	v.unnamed, v.proven = v.unnamed[i:], -1 // what follows stands on this
}
