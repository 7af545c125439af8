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
	"outrider/mesh/wake"
	"outrider/offline/coresync/way"
)

var (
	// errLost means that no answer will come although the connection is alive. It is retried.
	errLost = errors.New("coresync: no answer came")
	// errCut means that the connection has ended. It is retried.
	errCut = errors.New("coresync: the connection was cut")
	// errUnsent means that the connection ended before the message was sent.
	errUnsent = fmt.Errorf("%w before", errCut)
	// errServiceStorage means that the mailbox service has answered with a failure. It is retried.
	errServiceStorage = retryableError{fmt.Errorf("%w: it cannot use the servers' storage; see its log", ErrService)}
	// errNotPermitted means that the server's accounts forbid a publish.
	errNotPermitted = fmt.Errorf("%w: not permitted", ErrRefused)
	// errOldService means that the mailbox service is of the first release and does not know
	// the request.
	errOldService = fmt.Errorf("%w: the core service is older than this program", ErrRefused)
)

// retryableError wraps an error so that it also matches errLost.
type retryableError struct{ error }

func (r retryableError) Unwrap() []error { return []error{r.error, errLost} }

// A session is one NATS connection from a node to the core. It publishes messages, sends
// requests to the mailbox service, and detects lost answers. It never reconnects.
type session struct {
	nc            *nats.Conn
	monitor       *connMonitor
	ways          []way.Way // the routes (direct or proxied) in force when it was opened
	node          string    // this node's public nkey
	core          [16]byte  // the core's id
	helloAt       time.Time // local time of the answer to askHello
	helloCoreTime int64     // the core's time in that answer, in Unix ns

	ctx        context.Context // ends with the connection
	cancel     context.CancelCauseFunc
	acked      atomic.Uint64 // publishes answered
	oldService atomic.Bool   // the mailbox service does not know the questions beyond askBox
	feeds      atomic.Bool   // the mailbox service speaks protocol version 2, which has feeds (subscriptions to mailboxes)
	urgent     atomic.Bool   // it speaks version 3
	access     atomic.Bool   // it speaks version 4
	rationed   atomic.Bool   // the server has refused mail, which therefore goes through the mailbox service

	failure    atomic.Pointer[serviceFailure] // nil while the mailbox service works
	diskFailed atomic.Pointer[time.Time]      // since when answers say that the core cannot store mail; nil while it can
	condition  *wake.Signal                   // notified when failure or diskFailed changes; may be nil
	batches    batcher                        // collects uploads into batches

	mu          sync.Mutex
	published   chan struct{}              // closed by the next publish; nil unless watchPublishes waits for one
	quickest    time.Duration              // shortest response time of the mailbox service
	seq         uint64                     // number of the latest publish
	inFlight    map[uint64]*pendingPublish // unanswered publishes, by number
	maxAnswered uint64                     // highest number that was answered
	lastAnswer  time.Time                  // when the last answer came
	timeouts    int                        // consecutive timeouts without any answer; each doubles the next
	sampleStart time.Time                  // first answer of the current throughput sample; zero if none yet
	sampleBytes int                        // bytes answered since sampleStart
	bestRate    int64                      // best throughput seen, in bytes per second
}

// A pendingPublish is a sent message that awaits its answer.
type pendingPublish struct {
	subject   string
	size      int
	sent      time.Time
	overtaken time.Time // when a later publish was first seen to be answered
	fail      context.CancelCauseFunc
}

// coreTime estimates the current time on the core's clock.
func (s *session) coreTime() time.Time {
	return time.Unix(0, s.helloCoreTime).Add(time.Since(s.helloAt))
}

// onAsyncError is the NATS client's error handler. It fails the publishes that the server
// forbids. A permission violation is reported only here: the publish itself just gets no
// answer.
func (s *session) onAsyncError(err error) {
	if !errors.Is(err, nats.ErrPermissionViolation) {
		return
	}
	text := err.Error()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.inFlight {
		if strings.Contains(text, `"`+p.subject+`"`) {
			p.fail(fmt.Errorf("%w: %s", errNotPermitted, p.subject))
		}
	}
}

// publish sends one message to a stream and waits until it is stored. The first result reports
// that the servers rejected the message as a duplicate.
func (s *session) publish(ctx context.Context, stream, subject string, data []byte) (present bool, err error) {
	return s.publishWith(ctx, nats.Header{"Nats-Expected-Stream": {stream}}, subject, data)
}

