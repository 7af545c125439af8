// Package live implements live position sharing. It takes positions from the node's receiver or a
// user's device, and sends them when due, while the user's keys are unlocked. Start with [New] and
// [Shares.Run]. [Routes] is the HTTP API.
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
	"outrider/node/internal/base/sleep"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/position"
)

// liveTick is the longest time between two checks of the live shares, the users' standing
// orders to send their position to a conversation. A share that had no position to send is
// retried after this time. A share that is due sooner is sent on time.
const liveTick = chat.MinLiveEvery / 2

// Deps holds what Shares needs from the node.
type Deps struct {
	Settings config.Config
	Chat     Chat
	Now      func() time.Time
	Log      *slog.Logger
	Time     func(time.Time) // called with the receiver's time; may be nil
	// Unlocked delivers a value after a user's keys were unlocked. If it is nil, Chat is polled.
	Unlocked <-chan struct{}
}

// Chat gives access to the users whose keys are unlocked.
type Chat interface {
	Hosted() []chat.Hosted
	Session(identity.UserID) (*users.Session, bool)
}

// Shares reads the node's own position and sends the users' live shares.
type Shares struct {
	d        Deps
	receiver *receiver
	wake     chan struct{} // capacity 1; signals a new share or position
	followed chan struct{} // capacity 1; signals a new entry in emergencies

	emergencies sync.Map // by user: the ID of that user's emergency alert, whose position is kept up to date

	mu     sync.Mutex
	sent   map[chat.MessageID]time.Time     // when each share's last position was sent, monotonic
	device map[identity.UserID]position.Fix // the last position from each user's own devices
}

// deviceFreshFor is how long a device's position counts as the user's. Browsers wake a background page
// once a minute.
const deviceFreshFor = 2 * time.Minute

var _ Position = (*Shares)(nil)

// New returns a node's Shares. Nothing is opened before Run.
func New(d Deps) *Shares {
	gpsd, device := d.Settings.PositionSource()
	return &Shares{
		d: d, receiver: newReceiver(position.Options{GPSD: gpsd, Device: device, Log: d.Log}, d.Time), followed: make(chan struct{}, 1),
		wake: make(chan struct{}, 1), sent: make(map[chat.MessageID]time.Time), device: make(map[identity.UserID]position.Fix),
	}
}

// Run reads the receiver and sends the live shares' positions until ctx ends.
func (w *Shares) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return w.receiver.Run(ctx) })
	g.Go(func() error { return w.send(ctx) })
	return g.Wait()
}

// send runs a timer only while an unlocked user has a share or an emergency.
func (w *Shares) send(ctx context.Context) error {
	due := time.After(liveTick)
	resume := func() {
		if due == nil {
			due = time.After(sleep.Aligned(liveTick))
		}
	}
	wasBusy := false // one more round deletes a share that ended while it was being listed
	for {
		select {
		case <-w.d.Unlocked:
			resume()
			continue
		case <-w.followed:
			resume()
			continue
		case <-due:
		case <-w.wake:
		case <-ctx.Done():
			return nil
		}
		next, busy := w.share(ctx)
		if next == liveTick { // no share is due sooner
			next = sleep.Aligned(next)
		}
		due = nil
		if busy || wasBusy || w.d.Unlocked == nil {
			due = time.After(next)
		}
		wasBusy = busy
	}
}

