// Package receipts sends delivery and read receipts: immediately in small conversations,
// and aggregated in a large room or on a slow channel.
package receipts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// owing is what receipts are owed in an epoch, as bits.
type owing byte

const (
	oweReceipt owing = 1 << iota // opened and durable, where there are several readers
	oweRead                      // shown
	oweFiles                     // files are complete, where there are several readers
	oweSeen                      // shown, which only the user's other devices may hear
	oweFetched                   // on a client; it rides in a delivery or read receipt
)

const ownOnly = "s/"

// The types of receipts and the letters their records are kept under.
var receiptKinds = []struct {
	owed owing
	kind envelope.Type
	name string
}{
	{oweReceipt, content.TypeReceipt, "d/"},
	{oweRead, content.TypeRead, "r/"},
	{oweFiles, content.TypeComplete, "f/"},
	{oweSeen, content.TypeRead, ownOnly},
}

// Load finds what was owed before the last lock or crash.
func (rc *Receipts) Load() error {
	rc.tallies.load()
	for p, err := range rc.Cfg.Store.List(history.BucketChat, rc.hist.Key(history.KindReceipt)) {
		if err != nil {
			return fmt.Errorf("read owed receipts: %w", err)
		}
		id := p.Key[len(rc.User)+1:]
		if len(id) != 8 || len(p.Value) != 1 {
			return history.ErrShape
		}
		rc.owed[envelope.EpochID([]byte(id))] = owing(p.Value[0])
	}
	return nil
}

// Confirm adds to a tx that the author of a message is to be told that it is here. Live
// positions are not confirmed: the next one replaces one that is lost.
func (rc *Receipts) Confirm(t *history.Tx, n Note) {
	if envelope.IsLive(n.At.Index) {
		return
	}
	if n.Prec >= bundle.Immediate {
		rc.urgent[rc.epochs.OfEpoch(n.At.Epoch)] = true
	}
	if !rc.tallies.note(t, n) {
		rc.owe(t, n.At.Epoch, oweReceipt)
	}
}

// ConfirmRow is Confirm for what happens later: the message was read, or its file is complete.
// That a message burns is told whatever the policy: its author must not give it again.
func (rc *Receipts) ConfirmRow(t *history.Tx, kind envelope.Type, r *history.Record) {
	if kind == content.TypeRead {
		rc.activity.note()
	}
	if kind == content.TypeRead && r.Revised != nil {
		if r.Gone { // the user has seen the recall, not the message
			rc.ConfirmSeen(t, r.AsChange())
			return
		}
		rc.ConfirmRow(t, kind, r.AsChange())
	}
	if envelope.IsLive(r.Sealed.Index) || r.Unverified || rc.predates(r) {
		return
	}
	n := Note{Kind: kind, At: envelope.Ref{Epoch: r.Sealed.Epoch, Slot: r.Sealed.Slot, Index: r.Sealed.Index}, Prec: r.Prec}
	name, what := history.RecShown, oweRead
	if kind == content.TypeComplete {
		name, what = history.RecFiles, oweFiles
		if f, err := content.ParseFile(r.File.Body); err == nil {
			n.Size = int64(f.Seal.Blob.Length)
		}
	}
	if kind == content.TypeRead && r.Burn == 0 && rc.Cfg.Policies.Policy(rc.User).NoReadReceipts != "" {
		name, what = history.RecSeen, oweSeen
	}
	if what == oweRead && r.Fetched { // a read receipt says that too
		rc.forgetFetched(t, r)
	}
	if what == oweSeen || !rc.tallies.note(t, n) {
		rc.NoteIndex(t, name, r)
		var wait time.Duration
		if kind == content.TypeRead && r.Burn == 0 {
			wait = rc.radioWaits.begin(t, n.At, r.Prec, 0)
		}
		rc.oweWithin(t, r.Sealed.Epoch, what, wait)
	}
}

// predates tells whether a row was copied from an epoch in which this device cannot write.
func (rc *Receipts) predates(r *history.Record) bool {
	if !r.Copied {
		return false
	}
	_, held := rc.epochs.Ring.Info(r.Sealed.Epoch)
	return !held
}

