package coresync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"outrider/mesh/identity"
)

const (
	feedTick       = 500 * time.Millisecond // between two looks at the reader's mailboxes
	pollWait       = 15 * time.Second       // for news; also how late a failed mailbox service is noticed
	pollFirst      = 8 << 10                // bytes of an answer on a new connection
	pollLeast      = 2 << 10
	pollSpan       = 2 * time.Second // that an answer should occupy the link: FLASH waits behind it
	pollPatience   = time.Minute     // for an answer on a busy link, doubled after each failure
	checkpointSave = 5 * time.Minute
)

// errFeedGone: the instance of the mailbox service that held the feed has ended.
var errFeedGone = errors.New("coresync: the core service has lost the feed")

// A Reader is the node's end of a Feed. Its methods are called by Run, one at a time.
type Reader interface {
	// Mailboxes are those to read now. Beyond 65,536 the last are left out.
	Mailboxes() Mailboxes
	// Shared reports whether new items may also arrive another way. They are then offered first.
	Shared() bool
	// Wants chooses among offered items.
	Wants([]Name) []bool
	// Take receives an item. One that cannot be kept needs a Retry.
	Take(context.Context, Parcel) error
	// Settled reports whether all that was taken is on disk or has had its Retry.
	Settled() bool
}

// A Feed downloads a node's mailboxes from one core in order of precedence. It outlives
// connections, and continues where the last one ended.
type Feed struct {
	// OnLost is called after Status.LostFeeds has grown. Set it before Run, or leave it nil.
	OnLost func()
	// Changed is signalled, or Wake is called, when the reader's mailboxes may have changed. If it is
	// nil, they are polled. Set it before Run.
	Changed <-chan struct{}

	edge   *Edge
	reader Reader
	core   [16]byte
	file   string
	wake   chan struct{}

	handle     []byte
	lost       bool // an earlier handle has become invalid
	told       map[identity.Tag]interest
	turn, seen uint32 // of the last request, and of the last poll whose answer was taken
	wanted     []byte // of that answer's offers
	reached    []byte // a mark that becomes the checkpoint once the reader has settled
	patience   time.Duration
	looked     time.Time // at the reader's mailboxes
	unsaved    bool      // the checkpoint

	mu    sync.Mutex
	done  checkpoint
	saved time.Time
	retry map[identity.Tag]time.Time
}

// NewFeed makes the feed from a core. It keeps its progress in file, unless that is empty.
func (e *Edge) NewFeed(core [16]byte, file string, r Reader) *Feed {
	raw, _ := os.ReadFile(file) // without it everything is offered again
	return &Feed{edge: e, reader: r, core: core, file: file, wake: make(chan struct{}, 1), patience: pollPatience, done: readCheckpoint(raw, core), retry: map[identity.Tag]time.Time{}}
}

// Wake makes the feed read the mailboxes again. It does not block.
func (f *Feed) Wake() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// Retry has a mailbox offered again after a while. It may be called during Run.
func (f *Feed) Retry(tag identity.Tag, after time.Duration) {
	defer f.Wake()
	f.mu.Lock()
	defer f.mu.Unlock()
	if at, ok := f.retry[tag]; !ok || after < time.Until(at) {
		f.retry[tag] = time.Now().Add(after)
	}
	if _, ok := f.done.boxes[tag]; ok {
		delete(f.done.boxes, tag)
		f.save()
	}
}

// Purges are the mailboxes of the checkpoint of which only purge records were read.
func (f *Feed) Purges() (tags []identity.Tag) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for tag, want := range f.done.boxes {
		if want == followPurges {
			tags = append(tags, tag)
		}
	}
	return tags
}

// save writes the checkpoint. f.mu is held.
func (f *Feed) save() {
	f.saved = time.Now()
	if f.file != "" && replaceFile(f.file, f.done.encode(f.core)) != nil {
		_ = os.Remove(f.file)
	}
}

// Run downloads until ctx or the connection ends. It returns ErrNoFeed for a core of an
// earlier release, which needs Watch, Pull and List.
func (f *Feed) Run(ctx context.Context) error {
	s, err := f.edge.session(ctx)
	if err != nil || s.core != f.core {
		return nil
	}
	defer f.checkpoint(0)
	for {
		err := f.download(ctx, s)
		switch {
		case ctx.Err() != nil || s.ctx.Err() != nil:
			return nil
		case errors.Is(err, errFeedGone):
			f.handle, f.lost = nil, true
		case !errors.Is(err, errLost):
			return err
		}
		pause(ctx, s.ctx, retryWait)
	}
}

