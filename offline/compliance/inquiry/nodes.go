package inquiry

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"outrider/offline/compliance"
)

// A Coverage says when the archive is proven to have all messages that were sent at one node.
type Coverage struct {
	Node   string   `json:"node"`
	Name   string   `json:"name"`
	Proven []Period `json:"proven"` // by time; nothing is proven between two of them
	// Why is one of the constants Unproven…, or empty if there is just one period and nothing is known to hold up the next.
	Why string `json:"why,omitempty"`
}

// A Period is a stretch of time, to the second.
type Period struct {
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
}

// Why a node's messages are not proven complete.
const (
	UnprovenEarlierRelease = "earlier_release" // it cannot list its messages
	UnprovenSilent         = "silent"          // no list has come
	UnprovenWaiting        = "waiting"         // listed messages have not come, or the archiver has not written them
	UnprovenRemoved        = "removed"         // its certificate is revoked or has expired
	UnprovenInterrupted    = "interrupted"     // there is more than one period, counting those that a wrong clock leaves undated
)

// Coverage lists the nodes by name. It is empty if the archiver's node ran an earlier release.
func (c *Cast) Coverage(o compliance.Options) ([]Coverage, error) {
	proofs, _, err := nodeProofs(o.Book(compliance.Network))
	out := []Coverage{}
	for _, p := range proofs {
		v := Coverage{Node: p.ID, Name: p.Name, Proven: []Period{}}
		for _, r := range p.Runs {
			if r.From <= r.Until { // else the clocks of node and archive differ by more than its length
				v.Proven = append(v.Proven, Period{time.Unix(r.From, 0).UTC(), time.Unix(r.Until, 0).UTC()})
			}
		}
		switch {
		case p.Removed:
			v.Why = UnprovenRemoved
		case p.EarlierRelease:
			v.Why = UnprovenEarlierRelease
		case p.Lacking > 0, len(v.Proven) == 0 && p.Heard:
			v.Why = UnprovenWaiting
		case len(v.Proven) == 0:
			v.Why = UnprovenSilent
		case len(p.Runs) > 1:
			v.Why = UnprovenInterrupted
		}
		out = append(out, v)
	}
	return out, err
}

// nodeProofs returns the newest state of each node with all runs that were ever recorded, and the newest record of each.
func nodeProofs(book compliance.Options) ([]compliance.NodeProof, map[string]*compliance.Record, error) {
	proofs, newest := map[string]compliance.NodeProof{}, map[string]*compliance.Record{}
	err := book.Each(func(_ []byte, r *compliance.Record) error {
		if e := r.Event(); e.Kind == compliance.EventNode {
			p := compliance.NodeProofOf(e)
			p.Runs = compliance.JoinRuns(append(p.Runs, proofs[p.ID].Runs...))
			p.Expired = compliance.JoinRuns(append(p.Expired, proofs[p.ID].Expired...))
			proofs[p.ID], newest[p.ID] = p, r
		}
		return nil
	})
	return slices.SortedFunc(maps.Values(proofs), func(a, b compliance.NodeProof) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	}), newest, err
}

func (l *lacks) ofNodes(book compliance.Options) error {
	proofs, newest, err := nodeProofs(book)
	for _, p := range proofs {
		if p.Lacking > 0 {
			what := fmt.Sprintf("%d messages or files", p.Lacking)
			if p.Lacking == 1 {
				what = "a message or file"
			}
			l.add(LackListed, newest[p.ID], "the archive lacks %s that node %s has sent", what, p.Name)
		}
		for _, r := range p.Expired {
			if n := unproven(r, p.Runs); n > 0 {
				l.add(LackExpired, newest[p.ID], "node %s gave up the copies of %d of its messages and receipts from %s to %s UTC: the archive was out of its reach for too long",
					p.Name, n, time.Unix(r.From, 0).UTC().Format(time.DateTime), time.Unix(r.Until, 0).UTC().Format(time.DateTime))
			}
		}
	}
	return err
}

// unproven counts the messages of r that are in none of the proven runs, which do not overlap. A
// node also gives up copies that have arrived, if no confirmation comes back.
func unproven(r compliance.Run, proven []compliance.Run) uint64 {
	n := r.End - min(r.First, r.End)
	for _, p := range proven {
		if first, end := max(r.First, p.First), min(r.End, p.End); p.Series == r.Series && first < end {
			n -= end - first
		}
	}
	return n
}