// ConfirmSeen adds to a tx that the user's other devices, and nobody else, are to take a message for read.
func (rc *Receipts) ConfirmSeen(t *history.Tx, r *history.Record) {
	if r.Revised != nil {
		rc.ConfirmSeen(t, r.AsChange())
	}
	if envelope.IsLive(r.Sealed.Index) || rc.predates(r) {
		return
	}
	rc.NoteIndex(t, history.RecSeen, r)
	rc.owe(t, r.Sealed.Epoch, oweSeen)
}

// stage forgets what an earlier tx has noted.
func (rc *Receipts) stage(t *history.Tx) {
	if rc.tx != t {
		rc.tx, rc.noted, rc.owing = t, map[string][]envelope.ChainRanges{}, map[envelope.EpochID]owing{}
	}
}

// owe adds to a tx that receipts are owed in an epoch. They are gathered for a
// moment, then sent.
func (rc *Receipts) owe(t *history.Tx, e envelope.EpochID, what owing) {
	rc.storeOwed(t, e, what)
	t.Then(func() {
		if len(rc.owed) == 0 {
			rc.owedAt = rc.Cfg.Clock.Elapsed() + rc.Cfg.ReceiptDelay
		}
		rc.owed[e] |= what
	})
}

// storeOwed adds to a tx what Load is to find after a crash.
func (rc *Receipts) storeOwed(t *history.Tx, e envelope.EpochID, what owing) {
	rc.stage(t)
	rc.owing[e] |= what
	all := rc.owed[e] | rc.owing[e] | rc.rides[e].what
	t.Add(chat.PutKV{Bucket: history.BucketChat, Key: rc.hist.Key(history.KindReceipt, e[:]), Value: []byte{byte(all)}})
}

// SendDueOn sends the receipts that are due on some channels. Tallies go with SendTalliesOn.
func (rc *Receipts) SendDueOn(ctx context.Context, on Channels) {
	if len(rc.owed) == 0 || rc.Cfg.Clock.Elapsed() < rc.owedAt || rc.board.MayWrite() != nil {
		return
	}
	for e, what := range rc.owed {
		if rc.hist.Closed() {
			return
		}
		if !on(rc.channelOf(e).Name) {
			continue
		}
		if err := rc.sendReceiptsIn(ctx, e, what); err != nil {
			rc.owedAt = rc.Cfg.Clock.Elapsed() + time.Minute
			if !history.Quiet(err) {
				rc.Cfg.Log.Warn("chat: send receipts", "err", err)
			}
		}
	}
}

func (rc *Receipts) sendReceiptsIn(ctx context.Context, e envelope.EpochID, what owing) error {
	if what |= rc.rides[e].what; what&oweFetched != 0 && what&oweRead == 0 {
		what |= oweReceipt
	}
	info, ok := rc.epochs.Ring.Info(e)
	if ok {
		for _, k := range receiptKinds {
			if what&k.owed == 0 {
				continue
			}
			if err := rc.sendReceipt(ctx, info, k.kind, k.name); err != nil {
				return err
			}
		}
	}
	if err := rc.hist.Writer.Commit(ctx, chat.DeleteKV{Bucket: history.BucketChat, Key: rc.hist.Key(history.KindReceipt, e[:])}); err != nil {
		return err
	}
	delete(rc.owed, e)
	delete(rc.rides, e)
	return nil
}

// sendReceipt sends one cumulative receipt and withdraws the one before.
func (rc *Receipts) sendReceipt(ctx context.Context, info envelope.EpochInfo, kind envelope.Type, name string) error {
	var chains []envelope.ChainRanges
	switch {
	case name == ownOnly:
		chains = rc.Noted(history.RecSeen, info.ID)
	case kind == content.TypeReceipt:
		chains = rc.WithoutHeld(info.ID, withoutLive(rc.epochs.Ring.Received(info.ID)))
	case kind == content.TypeRead:
		chains = rc.Noted(history.RecShown, info.ID)
	default:
		chains = rc.Noted(history.RecFiles, info.ID)
	}
	var fetched []envelope.ChainRanges
	if name != ownOnly && kind != content.TypeComplete {
		fetched = rc.Noted(history.RecFetched, info.ID)
	}
	part := ""
	for len(chains)+len(fetched) > 0 { // a room has more writers than one receipt names
		if err := rc.sendChains(ctx, info, kind, name+part, takeSome(&chains), takeSome(&fetched)); err != nil {
			return err
		}
		part += "+"
	}
	return nil
}

