package coresync

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"outrider/mesh/identity"
	"outrider/offline/coresync/way"
)

// errLost ends a publish of which no answer will come any more, errCut one
// whose connection has ended. Both are tried again.
var (
	errLost = errors.New("coresync: no answer came")
	errCut  = errors.New("coresync: the connection was cut")
	// errUnsent: it was cut before a message went.
	errUnsent = fmt.Errorf("%w before", errCut)
	// errServiceStorage: the mailbox service has answered that it failed. The request is tried again.
	errServiceStorage = retried{fmt.Errorf("%w: it cannot use the servers' storage; see its log", ErrService)}
	// errOldService: a mailbox service of the first version does not know the question.
	errOldService = fmt.Errorf("%w: the core service is older than this program", ErrRefused)
)

// retried is an error that also counts as errLost.
type retried struct{ error }

func (r retried) Unwrap() []error { return []error{r.error, errLost} }

// A session is one connection, from its greeting to its cut.
type session struct {
	nc    *nats.Conn
	pulse *pulse
	ways  []way.Way // in force when it was opened
	node  string
	core  [16]byte
	began time.Time // of our clock, when the core's said...
	now   int64     // ...this, in ns

	ctx    context.Context // ends with the connection
	cancel context.CancelCauseFunc
	acked  atomic.Uint64 // publishes answered
	old    atomic.Bool   // the mailbox service does not know the questions beyond askBox
	feeds  atomic.Bool   // it speaks protocol version 2

	failure atomic.Pointer[serviceFailure] // nil while the mailbox service works
	batches batcher

	mu       sync.Mutex
	quickest time.Duration // of the mailbox service's answers
	seq      uint64
	under    map[uint64]*publish
	top      uint64    // highest number that was answered
	last     time.Time // when the last answer came
	patient  int       // quiet times in a row: each is twice as long
	burst    time.Time // the first answer since keepAlive looked
	moved    int       // bytes that were answered after it
	rate     int64     // the most of them in a second
}

// A publish is one message that waits for its answer.
type publish struct {
	subject   string
	size      int
	sent      time.Time
	overtaken time.Time // when a later one was answered
	fail      context.CancelCauseFunc
}

// coreTime is what the core's clock says now.
func (s *session) coreTime() time.Time { return time.Unix(0, s.now).Add(time.Since(s.began)) }

// heard is the library's error handler. What is not permitted is told there
// and nowhere else: the publish itself just gets no answer.
func (s *session) heard(err error) {
	if !errors.Is(err, nats.ErrPermissionViolation) {
		return
	}
	text := err.Error()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.under {
		if strings.Contains(text, `"`+p.subject+`"`) {
			p.fail(fmt.Errorf("%w: not permitted: %s", ErrRefused, p.subject))
		}
	}
}

// publish sends one message to a stream and waits until it is stored there.
// present says that it was already.
func (s *session) publish(ctx context.Context, stream, subject string, data []byte) (present bool, err error) {
	return s.publishWith(ctx, nats.Header{"Nats-Expected-Stream": {stream}}, subject, data)
}

func (s *session) publishWith(ctx context.Context, h nats.Header, subject string, data []byte) (present bool, err error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	stop := context.AfterFunc(s.ctx, func() { fail(errCut) })
	defer stop()
	num := s.enter(subject, len(data), fail)
	msg := &nats.Msg{Subject: subject, Data: data, Header: h}
	reply, err := s.nc.RequestMsgWithContext(ctx, msg)
	s.leave(num, err == nil)
	if err != nil {
		if cause := context.Cause(ctx); cause != nil {
			return false, cause
		}
		return false, s.sending(err)
	}
	return readPubAck(reply.Data)
}

// sending judges an error of the library's: all but a refusal is worth
// another try. The library tells of a cut only after it has failed what was under
// way, so the session ends here: else all that waits would be sent into the cut.
func (s *session) sending(err error) error {
	switch {
	case errors.Is(err, nats.ErrMaxPayload), errors.Is(err, nats.ErrPermissionViolation):
		return translate(err)
	case errors.Is(err, nats.ErrNoResponders): // while the servers choose a leader
		return errLost
	}
	s.cancel(errCut)
	return errCut
}

// readPubAck reads JetStream's answer to a publish. All that a stream's limits refuse
// has one code there, so the words decide. TestCoreInTrouble holds them against real servers.
func readPubAck(data []byte) (present bool, err error) {
	var ack struct {
		Stream    string `json:"stream"`
		Duplicate bool   `json:"duplicate"`
		Error     *struct {
			Code        int    `json:"code"`
			Description string `json:"description"`
		} `json:"error"`
	}
	if err := json.Unmarshal(data, &ack); err != nil {
		return false, errLost
	}
	switch {
	case ack.Error == nil && ack.Stream != "":
		return ack.Duplicate, nil
	case ack.Error == nil:
		return false, errLost
	case strings.Contains(ack.Error.Description, "maximum messages per subject"):
		return true, nil
	case strings.Contains(ack.Error.Description, "maximum bytes"), strings.Contains(ack.Error.Description, "maximum messages"),
		strings.Contains(ack.Error.Description, "insufficient"), strings.Contains(ack.Error.Description, "resource"):
		return false, fmt.Errorf("%w: %s", ErrFull, ack.Error.Description)
	case ack.Error.Code == 503 || ack.Error.Code >= 500:
		return false, errLost
	}
	return false, fmt.Errorf("%w: %s", ErrRefused, ack.Error.Description)
}

func (s *session) enter(subject string, size int, fail context.CancelCauseFunc) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seq++
	s.under[s.seq] = &publish{subject: subject, size: size, sent: time.Now(), fail: fail}
	return s.seq
}