// download polls until something fails.
func (f *Feed) download(ctx context.Context, s *session) error {
	if err := f.follow(ctx, s); err != nil {
		return err
	}
	size := pollFirst
	backlog := false
	for again := true; ; again = false {
		q := f.nextPoll(size, again)
		began, queued := time.Now(), f.edge.uploads.busy()
		a, err := f.poll(ctx, s, q)
		if err != nil {
			return err
		}
		// Only an answer that waited neither for news nor behind uploads shows the link's rate.
		if got := len(a.Data) + len(a.Offers); backlog && !queued && got > size/8 {
			busy := max(time.Since(began)-s.roundTrip(), time.Millisecond)
			size = int(min(max(int64(got)*int64(pollSpan)/int64(busy), pollLeast), 2*int64(size), maxPoll))
		}
		backlog = a.Pending > 0
		if err := f.take(ctx, q, a); err != nil {
			return err
		}
	}
}

func (f *Feed) nextPoll(size int, again bool) question {
	f.turn++
	m, wait := f.edge.meter, pollWait
	if m.DailyBytes > 0 {
		wait = maxPollWait
	}
	return question{
		Ask: askPoll, Feed: f.handle, Turn: f.turn, Seen: f.seen, Wanted: f.wanted, Again: again, Shared: f.reader.Shared(),
		Size: uint32(m.fit(size)), Minimum: uint8(m.minimum()), Wait: uint8(wait / time.Second),
	}
}

// poll waits for an answer, and keeps mailboxes and checkpoint up to date meanwhile.
func (f *Feed) poll(ctx context.Context, s *session, q question) (a answer, err error) {
	asking, cancel := context.WithTimeout(ctx, q.wait()+f.patience)
	defer cancel()
	type result struct {
		answer
		err error
	}
	answered := make(chan result, 1)
	go func() {
		a, err := s.ask(asking, q)
		answered <- result{a, err}
	}()
	tick := time.After(min(time.Until(f.looked.Add(feedTick)), f.edge.cfg.aligned(feedTick)))
	soon := func() {
		if tick == nil {
			tick = time.After(min(feedTick-time.Since(f.looked)%feedTick, f.edge.cfg.aligned(feedTick)))
		}
	}
	for {
		select {
		case <-f.Changed:
			soon()
		case <-f.wake:
			soon()
		case r := <-answered:
			if errors.Is(asking.Err(), context.DeadlineExceeded) {
				f.patience = min(2*f.patience, quietMax)
			}
			if r.err == nil && r.Verdict == verdictAbsent {
				return a, errFeedGone
			}
			return r.answer, r.err
		case <-tick:
			tick = nil
			f.checkpoint(checkpointSave)
			if err := f.follow(ctx, s); err != nil {
				return a, err
			}
			if f.needsTick() {
				soon()
			}
		}
	}
}

// needsTick reports whether a checkpoint or a retry waits, or the mailboxes have to be polled.
func (f *Feed) needsTick() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.Changed == nil || f.reached != nil || len(f.retry) > 0
}

// take hands an answer to the reader. Unless it succeeds, the next poll has it repeated.
func (f *Feed) take(ctx context.Context, q question, a answer) error {
	parcels, err := readItems(a.Data)
	offers, namesErr := readShortNames(a.Offers)
	if err != nil || namesErr != nil {
		f.edge.updateStatus(func(st *Status) { st.Malformed++ })
		return errList
	}
	for _, p := range parcels {
		if f.told[p.Tag()] == followNone {
			continue // left meanwhile, or never asked for
		}
		h, _ := p.item().head()
		f.edge.series.note(h)
		f.edge.updateStatus(func(st *Status) { st.Pulled++ })
		if err := f.reader.Take(ctx, p); err != nil {
			return err
		}
	}
	f.seen, f.wanted = q.Turn, nil
	pending := int(min(a.Pending, 1<<30))
	for i, want := range f.reader.Wants(offers) {
		if want {
			f.wanted = setChunk(f.wanted, i)
		} else {
			pending--
		}
	}
	if len(a.Mark) > 0 && f.turn == q.Turn { // else the mark may predate a mailbox
		f.reached = a.Mark
	}
	f.edge.updateStatus(func(st *Status) { st.Pending = max(pending, 0) })
	return nil
}

