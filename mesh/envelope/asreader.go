package envelope

// ReaderEpochs returns the epochs in which this device is a compliance reader.
func (k *Keyring) ReaderEpochs() (ids []EpochID) {
	k.lock()
	defer k.mu.Unlock()
	for id, e := range k.epochs.byID {
		if e.roster[e.slot].Flags&MemberCompliance != 0 {
			ids = append(ids, id)
		}
	}
	return ids
}

// Holes counts the indexes of mail that are not in the ranges and lie before one that is. Live
// positions do not count: each takes the place of the one before.
func (c ChainRanges) Holes() (n int) {
	next := uint32(0)
	for _, r := range c.Ranges {
		if r.From&liveBit == 0 {
			n, next = n+int(r.From-next), r.To+1
		}
	}
	return n
}