// share sends a position for each share that is due, and returns the time until the next one is.
// Users whose keys are locked are skipped until their next login. busy is false if nothing is left to do.
func (w *Shares) share(ctx context.Context) (next time.Duration, busy bool) {
	next = liveTick
	seen := make(map[chat.MessageID]bool)
	for _, h := range w.d.Chat.Hosted() {
		s, ok := w.d.Chat.Session(h.User)
		if !ok {
			continue
		}
		w.moveEmergency(ctx, s, h.User)
		list, err := s.LiveShares(ctx)
		_, raised := w.emergencies.Load(h.User)
		busy = busy || raised || err != nil || len(list) > 0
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
	return next, busy
}

// shareOne sends a share's position if one is due and available, and returns the time until the
// next check. A position that cannot be sent now is skipped, since the next one replaces it. A
// share that was stopped meanwhile sends nothing.
func (w *Shares) shareOne(ctx context.Context, s *users.Session, l chat.LiveShare) time.Duration {
	w.mu.Lock()
	last, again := w.sent[l.ID]
	w.mu.Unlock()
	if again && l.Source == chat.LiveEntered {
		return liveTick // a typed position never changes, so it is sent once
	}
	l.Every = max(l.Every, s.ShareInterval(l.In))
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

// place returns the user's current position from the share's source. ok is false if there is no
// fresh one.
func (w *Shares) place(user identity.UserID, l chat.LiveShare) (loc chat.Location, ok bool) {
	holds := 2*l.Every + position.FreshFor // allows for one late or lost position
	switch l.Source {
	case chat.LiveEntered:
		loc, ok = *l.Place, true
		holds = l.Until.Sub(loc.Fix.At)
	case chat.LiveDevice:
		w.mu.Lock()
		f, known := w.device[user]
		w.mu.Unlock()
		age := time.Since(f.At)
		loc, ok = w.locationOf(f, age), known && age <= deviceFreshFor
		loc.Fix.Source = chat.SourcePhone
	default:
		loc, ok = w.here()
	}
	if !ok {
		return loc, false
	}
	loc.Live = true
	loc.Fix.Holds = holds
	loc.Fix.Until = l.Until
	return loc, true
}

// here returns the receiver's fix as a location. ok is false if there is no fresh fix.
func (w *Shares) here() (l chat.Location, ok bool) {
	f, age, ok := w.receiver.Latest()
	if !ok || age > position.FreshFor {
		return l, false
	}
	return w.locationOf(f, age), true
}

// locationOf converts a fix of the given age to a location.
func (w *Shares) locationOf(f position.Fix, age time.Duration) chat.Location {
	l := chat.Location{Lat: f.Lat, Lon: f.Lon, Fix: &chat.Fix{
		At: w.d.Now().Add(-age), AltitudeM: f.AltitudeM, CourseDeg: f.CourseDeg, SpeedMS: f.SpeedMS, Source: chat.SourceGPS,
	}}
	if f.AccuracyM > 0 {
		l.AccuracyM = uint32(min(math.Ceil(f.AccuracyM), math.MaxUint32/100))
	}
	return l
}

// Own returns the receiver's state and latest fix.
func (w *Shares) Own() OwnPosition {
	out := OwnPosition{State: w.receiver.State()}
	if f, age, ok := w.receiver.Latest(); ok {
		out.Fix = &f
		out.Age = age
		out.At = w.d.Now().Add(-age)
	}
	return out
}

// Here returns the node's position as it would be sent now, or false without a fresh fix.
func (w *Shares) Here() (chat.Location, bool) { return w.here() }

func (w *Shares) session(user identity.UserID) (*users.Session, error) {
	s, ok := w.d.Chat.Session(user)
	if !ok {
		return nil, chat.ErrLocked
	}
	return s, nil
}

// ShareLive starts a live share, and sends its first position at once.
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
	w.wakeLoop()
	return l, nil
}

// wakeLoop makes Run check the shares without waiting for the next tick.
func (w *Shares) wakeLoop() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// Moved records the position of one of the user's devices, unless a newer one is known.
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
	w.wakeLoop()
	return nil
}

// LiveShares lists the user's live shares.
func (w *Shares) LiveShares(ctx context.Context, user identity.UserID) ([]chat.LiveShare, error) {
	s, err := w.session(user)
	if err != nil {
		return nil, err
	}
	return s.LiveShares(ctx)
}

// StopLive ends the user's share with the given conversation, or all of the user's shares if
// the conversation is zero. It returns the number of shares ended.
func (w *Shares) StopLive(ctx context.Context, user identity.UserID, to identity.Conversation) (int, error) {
	s, err := w.session(user)
	if err != nil {
		return 0, err
	}
	return s.StopLive(ctx, to)
}
