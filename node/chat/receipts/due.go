package receipts

// Due returns the number of devices in the largest conversation in which receipts or a tally
// are due, 0 if none are. urgent is true if they confirm an IMMEDIATE or FLASH message.
func (rc *Receipts) Due() (devices int, urgent bool) {
	now := rc.Cfg.Clock.Elapsed()
	rc.endRides(now)
	if now >= rc.owedAt {
		for e := range rc.owed {
			info, _ := rc.epochs.Ring.Info(e)
			devices = max(devices, 1, len(info.Members))
		}
	}
	for c, due := range rc.tallies.due {
		if now >= due {
			e, _ := rc.epochs.Ring.Newest(rc.epochs.SealedAs(c))
			info, _ := rc.epochs.Ring.Info(e)
			devices = max(devices, 1, len(info.Members))
		}
	}
	return devices, rc.urgent && devices > 0
}

// Spent ends a round of sending. It returns the bundles and their bytes of payload since the last.
func (rc *Receipts) Spent() (bundles, bytes int) {
	c := rc.cost
	rc.cost, rc.urgent = cost{}, false
	return c.bundles, c.bytes
}

type cost struct{ bundles, bytes int }

// sealBytes is about what sealing, signature and padding add to a body.
const sealBytes = 160

func (c *cost) add(body int) { c.bundles, c.bytes = c.bundles+1, c.bytes+sealBytes+body }