// checkpoint advances the checkpoint, and saves it if the file is older than age.
func (f *Feed) checkpoint(age time.Duration) {
	settled := f.reached != nil && f.reader.Settled()
	f.mu.Lock()
	defer f.mu.Unlock()
	if settled {
		f.done = checkpoint{readMark(f.reached), maps.Clone(f.told)}
		f.reached = nil
		f.unsaved = true
		for tag := range f.retry {
			delete(f.done.boxes, tag)
		}
	}
	if f.unsaved && time.Since(f.saved) >= age {
		f.unsaved = false
		f.save()
	}
}

func interests(m Mailboxes) map[identity.Tag]interest {
	want := make(map[identity.Tag]interest, len(m.Tags)+len(m.Purges))
	for _, tag := range m.Tags[:min(len(m.Tags), maxFollowed)] {
		want[tag] = followAll
	}
	for _, tag := range m.Purges {
		if want[tag] == followNone && len(want) < maxFollowed {
			want[tag] = followPurges
		}
	}
	for _, tag := range m.Urgent {
		if want[tag] == followNone && len(want) < maxFollowed {
			want[tag] = followUrgent
		}
	}
	return want
}

// follow opens the feed if necessary, and tells the core how the mailboxes have changed.
func (f *Feed) follow(ctx context.Context, s *session) error {
	f.looked = time.Now()
	if f.handle == nil {
		f.told, f.reached = map[identity.Tag]interest{}, nil
	}
	boxes := f.reader.Mailboxes()
	if !s.urgent.Load() {
		boxes.Urgent = nil
	}
	want := interests(boxes)
	left, resumed, fresh, from := f.changes(want)
	if len(fresh) > 0 && len(left)+len(fresh) <= MaxTags { // saves a round trip
		left = append(left, fresh...)
		fresh = nil
	}
	for _, group := range []struct {
		tags []identity.Tag
		from []byte
	}{{left, nil}, {resumed, from.pack()}, {fresh, nil}} {
		for tags := range slices.Chunk(group.tags, MaxTags) {
			if err := f.change(ctx, s, tags, want, group.from); err != nil {
				return err
			}
		}
	}
	if f.handle == nil {
		return f.change(ctx, s, nil, nil, nil)
	}
	return nil
}

// changes sorts the mailboxes that need a request. Those resumed are complete up to from.
func (f *Feed) changes(want map[identity.Tag]interest) (left, resumed, fresh []identity.Tag, from mark) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for tag, at := range f.retry {
		if !time.Now().Before(at) {
			delete(f.retry, tag)
			f.told[tag], f.reached = followUnknown, nil
		}
	}
	for tag := range f.told {
		if want[tag] == followNone {
			left = append(left, tag)
		}
	}
	for tag, w := range want {
		switch done := f.done.boxes[tag]; {
		case f.told[tag] == w:
		case done == w || done == followAll:
			resumed = append(resumed, tag)
		default:
			fresh = append(fresh, tag)
		}
	}
	return left, resumed, fresh, f.done.at
}

func (f *Feed) change(ctx context.Context, s *session, tags []identity.Tag, want map[identity.Tag]interest, from []byte) error {
	var lists [followUrgent + 1][]byte
	for _, tag := range tags {
		lists[want[tag]] = append(lists[want[tag]], tag[:]...)
		f.told[tag] = followUnknown // until the answer has come
	}
	f.turn, f.reached = f.turn+1, nil
	q := question{Ask: askFollow, Feed: f.handle, Turn: f.turn, Mark: from, Tags: lists[followAll], Purges: lists[followPurges], Left: lists[followNone]}
	q.Urgent = lists[followUrgent]
	if f.handle == nil {
		q.Origin = f.edge.origin[:]
	}
	switch a, err := s.ask(ctx, q); {
	case err != nil:
		return err
	case a.Verdict == verdictAbsent:
		return errFeedGone
	case f.handle == nil && len(a.Data) != handleBytes:
		return fmt.Errorf("coresync: the core service names no feed: %w", ErrMalformed)
	case f.handle == nil && string(a.Core) != string(f.core[:]): // the streams were recreated under this connection
		s.cancel(errCut)
		return errCut
	case f.handle == nil:
		f.handle = a.Data
		if f.lost { // counted only now, when the new instance answers
			f.edge.updateStatus(func(st *Status) { st.LostFeeds++ })
			if f.OnLost != nil {
				f.OnLost()
			}
		}
	}
	for _, tag := range tags {
		f.told[tag] = want[tag]
		if want[tag] == followNone {
			delete(f.told, tag)
		}
	}
	return nil
}
