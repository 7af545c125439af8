package hq

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"outrider/atak/cot"
	"outrider/atak/internal/uplink"
)

// emergencyPoll is the time between two steps while an emergency is active or has just ended.
const emergencyPoll = 5 * time.Second

// An Emergency is an alert or a MEDEVAC that the gateway user has stored. Its times are by the node's clock.
type Emergency struct {
	ID      string // unique at this node
	Episode uint64 // differs once it is raised again or reopened
	Version uint64 // higher after each change, also at other gateways
	Raised  time.Time
	// Expires is how long it stays on the server's maps, and counts as active while it is missing from
	// the list. A policy can hide it.
	Expires time.Time
	Ended   bool

	UID     string     // at the server
	Marker  *cot.Event // the alert, or the CASEVAC; nil for a MEDEVAC without a position
	Text    string     // of a MEDEVAC
	Message string     // the id of that text in the gateway user's history

	Sender, Name string // its sender's uid and name
	Tell         bool   // its sender expects the server to get it, and is told how far it has got
	Withheld     string // why it may not leave; empty if it may
	// Inherited says that it is withheld, but that an earlier release may have sent it. An alert's end follows.
	Inherited bool
}

// An OwnAlert is an active alert that the gateway user has raised in the feed's room.
type OwnAlert struct {
	cot.Event
	Age  time.Duration // of its stored version
	Done bool          // a user who had this version has marked it as done
}

// An EmergencyHost is the unlocked gateway user.
type EmergencyHost interface {
	// Emergencies judges all stored emergencies by the current policies.
	Emergencies(context.Context) ([]Emergency, []OwnAlert, error)
	Message(ctx context.Context, id string) (Message, error)
	SendText(ctx context.Context, member, text, once string) (id string, err error)
	Store() Store
}

// EmergencyConfig connects Emergencies to its feed.
type EmergencyConfig struct {
	// Open returns errors.ErrUnsupported for a user who cannot list emergencies. Other errors are retried.
	Open func(context.Context) (EmergencyHost, error)
	// Changed returns a channel that is closed when a stored emergency may have changed.
	Changed func() <-chan struct{}
	Now     func() time.Time // the node's clock
	// Server identifies the feed in stored data, whatever the server's address.
	Server string
	// Import queues an alert or a cancellation for the room, behind those from the server. It must not block.
	Import func(cot.Event)
	// IsImported reports whether the server has lately sent an alert with this uid, and no cancellation since. It may be nil.
	IsImported func(*cot.Event) bool
}

// Emergencies keeps a TAK server and the network agreed on which emergencies are active. It compares
// the stored state with what it has sent and heard, so a lost event or a restart only causes a delay.
// Every server feed runs one, also without a Gateway. It is safe for concurrent use.
type Emergencies struct {
	config  EmergencyConfig
	imports *alertImports
	conn    atomic.Pointer[uplink.Conn] // nil while the server is unreachable
	echoes  chan cot.Event
	woken   chan struct{}
	leaving chan chan struct{} // Run closes the inner channel when it has left
}

// NewEmergencies returns Emergencies that are not running yet.
func NewEmergencies(c EmergencyConfig) *Emergencies {
	return &Emergencies{
		config: c, imports: newAlertImports(c), echoes: make(chan cot.Event, sendBurst), woken: make(chan struct{}, 1), leaving: make(chan chan struct{}),
	}
}

// Wake asks for a step, such as after a change of policy. It does not block.
func (em *Emergencies) Wake() {
	select {
	case em.woken <- struct{}{}:
	default:
	}
}

// Connected says that the server has accepted the feed's connection.
func (em *Emergencies) Connected(conn *uplink.Conn) {
	em.conn.Store(conn)
	em.Wake()
}

// Disconnected says that the feed's connection has ended. Call it after the last Hear.
func (em *Emergencies) Disconnected() {
	em.conn.Store(nil)
	em.imports.disconnected()
	em.Wake()
}

// Hear takes each event from the feed's connection before it is imported, and returns the event to import.
func (em *Emergencies) Hear(e cot.Event) cot.Event {
	if e.Find(versionElement) != nil && uplink.IsTagged(&e) {
		select {
		case em.echoes <- e:
		default: // it will be repeated
		}
	}
	e, isNews := em.imports.hear(e)
	if isNews {
		em.Wake()
	}
	return e
}

// HearArchived takes a cancellation from the server's archive.
func (em *Emergencies) HearArchived(uid string, cancelled time.Time) {
	em.imports.hearArchived(uid, cancelled)
	em.Wake()
}

// Run serves until ctx ends or Leave is called.
func (em *Emergencies) Run(ctx context.Context) {
	exports, wasBusy := newEmergencyExports(em.config), false
	for ctx.Err() == nil {
		changed := em.config.Changed()
		var poll <-chan time.Time
		busy, err := em.step(ctx, exports)
		switch {
		case busy, err != nil && wasBusy:
			poll = time.After(emergencyPoll)
			wasBusy = true
		case err != nil && !errors.Is(err, errors.ErrUnsupported): // the feed reports it
			poll = time.After(offlinePause)
		default:
			wasBusy = false
		}
		pause := time.After(stepPause)
		for due := false; !due; {
			due = true
			select {
			case e := <-em.echoes:
				due = exports.hear(&e)
			case <-changed:
			case <-em.woken:
			case <-poll:
			case done := <-em.leaving:
				em.leave(ctx, exports)
				close(done)
				return
			case <-ctx.Done():
			}
		}
		em.exportChangesUntil(ctx, pause, changed, exports)
	}
}

// exportChangesUntil waits for the pause between two steps. A new SOS must not wait for that, so
// changes are exported meanwhile. Imports do wait, which gives those in the queue time to be stored.
func (em *Emergencies) exportChangesUntil(ctx context.Context, pause <-chan time.Time, changed <-chan struct{}, exports *emergencyExports) {
	for {
		select {
		case <-pause:
			return
		case <-ctx.Done():
			return
		case <-changed:
		}
		changed = em.config.Changed()
		host, err := em.config.Open(ctx)
		if err != nil {
			continue // the next step reports it
		}
		if all, _, err := host.Emergencies(ctx); err == nil {
			exports.step(ctx, host, em.conn.Load(), all)
		}
	}
}

// step reports whether another step is needed even if nothing happens.
func (em *Emergencies) step(ctx context.Context, exports *emergencyExports) (busy bool, err error) {
	host, err := em.config.Open(ctx)
	if err != nil {
		exports.conn = em.conn.Load()
		exports.warnIfLockedOut()
		return false, err
	}
	all, own, err := host.Emergencies(ctx)
	if err != nil {
		return true, err
	}
	importing := em.imports.step(own)
	exporting := exports.step(ctx, host, em.conn.Load(), all)
	return importing || exporting, nil
}
