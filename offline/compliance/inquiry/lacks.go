package inquiry

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"outrider/offline/compliance"
)

// A Lack is a known gap in an archive.
type Lack struct {
	Code string    `json:"code"`
	At   time.Time `json:"at"`
	Text string    `json:"text"`
	Note bool      `json:"note,omitempty"` // informational: a limitation that need not mean missing messages
}

// Values of Lack.Code.
const (
	LackMessage  = "message"  // there is a read receipt for a message that never arrived
	LackFile     = "file"     // a file's content never arrived, or was deleted
	LackOriginal = "original" // an edit or reply refers to a missing message
	LackPolicy   = "policy"   // versions were replaced before the archiver saw them
	LackUnopened = "unopened" // messages arrived from a device without a valid key
	LackListed   = "listed"   // a node listed messages that have not arrived
	LackExpired  = "expired"  // a node gave up copies that the archive had not confirmed
	NoteOldKey   = "old_key"  // a record arrived after its sender's key became invalid
	NoteGap      = "gap"      // a device's message numbers have gaps
	NoteStart    = "start"    // a policy started or stopped archiving
	NotePause    = "pause"    // the archiver is stopped
	NoteMoved    = "moved"    // the archiver moved to another node
	NoteLogbook  = "logbook"  // the audit log is missing, or begins after the messages
)

// lacks collects the gaps of one archive.
type lacks struct {
	cast *Cast // the archive's membership history
	list []Lack
}

func (l *lacks) add(code string, r *compliance.Record, text string, args ...any) {
	note := code == NoteGap || code == NoteOldKey || code == NoteStart || code == NotePause || code == NoteMoved || code == NoteLogbook
	l.list = append(l.list, Lack{Code: code, At: Time(r), Text: fmt.Sprintf(text, args...), Note: note})
}

// Lacks returns the known gaps of archive o, sorted by time.
func (c *Cast) Lacks(o compliance.Options) ([]Lack, error) {
	l := &lacks{cast: c, list: []Lack{}}
	first, err := l.ofMessages(o)
	if err == nil {
		err = l.ofNetwork(o.Book(compliance.Network))
	}
	if err == nil {
		err = l.ofNodes(o.Book(compliance.Network))
	}
	if err == nil {
		err = l.ofArchiver(o.Book(compliance.Acts), first)
	}
	slices.SortStableFunc(l.list, func(a, b Lack) int { return a.At.Compare(b.At) })
	return l.list, err
}

