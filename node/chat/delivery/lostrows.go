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

// Damage to a store can cost messages that were acknowledged long ago. The
// keyring still knows which places of each conversation were opened, so that
// their authors can be asked to give again what lies in none of the rows.

// recStoreAsked + conversation is the store's number at which they were asked.
const recStoreAsked = "store/asked/"

// storeSeen names the secret that holds the store's number when nothing was
// missing: it must not be lost together with the rows.
var storeSeen = identity.Hash(identity.LabelKeystoreVault, []byte("store"))

// Open looks whether the store was damaged since the user was unlocked last.
func (l *lostRows) Open() error {
	n, ok := l.Cfg.Store.(chat.Numbered)
	if !ok {
		return nil
	}
	now := n.Epoch()
	seen, err := l.hist.Vault.Get([16]byte(storeSeen[:16]))
	if errors.Is(err, secret.ErrNone) {
		return errors.Join(l.hist.Vault.Put([16]byte(storeSeen[:16]), now[:]), l.hist.Vault.Commit())
	}
	if err == nil && !bytes.Equal(seen, now[:]) {
		l.now = now[:]
		l.progress.lookAgain()
	}
	return err
}

// askAll asks everybody who may have written what is lost, each once for each
// damage.
func (l *lostRows) askAll(ctx context.Context) error {
	if l.now == nil || l.arch.Archives() {
		return nil
	}
	for _, c := range l.people.Acquainted() {
		if l.hist.Closed() || ctx.Err() != nil {
			return nil
		}
		if bytes.Equal(l.recs.Get(recStoreAsked+history.RecordName(c)), l.now) || l.outbox.mayWriteIn(c) != nil || !l.epochs.Reachable(c) {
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
		if err := l.recs.PutRecord(recStoreAsked+history.RecordName(c), l.now); err != nil {
			return err
		}
	}
	return nil
}

// missing lists the places of a conversation that were opened and lead to no
// row. Places of receipts and the like are among them: their author knows.
func (l *lostRows) missing(in identity.Conversation) (out []envelope.ChainRanges, err error) {
	for _, e := range l.epochs.Ring.Epochs(l.epochs.SealedAs(in)) {
		for _, c := range l.epochs.Ring.Received(e) {
			var lost []envelope.Range
			for _, r := range c.Ranges {
				if lost, err = l.within(c, r, lost); err != nil {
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

// within adds the places of one range that lead to no row.
func (l *lostRows) within(c envelope.ChainRanges, r envelope.Range, lost []envelope.Range) ([]envelope.Range, error) {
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

// lostRows sees to messages that the store of one session has lost.
type lostRows struct {
	history.Owner
	hist     *history.History
	recs     *history.Records
	people   *epochs.People
	arch     *epochs.Archive
	epochs   *epochs.Epochs
	outbox   *outbox
	progress *progress

	now []byte // the store's number; nil while nothing is missing
}
