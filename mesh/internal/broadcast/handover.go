package broadcast

// Urgent messages wait for a new network secret. While one is handed over on an IP channel, other
// frames would delay its requests and grants, or make a radio's short queue drop them.

// Handover limits the engine to talk and urgent items until a time, and to one frame in the radio.
func (e *Engine) Handover(until Time) { e.handover = until }

// lastClass returns the least urgent class that may be sent.
func (e *Engine) lastClass(now Time) Class {
	if now < e.handover {
		return Urgent
	}
	return Kept
}

// openPushes returns the targets of the pushes that are not finished, by the items' Order, which a new
// secret does not change. An urgent message counts until its confirmation.
func (e *Engine) openPushes() map[uint64][]Name {
	if e.cfg.Packet != nil {
		return nil
	}
	targets := map[uint64][]Name{}
	for _, f := range e.confirms.open {
		if f.due != never && len(f.waiting) > 0 {
			targets[f.Order] = f.waiting
		}
	}
	for _, j := range e.out.jobs {
		if j.asker == 0 && j.Class < setCount && !j.requeued && (j.sent == 0 || j.Queue == Urgent) {
			targets[j.Order] = j.targets
		}
	}
	return targets
}

// pushAgain continues those pushes under the items' new keys.
func (e *Engine) pushAgain(now Time, items []Item, pushes map[uint64][]Name) {
	for _, it := range items {
		if targets := pushes[it.Order]; len(targets) > 0 && it.Class < setCount {
			e.push(now, it, targets, 0)
		}
	}
}
