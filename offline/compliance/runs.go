package compliance

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A Run is consecutive messages of one node that the archive has, and the period in which the
// node sent no others.
type Run struct {
	Series uint32 `cbor:"1,keyasint"` // a node starts a new one when it may have missed or repeated numbers
	First  uint64 `cbor:"2,keyasint"`
	End    uint64 `cbor:"3,keyasint"` // the number after the last
	From   int64  `cbor:"4,keyasint"` // s since 1970
	Until  int64  `cbor:"5,keyasint"`
}

// JoinRuns merges the runs that have no number between them, and sorts by time. It reorders its argument.
func JoinRuns(runs []Run) (joined []Run) {
	slices.SortFunc(runs, func(a, b Run) int { return cmp.Or(cmp.Compare(a.Series, b.Series), cmp.Compare(a.First, b.First)) })
	for _, r := range runs {
		n := len(joined) - 1
		if n < 0 || joined[n].Series != r.Series || joined[n].End < r.First {
			joined = append(joined, r)
			continue
		}
		last := &joined[n]
		last.End = max(last.End, r.End)
		last.From = min(last.From, r.From)
		last.Until = max(last.Until, r.Until)
	}
	slices.SortStableFunc(joined, func(a, b Run) int { return cmp.Compare(a.From, b.From) })
	return joined
}

// A NodeProof says for which periods the archive has all messages of a node.
type NodeProof struct {
	ID, Name string
	Runs     []Run
	Lacking  int   // messages or files that the node has listed, and that are overdue
	Expired  []Run // messages whose copies the node gave up unconfirmed; Runs may have some of them

	Heard          bool // a list of its messages has come
	EarlierRelease bool // it is known to send no lists
	Removed        bool // it has no valid certificate
}

const runFormat = "%x %d %d %d %d"

// Event returns the proof as an event of kind EventNode.
func (p NodeProof) Event() Event {
	facts := map[string]string{"name": p.Name}
	for key, runs := range map[string][]Run{"runs": p.Runs, "expired": p.Expired} {
		if len(runs) > 0 {
			facts[key] = formatRuns(runs)
		}
	}
	if p.Lacking > 0 {
		facts["lacking"] = strconv.Itoa(p.Lacking)
	}
	for key, holds := range map[string]bool{"heard": p.Heard, "earlier_release": p.EarlierRelease, "removed": p.Removed} {
		if holds {
			facts[key] = "true"
		}
	}
	return Event{Kind: EventNode, Subject: p.ID, Facts: facts}
}

// NodeProofOf reads an event of kind EventNode. A run that does not parse proves nothing.
func NodeProofOf(e Event) NodeProof {
	p := NodeProof{
		ID: e.Subject, Name: e.Facts["name"],
		Heard: e.Facts["heard"] != "", EarlierRelease: e.Facts["earlier_release"] != "", Removed: e.Facts["removed"] != "",
	}
	p.Lacking, _ = strconv.Atoi(e.Facts["lacking"]) // absent is 0
	p.Runs, p.Expired = parseRuns(e.Facts["runs"]), parseRuns(e.Facts["expired"])
	return p
}

func formatRuns(runs []Run) string {
	var texts []string
	for _, r := range runs {
		texts = append(texts, fmt.Sprintf(runFormat, r.Series, r.First, r.End, r.From, r.Until))
	}
	return strings.Join(texts, ", ")
}

func parseRuns(list string) (runs []Run) {
	for text := range strings.SplitSeq(list, ", ") {
		var r Run
		if _, err := fmt.Sscanf(text, runFormat, &r.Series, &r.First, &r.End, &r.From, &r.Until); err == nil {
			runs = append(runs, r)
		}
	}
	return runs
}

// Until returns the end of the last proven period, zero if there is none.
func (p NodeProof) Until() (until time.Time) {
	for _, r := range p.Runs {
		if end := time.Unix(r.Until, 0).UTC(); end.After(until) {
			until = end
		}
	}
	return until
}