func (s *session) publishWith(ctx context.Context, h nats.Header, subject string, data []byte) (present bool, err error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	stop := context.AfterFunc(s.ctx, func() { fail(errCut) })
	defer stop()
	num := s.track(subject, len(data), fail)
	msg := &nats.Msg{Subject: subject, Data: data, Header: h}
	reply, err := s.nc.RequestMsgWithContext(ctx, msg)
	s.untrack(num, err == nil)
	if err != nil {
		if cause := context.Cause(ctx); cause != nil {
			return false, cause
		}
		return false, s.classifySendError(err)
	}
	return readPubAck(reply.Data)
}

// classifySendError converts an error of the NATS client. Every result except a refusal can be
// retried. The client reports a disconnect only after it has failed the requests in flight. So
// the session is ended here; otherwise all waiting messages would be sent on the dead
// connection.
func (s *session) classifySendError(err error) error {
	switch {
	case errors.Is(err, nats.ErrMaxPayload), errors.Is(err, nats.ErrPermissionViolation):
		return translateError(err)
	case errors.Is(err, nats.ErrNoResponders): // while the servers choose a leader
		return errLost
	}
	s.cancel(errCut)
	return errCut
}

// readPubAck decodes JetStream's answer to a publish. All violations of a stream's limits share
// one error code, so the description decides. TestCoreInTrouble checks the texts against real
// servers.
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

// track registers a publish in flight and returns its number. Calling fail aborts the publish.
func (s *session) track(subject string, size int, fail context.CancelCauseFunc) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seq++
	s.inFlight[s.seq] = &pendingPublish{subject: subject, size: size, sent: time.Now(), fail: fail}
	if s.published != nil {
		close(s.published)
		s.published = nil
	}
	return s.seq
}

// untrack removes a publish, and updates the timeout and throughput state if it was answered.
func (s *session) untrack(num uint64, answered bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.inFlight[num]
	delete(s.inFlight, num)
	if answered {
		s.maxAnswered = max(s.maxAnswered, num)
		s.lastAnswer = time.Now()
		s.timeouts = 0
		s.sampleBytes += p.size
		if s.sampleStart.IsZero() {
			s.sampleStart, s.sampleBytes = s.lastAnswer, 0
		}
		s.acked.Add(1)
	}
}

// watchPublishes fails publishes whose answer will never come although the connection is alive.
// That happens when a server dies with messages that it had not passed on.
func (s *session) watchPublishes() {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-tick.C:
			s.failLost(time.Now())
		}
		s.awaitPublish()
	}
}

// awaitPublish returns when a publish is in flight, or the connection has ended.
func (s *session) awaitPublish() {
	s.mu.Lock()
	if len(s.inFlight) > 0 {
		s.mu.Unlock()
		return
	}
	published := make(chan struct{})
	s.published = published
	s.mu.Unlock()
	select {
	case <-published:
	case <-s.ctx.Done():
	}
}

