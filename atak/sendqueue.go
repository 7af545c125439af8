package atak

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"outrider/atak/depot"
	"outrider/atak/internal/cursor"
)

const (
	maxQueuedOffers = 4096 // recipients of one user's offers that are not messages yet
	offersPurpose   = "offers"
	offersSuffix    = ".offers"
)

var errTooManyOffers = fmt.Errorf("%w: the node is still preparing your earlier files; send it again later", ErrFull)

// A queuedOffer is a device's request to send an upload to one recipient. It is stored as JSON.
type queuedOffer struct {
	Device, UID, Callsign string // the sending device: its key in the registry, and how it names itself

	To       Person
	Once     string // idempotency key
	Hash     string
	Size     int64  // as the device states it
	Ack, Tag string // of the ackrequest
	WantsAck bool
}

// An offerBatch is the offers that were saved together in one file.
type offerBatch struct {
	path   string
	offers []queuedOffer
}

// A sendQueue holds one user's file offers from the read loop until they are messages. Adding
// waits for no disk. Offers are saved in encrypted batches, and a batch is deleted when all of it is
// sent. After a restart the user's next session repeats it under the same idempotency keys.
type sendQueue struct {
	dir          string
	keys         cursor.Keys
	log          *slog.Logger
	added, saved chan struct{}

	saving sync.Mutex // held while a batch is written; taken before mu

	mu      sync.Mutex
	unsaved []queuedOffer
	batches []offerBatch // oldest first
	count   int          // offers that are unsaved, being saved or in batches
	stopped bool         // saveUntil has returned
}

// openSendQueue returns a queue with the batches that an earlier session has left in dir.
func openSendQueue(dir string, keys cursor.Keys, log *slog.Logger) *sendQueue {
	q := &sendQueue{dir: dir, keys: keys, log: log, added: make(chan struct{}, 1), saved: make(chan struct{}, 1)}
	files, _ := os.ReadDir(dir) // does not exist before the first offer
	for _, f := range files {
		b := offerBatch{path: filepath.Join(dir, f.Name())}
		sealed, err := os.ReadFile(b.path)
		if err != nil {
			log.Warn("atak: file offers cannot be read, and wait for the next connection", "err", err)
			continue
		}
		plain, _ := keys.Unseal(offersPurpose, sealed)
		b.offers = parseOffers(plain)
		if b.offers == nil && strings.HasSuffix(b.path, offersSuffix) { // any other name is of an interrupted write
			log.Warn("atak: file offers are damaged or have an earlier key; their files must be sent again")
		}
		q.batches = append(q.batches, b)
		q.count += len(b.offers)
	}
	return q
}

// parseOffers returns nil for an invalid batch.
func parseOffers(plain []byte) (offers []queuedOffer) {
	if json.Unmarshal(plain, &offers) != nil || len(offers) > maxQueuedOffers {
		return nil
	}
	return offers
}

// add queues all of the offers, or none.
func (q *sendQueue) add(offers []queuedOffer) error {
	q.mu.Lock()
	if q.count+len(offers) > maxQueuedOffers {
		q.mu.Unlock()
		return errTooManyOffers
	}
	q.count += len(offers)
	q.unsaved = append(q.unsaved, offers...)
	stopped := q.stopped
	q.mu.Unlock()
	signal(q.added)
	if stopped {
		q.save()
	}
	return nil
}

func (q *sendQueue) isEmpty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.count == 0
}

// save returns when the offers added so far are durable. If the disk fails, they are sent from memory.
func (q *sendQueue) save() {
	q.saving.Lock()
	defer q.saving.Unlock()
	q.mu.Lock()
	b := offerBatch{offers: q.unsaved}
	q.unsaved = nil
	q.mu.Unlock()
	if len(b.offers) == 0 {
		return
	}
	b.path = filepath.Join(q.dir, fmt.Sprintf("%016x-%.8s%s", time.Now().UnixNano(), newUID(), offersSuffix))
	plain, _ := json.Marshal(b.offers) // strings and numbers only
	if err := errors.Join(os.MkdirAll(q.dir, 0o700), depot.WriteFile(b.path, q.keys.Seal(offersPurpose, plain))); err != nil {
		q.log.Warn("atak: file offers were not saved; a restart before they are sent loses them", "err", err)
	}
	q.mu.Lock()
	q.batches = append(q.batches, b)
	q.mu.Unlock()
	signal(q.saved)
}

// saveUntil saves offers as they are added, until ctx ends. After that, add saves them itself.
func (q *sendQueue) saveUntil(ctx context.Context) {
	for {
		select {
		case <-q.added:
			q.save()
		case <-ctx.Done():
			q.mu.Lock()
			q.stopped = true
			q.mu.Unlock()
			q.save()
			return
		}
	}
}

// run passes the saved offers to send, in order, until ctx ends. If send returns false, it gets the
// same offer again after retryTime.
func (q *sendQueue) run(ctx context.Context, send func(context.Context, queuedOffer) (done bool)) {
	for {
		b, ok := q.oldest(ctx)
		if !ok {
			return
		}
		for _, o := range b.offers {
			for !send(ctx, o) {
				select {
				case <-time.After(retryTime):
				case <-ctx.Done():
					return
				}
			}
		}
		if err := os.Remove(b.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			q.log.Warn("atak: delete file offers that were sent", "err", err)
		}
		q.mu.Lock()
		q.batches = slices.Delete(q.batches, 0, 1)
		q.count -= len(b.offers)
		q.mu.Unlock()
	}
}

// oldest waits for a batch, and returns false when ctx ends.
func (q *sendQueue) oldest(ctx context.Context) (offerBatch, bool) {
	for ctx.Err() == nil {
		q.mu.Lock()
		batches := q.batches
		q.mu.Unlock()
		if len(batches) > 0 {
			return batches[0], true
		}
		select {
		case <-q.saved:
		case <-ctx.Done():
		}
	}
	return offerBatch{}, false
}