func (s *session) leave(num uint64, answered bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.under[num]
	delete(s.under, num)
	if answered {
		s.top, s.last, s.patient = max(s.top, num), time.Now(), 0
		if s.moved += p.size; s.burst.IsZero() {
			s.burst, s.moved = s.last, 0
		}
		s.acked.Add(1)
	}
}

// watch gives up publishes whose answer will not come, although the
// connection lives: a server that dies takes with it what it had not passed
// on.
func (s *session) watch() {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-tick.C:
			s.sweep(time.Now())
		}
	}
}

func (s *session) sweep(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pulse.silence() > pingsOut*pingEvery {
		return // nothing comes in at all: all is being sent, or keepAlive ends the connection
	}
	largest, oldest := 0, now
	for num, p := range s.under {
		largest = max(largest, p.size)
		if p.sent.Before(oldest) {
			oldest = p.sent
		}
		if num < s.top && p.overtaken.IsZero() {
			p.overtaken = now
		}
		if !p.overtaken.IsZero() && now.Sub(p.overtaken) > lostAfter {
			p.fail(errLost)
		}
	}
	quiet := quietAfter + time.Duration(largest)*time.Second/quietRate
	quiet = min(quiet<<min(s.patient, 8), quietMax)
	if len(s.under) == 0 || now.Sub(later(oldest, s.last)) < quiet {
		return
	}
	s.patient++
	for _, p := range s.under {
		p.fail(errLost)
	}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// ask asks the mailbox service.
func (s *session) ask(ctx context.Context, q question) (a answer, err error) {
	if q.needsFeeds() && !s.feeds.Load() {
		return a, ErrNoFeed
	}
	if q.Ask > askBox && s.old.Load() {
		return a, errOldService
	}
	raw, err := identity.Marshal(q)
	if err != nil {
		return a, fmt.Errorf("coresync: ask: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(s.ctx, cancel)
	defer stop()
	var end func()
	if len(q.Data) > 0 {
		ctx, end = s.carrying(ctx, len(raw))
	} else {
		ctx, end = s.expecting(ctx, q.wait())
	}
	defer end()
	began := time.Now()
	reply, err := s.nc.RequestWithContext(ctx, serviceSubject(s.node), raw)
	switch {
	case errors.Is(err, nats.ErrNoResponders):
		return a, s.serviceFailed(fmt.Errorf("%w: it is not running; start outrider core desk there", ErrService))
	case s.ctx.Err() != nil, err != nil && s.nc.IsClosed():
		s.cancel(errCut) // as in sending
		return a, errCut
	case err != nil:
		return a, fmt.Errorf("coresync: the core service does not answer: %w", errLost)
	}
	s.answeredAfter(time.Since(began))
	if q.Ask == askPresent || q.Ask == askList || q.Ask == askHave {
		s.pulse.meter.lookups.Add(int64(len(raw) + len(reply.Data) + askOverhead))
	}
	if a, err = parseAnswer(reply.Data); err != nil {
		return a, err
	}
	switch a.Verdict {
	case verdictBad:
		if q.needsFeeds() { // instances of two releases run side by side
			s.feeds.Store(false)
			return a, ErrNoFeed
		}
		if q.Ask > askBox {
			s.old.Store(true)
			return a, errOldService
		}
		return a, fmt.Errorf("%w: the core service does not support request %d", ErrRefused, q.Ask)
	case verdictFailed:
		return a, s.serviceFailed(errServiceStorage)
	}
	s.failure.Store(nil)
	return a, nil
}

// A serviceFailure is a series of requests that the mailbox service has failed.
type serviceFailure struct {
	err         error // of the last
	first, last time.Time
}

// serviceFailed notes a failure for the status, and returns it.
func (s *session) serviceFailed(err error) error {
	f := serviceFailure{err, time.Now(), time.Now()}
	if before := s.failure.Load(); before != nil {
		f.first = before.first
	}
	s.failure.Store(&f)
	return err
}

// carrying is for a question that has a message in it. It has as long as a message
// has, and counts as one of those that are being sent, or on a thin line the
// connection would end first, each time.
func (s *session) carrying(ctx context.Context, size int) (context.Context, func()) {
	ctx, fail := context.WithCancelCause(ctx)
	num := s.enter(serviceSubject(s.node), size, fail)
	return ctx, func() {
		s.leave(num, ctx.Err() == nil)
		fail(nil)
	}
}

// hello learns which core this is and what its clock says.
func (s *session) hello() error {
	a, err := s.ask(s.ctx, question{Ask: askHello})
	if errors.Is(err, errLost) && !errors.Is(err, ErrService) && s.nc.FlushTimeout(dialTimeout) == nil {
		return fmt.Errorf("%w: it does not answer", ErrService) // but the server does
	}
	if err != nil {
		return err
	}
	if len(a.Core) != len(s.core) {
		return fmt.Errorf("coresync: the core service does not say which core this is: %w", ErrMalformed)
	}
	s.core, s.began, s.now = [16]byte(a.Core), time.Now(), a.Now
	s.feeds.Store(len(a.Data) > 0 && a.Data[0] >= feedVersion)
	return nil
}

// hasChunk reads a bitmap of chunks.
func hasChunk(bits []byte, i int) bool { return i/8 < len(bits) && bits[i/8]>>(i%8)&1 == 1 }

func setChunk(bits []byte, i int) []byte {
	if missing := i/8 + 1 - len(bits); missing > 0 {
		bits = append(bits, make([]byte, missing)...)
	}
	bits[i/8] |= 1 << (i % 8)
	return bits
}

func chunksOf(bits []byte, total int) (list []int) {
	for i := range min(total, 8*len(bits)) {
		if hasChunk(bits, i) {
			list = append(list, i)
		}
	}
	return list
}
