// Package live implements live position sharing. It takes positions from the node's
// receiver or a user's device, and sends them when due, while the user's keys are
// unlocked.
package live

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/config"
	"outrider/node/internal/apierr"
	"outrider/node/position"
)

// liveTick is how often live shares are looked at, at least: what was not there
// to be sent may be there by then. What is due sooner is sent when it is due.
const liveTick = chat.MinLiveEvery / 2

// Deps are what Shares need of their node.
type Deps struct {
	Settings config.Config
	Chat     Chat
	Now      func() time.Time
	Log      *slog.Logger
	Time     func(time.Time) // is told the receiver's time; may be nil
}

// Chat has the users whose keys are open.
type Chat interface {
	Hosted() []chat.Hosted
	Session(identity.UserID) (*users.Session, bool)
}

// Shares are the node's own position, and the live shares that take from it.
type Shares struct {
	d        Deps
	receiver *position.Source
	wake     chan struct{} // 1 deep: a share was made

	emergencies sync.Map // by user: the id of the one that follows them

	mu     sync.Mutex
	sent   map[chat.MessageID]time.Time     // when the last position of a share went, monotonic
	device map[identity.UserID]position.Fix // what users' own devices told last
}

// deviceFresh is how long a position of a user's device is where the user is.
// Browsers wake a page in the background once a minute.
const deviceFresh = 2 * time.Minute

var _ Position = (*Shares)(nil)

// New makes the Shares of a node. Nothing is opened before Run.
func New(d Deps) *Shares {
	gpsd, device := d.Settings.PositionSource()
	receiver := position.New(position.Options{GPSD: gpsd, Device: device, Log: d.Log})
	receiver.OnTime(d.Time)
	return &Shares{
		d: d, receiver: receiver,
		wake: make(chan struct{}, 1), sent: make(map[chat.MessageID]time.Time), device: make(map[identity.UserID]position.Fix),
	}
}

// Run reads the receiver and sends what live shares ask for until ctx ends.
func (w *Shares) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return w.receiver.Run(ctx) })
	g.Go(func() error { return w.send(ctx) })
	return g.Wait()
}

func (w *Shares) send(ctx context.Context) error {
	due := time.NewTimer(liveTick)
	defer due.Stop()
	for {
		select {
		case <-due.C:
		case <-w.wake:
		case <-ctx.Done():
			return nil
		}
		due.Reset(w.share(ctx))
	}
}

