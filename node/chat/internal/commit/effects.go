package commit

import (
	"errors"

	"outrider/node/chat/internal/chat"
)

// maxWithheld is the number of notices that wait for space on the disk. Older ones are dropped.
const maxWithheld = 4096

// effects are the actions outside a session that must wait until its writes are durable.
type effects struct {
	calls   []unlockedCall
	notices []func() // see Announce
}

// An unlockedCall holds the arguments of Unlocked.
type unlockedCall struct {
	do     func() error
	failed func(error)
}

func (e effects) empty() bool { return len(e.calls)+len(e.notices) == 0 }

// Announce calls notify, in order, once the writes so far are durable. The lock may not be held
// then.
func (w *Writer) Announce(notify func()) {
	s := &w.section
	select {
	case <-w.previous:
		if !s.required && !s.checkpoint && len(s.waits) == 0 && s.empty() && w.withheld.empty() {
			notify()
			return
		}
	default:
	}
	s.notices = append(s.notices, notify)
}

// Unlocked is for a call that cannot be staged and waits for the disk itself. It runs do without
// the lock, once the section's writes are durable and before its notices. do must not use the
// session. If it returns an error, failed is called under the lock.
func (w *Writer) Unlocked(do func() error, failed func(error)) {
	if w.store != nil {
		w.section.calls = append(w.section.calls, unlockedCall{do, failed})
	} else if err := do(); err != nil {
		failed(err)
	}
}

// release carries out the effects of a section, given the result of its sync, and returns steps to
// run under the lock. All earlier sections must be complete.
//
// On a full disk the writes stay staged, so their effects wait for the first section that finds
// them durable. After any other failure they never will be.
func (w *Writer) release(e effects, syncErr error) (followUps []func()) {
	if !w.withheld.empty() {
		e = effects{append(w.withheld.calls, e.calls...), append(w.withheld.notices, e.notices...)}
		w.withheld = effects{}
		if syncErr == nil {
			syncErr = w.store.Barrier()()
		}
	}
	if errors.Is(syncErr, chat.ErrFull) {
		w.withheld = effects{e.calls, e.notices[max(0, len(e.notices)-maxWithheld):]}
	}
	if syncErr != nil {
		return nil
	}
	for _, call := range e.calls {
		if err := call.do(); err != nil {
			followUps = append(followUps, func() { call.failed(err) })
		}
	}
	for _, notify := range e.notices {
		notify()
	}
	return followUps
}
