package archivecmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/offline/compliance"
)

const (
	logbookPath  = "/v1/archive/logbook"
	networkEvery = 10 * time.Second // how often users and policies are compared with the audit log
	maxKeepDays  = 36500
)

// An archiveLog holds the two journals (append-only log files) that the archiver writes besides
// the messages: changes in the network, and read receipts. Both are part of the archive's audit
// log, which is also called the logbook.
type archiveLog struct {
	network, reads *compliance.Journal
	latest         map[[2]string]*compliance.Record // the newest network event for each kind and subject
	compared       time.Time                        // when the node's network state was last compared with latest
}

// openLogbook opens the audit log and records that the archiver has started. If the node
// provides no audit log, it warns and leaves r.log nil.
func (r *archiver) openLogbook(ctx context.Context) error {
	var logbook wire.Logbook
	var f *cli.Failure
	if _, err := r.c.Call(ctx, http.MethodGet, logbookPath, nil, &logbook); errors.As(err, &f) && (f.Exit == cli.ExitMissing || f.Exit == cli.ExitConflict) {
		_, _ = fmt.Fprintln(r.a.Err, "outrider: the node provides no audit log, so only messages are archived; restart it if it runs an older version")
		return nil
	} else if err != nil {
		return err
	}
	l := &archiveLog{latest: map[[2]string]*compliance.Record{}}
	err := l.open(r.o)
	if err == nil {
		err = logAction(ctx, r.c, r.o, action{kind: compliance.ActStart, words: fmt.Sprintf("started the archiver at node %s in %s", logbook.Node, r.folder),
			facts: map[string]string{"node": logbook.Node, "folder": r.folder, "records": fmt.Sprint(r.j.Head().N)}})
	}
	if errors.Is(err, compliance.ErrDamaged) {
		return &cli.Failure{Exit: cli.ExitFault, Code: "damaged", Message: "logbook: " + err.Error(), Hint: "restore the directory logbook from a copy, or move it aside to start a new audit log"}
	} else if err != nil {
		return archiveError(err)
	}
	r.log = l
	return nil
}

// open opens both journals, and loads the latest network events.
func (l *archiveLog) open(o compliance.Options) (err error) {
	if l.network, err = compliance.OpenBook(o, compliance.Network); err != nil {
		return err
	}
	if l.reads, err = compliance.OpenBook(o, compliance.Reads); err != nil {
		return err
	}
	return o.Book(compliance.Network).Each(func(_ []byte, r *compliance.Record) error {
		l.remember(r)
		return nil
	})
}

// remember stores r as the latest event for its kind and subject. Two kinds of event are not
// kept: an audience event, which lists a room message's recipients, and the event that closes a
// gap in sequence numbers.
func (l *archiveLog) remember(r *compliance.Record) {
	e := r.Event()
	if key := [2]string{e.Kind, e.Subject}; e.Kind == compliance.EventAudience || e.Facts["missing"] == "0" {
		delete(l.latest, key)
	} else {
		l.latest[key] = r
	}
}

// end records that the archiver has stopped, signs the archive and closes the audit log.
func (r *archiver) end(ctx context.Context) {
	if r.log != nil {
		if err := logAction(context.WithoutCancel(ctx), r.c, r.o, action{kind: compliance.ActStop, words: fmt.Sprintf("stopped the archiver after record %d", r.j.Head().N)}); err != nil {
			_, _ = fmt.Fprintf(r.a.Err, "outrider: the stop is not in the audit log: %s\n", cli.Clean(err.Error()))
		}
		defer r.log.network.Close() // all appends have been synced
		defer r.log.reads.Close()
	}
	r.signIfDue(ctx, true)
}