// share sends the position for each share that is due, and says when the next
// one will be. Users whose keys are locked wait for their next login.
func (w *Shares) share(ctx context.Context) (next time.Duration) {
	next = liveTick
	seen := make(map[chat.MessageID]bool)
	for _, h := range w.d.Chat.Hosted() {
		s, ok := w.d.Chat.Session(h.User)
		if !ok {
			continue
		}
		w.moveEmergency(ctx, s, h.User)
		list, err := s.LiveShares(ctx)
		if err != nil {
			continue // locked meanwhile
		}
		for _, l := range list {
			seen[l.ID] = true
			next = min(next, w.shareOne(ctx, s, l))
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for id := range w.sent {
		if !seen[id] {
			delete(w.sent, id)
		}
	}
	return next
}

// shareOne sends one position if one is due and there is one, and says when to
// look again. A position that cannot be sent now is left out; the next one is
// as good. A share that was stopped since it was read sends nothing.
func (w *Shares) shareOne(ctx context.Context, s *users.Session, l chat.LiveShare) time.Duration {
	w.mu.Lock()
	last, again := w.sent[l.ID]
	w.mu.Unlock()
	if again && l.Source == chat.LiveEntered {
		return liveTick // what was typed stays as it is: once is enough
	}
	l.Every = max(l.Every, s.PositionInterval())
	if left := l.Every - time.Since(last); again && left > 0 {
		return left
	}
	loc, ok := w.place(s.Self().ID, l)
	if !ok {
		return liveTick
	}
	_, err := s.SendLive(ctx, l, loc)
	if err != nil {
		pauses := errors.Is(err, chat.ErrPolicy) || errors.Is(err, chat.ErrRole) || errors.Is(err, chat.ErrRoomState)
		if !errors.Is(err, chat.ErrNotFound) && !errors.Is(err, chat.ErrLocked) && !pauses {
			w.d.Log.Warn("node: a live position is left out", "err", err)
		}
		return liveTick
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sent[l.ID] = time.Now()
	return l.Every
}

// place is where a share says its user is now; ok is false when nobody knows.
func (w *Shares) place(user identity.UserID, l chat.LiveShare) (loc chat.Location, ok bool) {
	holds := 2*l.Every + position.FreshFor // one may be late or lost on the way
	switch l.Source {
	case chat.LiveEntered:
		loc, ok = *l.Place, true
		holds = l.Until.Sub(loc.Fix.At)
	case chat.LiveDevice:
		w.mu.Lock()
		f, known := w.device[user]
		w.mu.Unlock()
		age := time.Since(f.At)
		loc, ok = w.locationOf(f, age), known && age <= deviceFresh
	default:
		loc, ok = w.here()
	}
	if !ok {
		return loc, false
	}
	loc.Live, loc.Fix.Holds, loc.Fix.Until = true, holds, l.Until
	return loc, true
}

// here is the receiver's fix as a position to be sent; ok is false when there
// is no fresh one.
func (w *Shares) here() (l chat.Location, ok bool) {
	f, age, ok := w.receiver.Latest()
	if !ok || age > position.FreshFor {
		return l, false
	}
	return w.locationOf(f, age), true
}

// locationOf is a fix as a position to be sent.
func (w *Shares) locationOf(f position.Fix, age time.Duration) chat.Location {
	l := chat.Location{Lat: f.Lat, Lon: f.Lon, Fix: &chat.Fix{
		At: w.d.Now().Add(-age), AltitudeM: f.AltitudeM, CourseDeg: f.CourseDeg, SpeedMS: f.SpeedMS, Source: chat.SourceGPS,
	}}
	if f.AccuracyM > 0 {
		l.AccuracyM = uint32(min(math.Ceil(f.AccuracyM), math.MaxUint32/100))
	}
	return l
}

// Own tells the API where the node is.
func (w *Shares) Own() OwnPosition {
	out := OwnPosition{State: w.receiver.State()}
	if f, age, ok := w.receiver.Latest(); ok {
		out.Fix, out.Age, out.At = &f, age, w.d.Now().Add(-age)
	}
	return out
}

// Here is part of Position.
func (w *Shares) Here() (chat.Location, bool) { return w.here() }

func (w *Shares) session(user identity.UserID) (*users.Session, error) {
	s, ok := w.d.Chat.Session(user)
	if !ok {
		return nil, chat.ErrLocked
	}
	return s, nil
}

// ShareLive is part of Position.
func (w *Shares) ShareLive(ctx context.Context, user identity.UserID, d chat.LiveDraft) (chat.LiveShare, error) {
	s, err := w.session(user)
	if err != nil {
		return chat.LiveShare{}, err
	}
	if d.Source == chat.LiveReceiver && w.receiver.State() == position.Off {
		return chat.LiveShare{}, apierr.ErrNoReceiver
	}
	l, err := s.ShareLive(ctx, d)
	if err != nil {
		return l, err
	}
	w.look() // the first position goes now
	return l, nil
}

// look has the shares looked at without waiting for the next tick.
func (w *Shares) look() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// Moved is part of Position.
func (w *Shares) Moved(user identity.UserID, f position.Fix) error {
	if _, err := w.session(user); err != nil {
		return err
	}
	if f.At.IsZero() {
		f.At = time.Now()
	}
	w.mu.Lock()
	if !f.At.Before(w.device[user].At) {
		w.device[user] = f
	}
	w.mu.Unlock()
	w.look()
	return nil
}

// LiveShares is part of Position.
func (w *Shares) LiveShares(ctx context.Context, user identity.UserID) ([]chat.LiveShare, error) {
	s, err := w.session(user)
	if err != nil {
		return nil, err
	}
	return s.LiveShares(ctx)
}

// StopLive is part of Position.
func (w *Shares) StopLive(ctx context.Context, user identity.UserID, to identity.Conversation) (int, error) {
	s, err := w.session(user)
	if err != nil {
		return 0, err
	}
	return s.StopLive(ctx, to)
}