// failLost fails a publish if a later one was answered more than lostAfter ago. It fails all
// publishes if no answer has come for too long.
func (s *session) failLost(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.monitor.silence() > pingsOut*pingEvery {
		return // nothing arrives at all: either an upload is in progress, or keepAlive will end the connection
	}
	largest, oldest := 0, now
	for num, p := range s.inFlight {
		largest = max(largest, p.size)
		if p.sent.Before(oldest) {
			oldest = p.sent
		}
		if num < s.maxAnswered && p.overtaken.IsZero() {
			p.overtaken = now
		}
		if !p.overtaken.IsZero() && now.Sub(p.overtaken) > lostAfter {
			p.fail(errLost)
		}
	}
	quiet := quietAfter + time.Duration(largest)*time.Second/quietRate
	quiet = min(quiet<<min(s.timeouts, 8), quietMax)
	if len(s.inFlight) == 0 || now.Sub(later(oldest, s.lastAnswer)) < quiet {
		return
	}
	s.timeouts++
	for _, p := range s.inFlight {
		p.fail(errLost)
	}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// ask sends one request to the mailbox service and waits for the answer. It returns ErrNoFeed
// or errOldService if the service is too old for the request.
func (s *session) ask(ctx context.Context, q question) (a answer, err error) {
	if q.needsFeeds() && !s.feeds.Load() {
		return a, ErrNoFeed
	}
	if q.Ask > askBox && s.oldService.Load() {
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
		ctx, end = s.uploadContext(ctx, len(raw))
	} else {
		ctx, end = s.answerContext(ctx, q.wait())
	}
	defer end()
	began := time.Now()
	reply, err := s.nc.RequestWithContext(ctx, serviceSubject(s.node), raw)
	switch {
	case errors.Is(err, nats.ErrNoResponders):
		return a, s.serviceFailed(fmt.Errorf("%w: it is not running; start outrider core desk there", ErrService))
	case s.ctx.Err() != nil, err != nil && s.nc.IsClosed():
		s.cancel(errCut) // for the reason given at classifySendError
		return a, errCut
	case err != nil:
		return a, fmt.Errorf("coresync: the core service does not answer: %w", errLost)
	}
	s.answeredAfter(time.Since(began))
	s.noteDisk(reply.Header.Get(headerDiskFails) != "")
	if q.Ask == askPresent || q.Ask == askList || q.Ask == askHave {
		s.monitor.meter.lookups.Add(int64(len(raw) + len(reply.Data) + askOverhead))
	}
	if a, err = parseAnswer(reply.Data); err != nil {
		return a, err
	}
	switch a.Verdict {
	case verdictRevoked:
		if q.Ask == askHello {
			return a, errRevoked
		}
		s.cancel(errCut) // the next hello reports the reason
		return a, errCut
	case verdictBad:
		if q.registers() || q.Ask == askPut { // an instance of an earlier release; another may answer the retry
			return a, errLost
		}
		if q.needsFeeds() { // instances of two releases run side by side
			s.feeds.Store(false)
			return a, ErrNoFeed
		}
		if q.Ask > askBox {
			s.oldService.Store(true)
			return a, errOldService
		}
		return a, fmt.Errorf("%w: the core service does not support request %d", ErrRefused, q.Ask)
	case verdictFailed:
		if q.registers() { // says nothing about the mail
			return a, errLost
		}
		return a, s.serviceFailed(errServiceStorage)
	}
	ended := s.failure.Swap(nil)
	if ended != nil {
		s.condition.Notify()
	}
	return a, nil
}

// noteDisk records for the status what an answer says about the core's disks.
func (s *session) noteDisk(fails bool) {
	var changed bool
	if fails {
		changed = s.diskFailed.CompareAndSwap(nil, new(time.Now()))
	} else {
		changed = s.diskFailed.Swap(nil) != nil
	}
	if changed {
		s.condition.Notify()
	}
}

// A serviceFailure is a series of requests that the mailbox service has failed.
type serviceFailure struct {
	err         error // of the latest request
	first, last time.Time
}

// serviceFailed notes a failure for the status, and returns it.
func (s *session) serviceFailed(err error) error {
	f := serviceFailure{err, time.Now(), time.Now()}
	if before := s.failure.Load(); before != nil {
		f.first = before.first
	}
	s.failure.Store(&f)
	s.condition.Notify()
	return err
}

// uploadContext returns the context for a request that contains an upload, and the function
// that ends it. The request is tracked like a publish, so it gets the same timeouts and extends
// the keepalive. Otherwise a slow link would disconnect before every such request completes.
func (s *session) uploadContext(ctx context.Context, size int) (context.Context, func()) {
	ctx, fail := context.WithCancelCause(ctx)
	num := s.track(serviceSubject(s.node), size, fail)
	return ctx, func() {
		s.untrack(num, ctx.Err() == nil)
		fail(nil)
	}
}

// hello fetches the core's id, time and protocol version.
func (s *session) hello() error {
	a, err := s.ask(s.ctx, question{Ask: askHello})
	if errors.Is(err, errLost) && !errors.Is(err, ErrService) && s.nc.FlushTimeout(dialTimeout) == nil {
		return fmt.Errorf("%w: it does not answer", ErrService) // the server answers, so only the service is silent
	}
	if err != nil {
		return err
	}
	if len(a.Core) != len(s.core) {
		return fmt.Errorf("coresync: the core service does not say which core this is: %w", ErrMalformed)
	}
	s.core = [16]byte(a.Core)
	s.helloAt = time.Now()
	s.helloCoreTime = a.Now
	s.feeds.Store(len(a.Data) > 0 && a.Data[0] >= feedVersion)
	s.urgent.Store(len(a.Data) > 0 && a.Data[0] >= urgentVersion)
	s.access.Store(len(a.Data) > 0 && a.Data[0] >= accessVersion)
	return nil
}

// hasChunk reports whether bit i of a bitmap is set, counting from the lowest bit.
func hasChunk(bits []byte, i int) bool { return i/8 < len(bits) && bits[i/8]>>(i%8)&1 == 1 }

func setChunk(bits []byte, i int) []byte {
	if missing := i/8 + 1 - len(bits); missing > 0 {
		bits = append(bits, make([]byte, missing)...)
	}
	bits[i/8] |= 1 << (i % 8)
	return bits
}

// chunksOf returns the indexes of the set bits below total.
func chunksOf(bits []byte, total int) (list []int) {
	for i := range min(total, 8*len(bits)) {
		if hasChunk(bits, i) {
			list = append(list, i)
		}
	}
	return list
}