// takeSome removes and returns the chains for one receipt.
func takeSome(chains *[]envelope.ChainRanges) []envelope.ChainRanges {
	some := (*chains)[:min(len(*chains), content.MaxChains)]
	*chains = (*chains)[len(some):]
	return epochs.Trim(some)
}

// withoutLive leaves out live positions, of which each that was missed would add a range.
func withoutLive(chains []envelope.ChainRanges) []envelope.ChainRanges {
	for i, c := range chains {
		chains[i].Ranges = slices.DeleteFunc(c.Ranges, func(r envelope.Range) bool { return envelope.IsLive(r.From) })
	}
	return slices.DeleteFunc(chains, func(c envelope.ChainRanges) bool { return len(c.Ranges) == 0 })
}

func (rc *Receipts) sendChains(ctx context.Context, info envelope.EpochInfo, kind envelope.Type, name string, chains, fetched []envelope.ChainRanges) error {
	body, err := content.Receipt{Chains: chains}.Encode()
	if err == nil && (rc.Hidden == nil || !rc.Hidden(rc.epochs.OfEpoch(info.ID))) {
		body, err = content.ClientReport{Fetched: fetched, Idle: rc.activity.idle()}.AddTo(body)
	}
	if err != nil {
		return fmt.Errorf("chat: receipt: %w", err)
	}
	in := info.ID
	if strings.HasPrefix(name, ownOnly) {
		in, err = rc.OwnEpoch(ctx)
	} else if rc.epochs.Ring.Spent(in) { // it can still be spoken of in a newer one
		in, err = rc.epochs.EpochFor(ctx, rc.epochs.OfEpoch(in), bundle.Priority)
	}
	if errors.Is(err, epochs.ErrNoKeys) {
		return nil // nobody is there to be told
	} else if err != nil {
		return err
	}
	b, err := rc.epochs.SendControl(ctx, in, kind, body, bundle.Routine, epochs.ReceiptLife)
	if errors.Is(err, envelope.ErrUnknownEpoch) || errors.Is(err, envelope.ErrReceiveOnly) {
		return nil
	}
	if err != nil {
		return err
	}
	rc.cost.add(len(body))
	return rc.supersedeReceipt(ctx, history.RecNewest+info.ID.String()+"/"+name, b)
}

// supersedeReceipt purges our previous receipt of a kind, where its readers
// cannot do that themselves.
func (rc *Receipts) supersedeReceipt(ctx context.Context, name string, b epochs.SealedBundle) error {
	if b.Sole {
		return nil
	}
	var old history.SealedRecord
	if rc.recs.Read(name, &old) {
		withdraw(ctx, rc.epochs, old)
	}
	t := rc.hist.Begin()
	rc.recs.Set(t, name, b.Rec)
	return rc.hist.CommitRows(ctx, t)
}

// withdraw purges a receipt or tally that a newer one repeats.
func withdraw(ctx context.Context, ep *epochs.Epochs, old history.SealedRecord) {
	if rec, err := ep.PurgeRecord(old); err == nil {
		if err := ep.Purge(ctx, rec); err != nil && !errors.Is(err, chat.ErrNotFound) {
			ep.Cfg.Log.Debug("chat: withdraw an old receipt", "err", err) // its lifetime ends it
		}
	}
}

// NoteIndex adds a received message to the ranges kept under a name, to be
// told to its author.
func (rc *Receipts) NoteIndex(t *history.Tx, name string, r *history.Record) {
	rc.changeIndex(t, name, r, epochs.AddIndex)
}

func (rc *Receipts) changeIndex(t *history.Tx, name string, r *history.Record, change func([]envelope.Range, uint32) []envelope.Range) {
	e := r.Sealed.Epoch
	name = bandName(name, e, int(r.Sealed.Slot))
	rc.stage(t)
	chains, staged := rc.noted[name]
	if !staged {
		chains = rc.readChains(name)
	}
	i := slices.IndexFunc(chains, func(c envelope.ChainRanges) bool { return c.Slot == r.Sealed.Slot })
	if i < 0 {
		chains = append(chains, envelope.ChainRanges{Epoch: e, Slot: r.Sealed.Slot})
		i = len(chains) - 1
	}
	if chains[i].Ranges = change(chains[i].Ranges, r.Sealed.Index); len(chains[i].Ranges) == 0 {
		chains = slices.Delete(chains, i, i+1)
	}
	rc.noted[name] = chains
	body, err := content.Receipt{Chains: epochs.Trim(chains)}.Encode()
	if err != nil {
		t.Err = errors.Join(t.Err, err)
		return
	}
	rc.recs.Set(t, name, body)
}

