package delivery

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/secret"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Damage to the store can destroy messages that were acknowledged long ago. It is detected by a
// change of the store's generation number (chat.Numbered). The device then starts over as after a
// restore, which makes its authors recheck their messages.
//
// Authors of releases 1 to 4 have to be told what is missing. The keyring still knows which chain
// indexes (the authors' message numbers) were decrypted, and those without a row are requested.

// recStoreAsked, followed by a conversation's name, names a record. The record holds the store
// generation for which the conversation's members were last asked to resend.
const recStoreAsked = "store/asked/"

// storeSeen names the entry in the vault (the user's key store) that holds the store's
// generation from before any damage. The entry is in the vault so that it is not lost together
// with the rows (the stored messages).
var storeSeen = identity.Hash(identity.LabelKeystoreVault, []byte("store"))

// recStoreRestarted names the record of the store generation for which this device has started over.
const recStoreRestarted = "store/restarted"

// damaged reports whether the store may ever have lost rows of this user.
func (l *lostRows) damaged() bool { return l.generation != nil }

// unannounced reports whether this device has yet to start over for the latest damage.
func (l *lostRows) unannounced() bool {
	if !l.damaged() || bytes.Equal(l.recs.Get(recStoreRestarted), l.generation) {
		return false
	}
	for _, asked := range l.recs.Records(recStoreAsked) {
		if bytes.Equal(asked, l.generation) {
			return false // an earlier release has dealt with it
		}
	}
	return true
}

// markAnnounced records that this device has started over.
func (l *lostRows) markAnnounced() error {
	if !l.unannounced() {
		return nil
	}
	return l.recs.PutRecord(recStoreRestarted, l.generation)
}

// Open checks whether the store's generation has changed. Call it before copies.Open.
func (l *lostRows) Open() error {
	n, ok := l.Cfg.Store.(chat.Numbered)
	if !ok {
		return nil
	}
	generation := n.Epoch()
	seen, err := l.hist.Vault.Get([16]byte(storeSeen[:16]))
	if errors.Is(err, secret.ErrNone) {
		return errors.Join(l.hist.Vault.Put([16]byte(storeSeen[:16]), generation[:]), l.hist.Vault.Commit())
	}
	if err == nil && !bytes.Equal(seen, generation[:]) {
		l.generation = generation[:]
		l.progress.lookAgain()
	}
	return err
}

// askAll asks authors of earlier releases to resend the lost messages, once per store generation.
func (l *lostRows) askAll(ctx context.Context) error {
	if l.generation == nil || l.arch.Archives() {
		return nil
	}
	for _, c := range l.people.Acquainted() {
		if l.hist.Closed() || ctx.Err() != nil {
			return nil
		}
		if bytes.Equal(l.recs.Get(recStoreAsked+history.RecordName(c)), l.generation) || l.outbox.mayWriteIn(c) != nil || !l.epochs.Reachable(c) {
			continue
		}
		if !l.outbox.hasEarlierRelease(c) {
			continue
		}
		missing, err := l.missing(c)
		if err != nil {
			return err
		}
		for part := range slices.Chunk(missing, content.MaxChains) {
			if err := l.epochs.SendRekey(ctx, content.NeedRekey{Reason: content.RekeyCloned, Missing: part}, c); err != nil {
				return err
			}
		}
		if err := l.recs.PutRecord(recStoreAsked+history.RecordName(c), l.generation); err != nil {
			return err
		}
	}
	return nil
}

// missing returns the chain indexes of a conversation that were decrypted but have no row. The
// result includes the indexes of receipts and other control messages, which the authors do not
// resend.
func (l *lostRows) missing(in identity.Conversation) (out []envelope.ChainRanges, err error) {
	for _, e := range l.epochs.Ring.Epochs(l.epochs.SealedAs(in)) {
		for _, c := range l.epochs.Ring.Received(e) {
			var lost []envelope.Range
			for _, r := range c.Ranges {
				if lost, err = l.appendMissing(c, r, lost); err != nil {
					return nil, err
				}
			}
			for part := range slices.Chunk(lost, content.MaxRanges) {
				out = append(out, envelope.ChainRanges{Epoch: c.Epoch, Slot: c.Slot, Ranges: part})
			}
		}
	}
	return out, nil
}

// appendMissing appends the indexes in range r that have no row to the given list.
func (l *lostRows) appendMissing(c envelope.ChainRanges, r envelope.Range, lost []envelope.Range) ([]envelope.Range, error) {
	for i := uint64(r.From); i <= uint64(r.To); i++ {
		row, err := l.hist.At(l.hist.Begin(), l.hist.PlaceKey(c.Epoch, c.Slot, uint32(i)))
		switch last := len(lost) - 1; {
		case err != nil:
			return nil, err
		case row != nil:
		case last >= 0 && uint64(lost[last].To)+1 == i:
			lost[last].To = uint32(i)
		default:
			lost = append(lost, envelope.Range{From: uint32(i), To: uint32(i)})
		}
	}
	return lost, nil
}

// lostRows recovers the messages that one user lost to store damage.
type lostRows struct {
	history.Owner
	hist     *history.History
	recs     *history.Records
	people   *epochs.People
	arch     *epochs.Archive
	epochs   *epochs.Epochs
	outbox   *outbox
	progress *progress

	generation []byte // the store's current generation; nil if no damage was detected
}
