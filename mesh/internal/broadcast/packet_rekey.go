package broadcast

import "time"

// While a new network secret is handed over, nodes with and without it cannot read each other's
// frames. On a packet radio only a beacon would show what was missed, a minute or more later.

const (
	maxAlerts = 8
	alertLife = time.Minute
)

// An alert is an urgent message that is sent again if a neighbour gets a new secret soon.
type alert struct {
	key Key
	at  Time
}

func (e *Engine) noteAlert(now Time, it Item) {
	if it.Confirm && it.Queue == Urgent && it.Size <= maxRepeated && !e.barred(it.Class) {
		e.alerts = append(e.alerts[max(0, len(e.alerts)+1-maxAlerts):], alert{it.Key, now})
	}
}

// repeatAlarms follows a Reset. A new secret also changes the keys of all items, so its taker has
// just lost the repetitions that Rekeyed had planned.
func (e *Engine) repeatAlarms(now Time, items []Item) {
	if now > e.rekeyed+alertLife {
		return
	}
	for _, it := range items {
		if it.alarming() && it.Size <= maxRepeated && !e.barred(it.Class) && len(e.out.jobs) < maxAlerts {
			e.out.push(&job{Item: it, targets: []Name{anybody}, since: now, due: now + e.within(e.timing().window), copies: 2})
		}
	}
}

// Uncovered lists the neighbours that this node reaches by no faster path.
func (e *Engine) Uncovered() []Name { return e.near.names(uncovered) }

// Rekeyed says that this node and a neighbour on a packet radio have the same secret again.
// The urgent messages of the last minute are sent again, and the next beacon comes sooner.
func (e *Engine) Rekeyed(now Time, with Name) {
	if n := e.near.get(with); n != nil && n.covered {
		return
	}
	e.active, e.rekeyed = now, now
	e.hasten(now)
	for _, a := range e.alerts {
		it, held := e.item(a.key)
		if !held || now > a.at+alertLife {
			continue
		}
		j := &job{Item: it, targets: []Name{with}, since: now, due: now + e.within(e.timing().window), copies: 1}
		if queued := e.out.find(a.key); queued != nil {
			j.targets = append(j.targets, queued.targets...)
		}
		e.out.push(j)
	}
}