// ofMessages finds missing messages and files, and records that arrived after their sender's
// key became invalid. It returns the archive's first record.
func (l *lacks) ofMessages(o compliance.Options) (first *compliance.Record, err error) {
	readButMissing, orphans := map[string]*compliance.Record{}, map[string]*compliance.Record{}
	err = o.Book(compliance.Reads).Each(func(_ []byte, r *compliance.Record) error {
		if r.X().Original == "missing" && readButMissing[r.About()] == nil {
			readButMissing[r.About()] = r
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	err = o.Each(func(_ []byte, r *compliance.Record) error {
		if first == nil {
			first = r
		}
		delete(readButMissing, r.MessageID) // the message arrived after its read receipt
		if r.X().OldKey == "invalid_on_arrival" {
			l.add(NoteOldKey, r, "record %d arrived after the key of %s had been revoked, replaced or had expired: somebody else may have sent it", r.X().N, r.Sender)
		}
		if r.X().File == "missing" {
			l.add(LackFile, r, "record %d: the content of the file %q from %s never came", r.X().N, r.Said(), r.Sender)
		}
		if o.CopyDeleted(r) {
			l.add(LackFile, r, "record %d: the file %q from %s was deleted from the archive", r.X().N, r.Said(), r.Sender)
		}
		if r.X().Original == "missing" && orphans[r.About()] == nil {
			orphans[r.About()] = r
			l.add(LackOriginal, r, "record %d, from %s in %s, is about a message that the archive did not have then", r.X().N, r.Sender, l.cast.Where(r))
		}
		return nil
	})
	for _, id := range slices.Sorted(maps.Keys(readButMissing)) {
		l.add(LackMessage, readButMissing[id], "%s has read the message %s in %s, which has not come", readButMissing[id].Sender, id, l.cast.Where(readButMissing[id]))
	}
	return first, err
}

// ofNetwork finds skipped policy versions, changes of the archive user, and gaps in message numbers.
func (l *lacks) ofNetwork(book compliance.Options) error {
	gaps := map[string]*compliance.Record{}
	versions := map[string]uint64{}
	readers := map[string]string{}
	err := book.Each(func(_ []byte, r *compliance.Record) error {
		switch e := r.Event(); e.Kind {
		case compliance.EventGap:
			gaps[e.Subject] = r
		case compliance.EventPolicy:
			v, _ := strconv.ParseUint(e.Facts["version"], 10, 64) // an invalid version is 0, which reports no gap
			if before, seen := versions[e.Subject]; seen && v > before+1 {
				l.add(LackPolicy, r, "versions %d to %d of the policy of %s were not seen in force", before+1, v-1, e.Subject)
			}
			if reader := e.Facts["reader"]; reader != readers[e.Subject] && reader != "" {
				l.add(NoteStart, r, "the policy of %s names %s since %s at the latest: nothing is copied from before it did", e.Subject, reader, e.Facts["made"])
			} else if reader != readers[e.Subject] {
				l.add(NoteStart, r, "the policy of %s no longer names an archive user", e.Subject)
			}
			versions[e.Subject], readers[e.Subject] = v, e.Facts["reader"]
		}
		return nil
	})
	newest, sums := map[string]*compliance.Record{}, map[string]int{} // by conversation and author
	for _, subject := range slices.Sorted(maps.Keys(gaps)) {
		r := gaps[subject]
		if facts := r.Event().Facts; facts["unopened"] != "" {
			l.add(LackUnopened, r, "%s messages or conversations of device %s cannot be opened: no valid key of it is known here", facts["missing"], facts["unopened"])
			continue
		}
		key := r.VGroupID + r.X().From
		if n, _ := strconv.Atoi(r.Event().Facts["missing"]); n > 0 {
			sums[key] += n
			if newest[key] == nil || Time(r).After(Time(newest[key])) {
				newest[key] = r
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(newest)) {
		r := newest[key]
		l.add(NoteGap, r, "%d numbers of %s in %s have not come: messages, receipts, steps of calls, or numbers that a restart passed over", sums[key], r.Sender, l.cast.Where(r))
	}
	return err
}

// ofArchiver finds stops and moves of the archiver, and an audit log that begins late.
// firstRecord is the archive's first record, or nil.
func (l *lacks) ofArchiver(book compliance.Options, firstRecord *compliance.Record) error {
	var start, stop *compliance.Record
	late := firstRecord != nil
	err := book.Each(func(_ []byte, r *compliance.Record) error {
		switch e := r.Event(); e.Kind {
		case compliance.ActStart:
			if start == nil {
				late = late && e.Facts["records"] != "0"
			} else if from, to := start.Event().Facts["node"], e.Facts["node"]; from != to {
				l.add(NoteMoved, r, "the archiver moved from node %s to node %s: what reached only the first waits there, until the archiver runs there once more", from, to)
			}
			if start == nil && late {
				l.add(NoteLogbook, r, "the audit log begins after record %s: people, policies, reads and actions are not recorded before", e.Facts["records"])
			}
			start, stop = r, nil
		case compliance.ActStop:
			stop = r
		}
		return nil
	})
	if start == nil && late {
		l.add(NoteLogbook, firstRecord, "there is no audit log: people, policies, reads and actions are not recorded")
	}
	if stop != nil {
		l.add(NotePause, stop, "the archiver has stopped: what came since waits at its node")
	}
	return err
}
