package envelope

// ReaderEpochs returns the epochs (key periods of conversations) in which this device is a
// compliance reader: a receive-only member that feeds the archive.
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