// batch writes the waiting read receipts and, every networkEvery, the changes in the network.
// It returns the number of receipt entries.
func (l *archiveLog) batch(ctx context.Context, c *cli.Client) (int, error) {
	path, due := logbookPath, time.Since(l.compared) >= networkEvery
	if due {
		path += "?network=1"
	}
	var got wire.Logbook
	if _, err := c.Call(ctx, http.MethodGet, path, nil, &got); err != nil {
		return 0, err
	}
	if due {
		if err := l.appendChanges(got); err != nil {
			return 0, err
		}
		l.compared = time.Now()
	}
	if len(got.IDs) == 0 {
		return 0, nil
	}
	if err := appendRaw(l.reads, got.Reads); err != nil {
		return 0, err
	}
	_, err := c.Call(ctx, http.MethodPost, logbookPath, wire.LogbookDone{IDs: got.IDs}, new(wire.Signature))
	return len(got.IDs), err
}

// finish records the network's state once more, after the last message was written. That state
// includes the proofs that the archive is complete, and the node reports such a proof only
// after the messages that it covers have been archived. finish then archives any messages that
// the node has decrypted meanwhile, and reports whether there were some.
func (r *archiver) finish(ctx context.Context) (more bool, err error) {
	if r.log == nil {
		return false, nil
	}
	r.log.compared = time.Time{}
	if _, err := r.log.batch(ctx, r.c); err != nil {
		return false, err
	}
	n, err := r.archiveMessages(ctx)
	return n > 0, err
}

// appendChanges appends the network events in got that differ from the latest recorded ones,
// and a closing event for each gap in sequence numbers that has been filled.
func (l *archiveLog) appendChanges(got wire.Logbook) error {
	all, err := parseRecords(got.Network)
	if err != nil {
		return err
	}
	var changes []*compliance.Record
	reported := map[[2]string]bool{}
	for _, r := range all {
		key := [2]string{r.Event().Kind, r.Event().Subject}
		reported[key] = true
		if l.latest[key] == nil || !reflect.DeepEqual(l.latest[key].Event(), r.Event()) {
			changes = append(changes, r)
		}
	}
	for key, r := range l.latest {
		if epoch, _, _ := strings.Cut(key[1], "/"); key[0] == compliance.EventGap && !reported[key] && slices.Contains(got.Epochs, epoch) {
			changes = append(changes, gapClosedEvent(r))
		}
	}
	if len(changes) == 0 {
		return nil
	}
	if err := l.network.Append(changes...); err != nil {
		return archiveError(err)
	}
	for _, r := range changes {
		l.remember(r)
	}
	return nil
}

// gapClosedEvent returns the event that says that all messages missing in gap have arrived.
func gapClosedEvent(gap *compliance.Record) *compliance.Record {
	r := compliance.NewEvent(time.Now(), "all numbers have come", compliance.Event{Kind: compliance.EventGap, Subject: gap.Event().Subject, Facts: map[string]string{"missing": "0"}}, gap.MessageID)
	r.VGroupID = gap.VGroupID
	r.Sender = gap.Sender
	r.Receiver = gap.Receiver
	return r
}

// appendRaw parses records in JSON form and appends them to j.
func appendRaw(j *compliance.Journal, lines []json.RawMessage) error {
	records, err := parseRecords(lines)
	if err == nil {
		err = j.Append(records...)
	}
	if err != nil {
		return archiveError(err)
	}
	return nil
}

// maintain runs when the queue is empty: it prunes once a day and updates the search index. A
// failure does not stop archiving.
func (r *archiver) maintain(ctx context.Context) {
	if r.log == nil {
		return
	}
	if r.keepDays > 0 && time.Since(r.lastPruned) >= 24*time.Hour && r.j.Head().N > 0 {
		r.lastPruned, r.indexed = time.Now(), 0
		p := archivePrune{Options: r.o, before: time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, -r.keepDays), byClock: true}
		if _, err := p.prune(ctx, r.c, r.j, r.log.reads); err != nil {
			_, _ = fmt.Fprintf(r.a.Err, "outrider: pruning is postponed until tomorrow: %s\n", cli.Clean(err.Error()))
		}
	}
	if n := r.j.Head().N + r.log.reads.Head().N; n != r.indexed {
		r.indexed = n
		_ = errors.Join(r.o.Index(), r.o.Book(compliance.Reads).Index()) // without an index, a search is slow and warns of it
	}
}