// bandName is the record that has a slot: each has as many chains as a receipt.
func bandName(name string, e envelope.EpochID, slot int) string {
	if slot < content.MaxChains || name == epochs.RecReused {
		return name + e.String()
	}
	return fmt.Sprintf("%s%v/%d", name, e, slot/content.MaxChains)
}

// Noted returns the ranges kept under a name.
func (rc *Receipts) Noted(name string, e envelope.EpochID) []envelope.ChainRanges {
	chains := rc.readChains(name + e.String())
	info, _ := rc.epochs.Ring.Info(e)
	for slot := content.MaxChains; slot < len(info.Members) && name != epochs.RecReused; slot += content.MaxChains {
		chains = append(chains, rc.readChains(bandName(name, e, slot))...)
	}
	return chains
}

func (rc *Receipts) readChains(name string) []envelope.ChainRanges {
	var body []byte
	if !rc.recs.Read(name, &body) {
		return nil
	}
	r, err := content.ParseReceipt(body)
	if err != nil {
		return nil
	}
	return r.Chains
}

// Receipts are those that one device owes. The session's lock guards them.
type Receipts struct {
	history.Owner
	// WithoutHeld takes from what was received what a policy keeps from the user.
	WithoutHeld func(envelope.EpochID, []envelope.ChainRanges) []envelope.ChainRanges
	// Hidden tells whether the user has blocked or declined a conversation. It may be nil.
	Hidden func(identity.Conversation) bool
	// OwnEpoch returns an epoch that only the user's devices write in, or epochs.ErrNoKeys.
	OwnEpoch func(context.Context) (envelope.EpochID, error)

	hist    *history.History
	recs    *history.Records
	board   *epochs.Board
	epochs  *epochs.Epochs
	tallies *tallies
	taken   map[bundle.ID][]int // of joint messages that wait: the signers that are done

	owed   map[envelope.EpochID]owing
	owedAt time.Duration // when they are sent, by Elapsed
	cost   cost          // since Spent

	urgent     map[identity.Conversation]bool // where the delivery of an urgent message is among what is owed
	radioWaits *radioWaits

	rides    map[envelope.EpochID]ride
	activity *activity

	// What the transaction tx has noted and owes so far.
	tx    *history.Tx
	noted map[string][]envelope.ChainRanges
	owing map[envelope.EpochID]owing
}

// New returns the receipts of a user, to be loaded.
func New(own history.Owner, below epochs.Parts) *Receipts {
	rc := &Receipts{
		Owner: own, hist: below.Hist, recs: below.Recs, board: below.Board, epochs: below.Epochs, owed: map[envelope.EpochID]owing{},
		taken: map[bundle.ID][]int{}, tallies: &tallies{Owner: own, below: below, due: map[identity.Conversation]time.Duration{}},
	}
	rc.rides, rc.activity = map[envelope.EpochID]ride{}, &activity{Owner: own}
	rc.urgent = map[identity.Conversation]bool{}
	rc.radioWaits = &radioWaits{below.Epochs, map[author]<-chan struct{}{}}
	rc.tallies.radioWaits = rc.radioWaits
	rc.tallies.sent = map[identity.Conversation]time.Duration{}
	rc.tallies.cost, rc.tallies.activity = &rc.cost, rc.activity
	return rc
}

// Deadline returns when the next receipt or tally is due, by Clock.Elapsed.
func (rc *Receipts) Deadline() time.Duration {
	next := chat.Never
	if len(rc.owed) > 0 {
		next = rc.owedAt
	}
	for _, r := range rc.rides {
		next = min(next, r.until)
	}
	for _, due := range rc.tallies.due {
		next = min(next, due)
	}
	return next
}

// SendDue sends receipts when they have been gathered for long enough. Tallies go by SendTallies.
func (rc *Receipts) SendDue(ctx context.Context) { rc.SendDueOn(ctx, AllChannels) }
