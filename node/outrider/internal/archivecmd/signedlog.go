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
	networkEvery = 10 * time.Second // how often people and policies are compared
	maxKeepDays  = 36500
)

// An archiveLog is the books that the archiver writes beside the messages.
type archiveLog struct {
	network, reads *compliance.Journal
	stands         map[[2]string]*compliance.Record // the newest event, by kind and subject
	compared       time.Time
}

// openLogbook notes that the archiver starts.
func (r *archiver) openLogbook(ctx context.Context) error {
	var at wire.Logbook
	var f *cli.Failure
	if _, err := r.c.Call(ctx, http.MethodGet, logbookPath, nil, &at); errors.As(err, &f) && (f.Exit == cli.ExitMissing || f.Exit == cli.ExitConflict) {
		_, _ = fmt.Fprintln(r.a.Err, "outrider: the node provides no audit log, so only messages are archived; restart it if it runs an older version")
		return nil
	} else if err != nil {
		return err
	}
	l := &archiveLog{stands: map[[2]string]*compliance.Record{}}
	err := l.open(r.o)
	if err == nil {
		err = noteAct(ctx, r.c, r.o, act{kind: compliance.ActStart, words: fmt.Sprintf("started the archiver at node %s in %s", at.Node, r.folder),
			facts: map[string]string{"node": at.Node, "folder": r.folder, "records": fmt.Sprint(r.j.Head().N)}})
	}
	if errors.Is(err, compliance.ErrDamaged) {
		return &cli.Failure{Exit: cli.ExitFault, Code: "damaged", Message: "logbook: " + err.Error(), Hint: "restore the directory logbook from a copy, or move it aside to start a new audit log"}
	} else if err != nil {
		return archiveError(err)
	}
	r.log = l
	return nil
}

func (l *archiveLog) open(o compliance.Options) (err error) {
	if l.network, err = compliance.OpenBook(o, compliance.Network); err != nil {
		return err
	}
	if l.reads, err = compliance.OpenBook(o, compliance.Reads); err != nil {
		return err
	}
	return o.Book(compliance.Network).Each(func(_ []byte, r *compliance.Record) error {
		l.note(r)
		return nil
	})
}

func (l *archiveLog) note(r *compliance.Record) {
	e := r.Event()
	if key := [2]string{e.Kind, e.Subject}; e.Kind == compliance.EventAudience || e.Facts["missing"] == "0" {
		delete(l.stands, key)
	} else {
		l.stands[key] = r
	}
}

// end notes that the archiver stops, and has all of it signed.
func (r *archiver) end(ctx context.Context) {
	if r.log != nil {
		if err := noteAct(context.WithoutCancel(ctx), r.c, r.o, act{kind: compliance.ActStop, words: fmt.Sprintf("stopped the archiver after record %d", r.j.Head().N)}); err != nil {
			_, _ = fmt.Fprintf(r.a.Err, "outrider: the stop is not in the audit log: %s\n", cli.Clean(err.Error()))
		}
		defer r.log.network.Close() // everything in them is on disk
		defer r.log.reads.Close()
	}
	r.seal(ctx, true)
}

// batch writes reads that wait and what has changed in the network, and tells of how many entries.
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
		if err := l.compare(got); err != nil {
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

// finish records how the network stands after the last message was written. Only then does the
// node report the proofs that depend on it. It reports whether the node has opened more messages meanwhile.
func (r *archiver) finish(ctx context.Context) (more bool, err error) {
	if r.log == nil {
		return false, nil
	}
	r.log.compared = time.Time{}
	if _, err := r.log.batch(ctx, r.c); err != nil {
		return false, err
	}
	n, err := r.messages(ctx)
	return n > 0, err
}

// compare writes what stands otherwise than the book says.
func (l *archiveLog) compare(got wire.Logbook) error {
	all, err := parseRecords(got.Network)
	if err != nil {
		return err
	}
	var news []*compliance.Record
	told := map[[2]string]bool{}
	for _, r := range all {
		key := [2]string{r.Event().Kind, r.Event().Subject}
		if told[key] = true; l.stands[key] == nil || !reflect.DeepEqual(l.stands[key].Event(), r.Event()) {
			news = append(news, r)
		}
	}
	for key, r := range l.stands {
		if epoch, _, _ := strings.Cut(key[1], "/"); key[0] == compliance.EventGap && !told[key] && slices.Contains(got.Epochs, epoch) {
			news = append(news, closed(r))
		}
	}
	if len(news) == 0 {
		return nil
	}
	if err := l.network.Append(news...); err != nil {
		return archiveError(err)
	}
	for _, r := range news {
		l.note(r)
	}
	return nil
}

// closed tells that what a gap lacked has come.
func closed(gap *compliance.Record) *compliance.Record {
	r := compliance.NewEvent(time.Now(), "all numbers have come", compliance.Event{Kind: compliance.EventGap, Subject: gap.Event().Subject, Facts: map[string]string{"missing": "0"}}, gap.MessageID)
	r.VGroupID, r.Sender, r.Receiver = gap.VGroupID, gap.Sender, gap.Receiver
	return r
}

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

// tidy does what can wait until nothing else does. What fails keeps nothing from the archive.
func (r *archiver) tidy(ctx context.Context) {
	if r.log == nil {
		return
	}
	if r.keepDays > 0 && time.Since(r.pruned) >= 24*time.Hour && r.j.Head().N > 0 {
		r.pruned, r.indexed = time.Now(), 0
		p := archivePrune{Options: r.o, before: time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, -r.keepDays), byClock: true}
		if _, err := p.prune(ctx, r.c, r.j, r.log.reads); err != nil {
			_, _ = fmt.Fprintf(r.a.Err, "outrider: pruning is postponed until tomorrow: %s\n", cli.Clean(err.Error()))
		}
	}
	if n := r.j.Head().N + r.log.reads.Head().N; n != r.indexed {
		r.indexed = n
		_ = errors.Join(r.o.Index(), r.o.Book(compliance.Reads).Index()) // a search is slow without, and says so
	}
}
