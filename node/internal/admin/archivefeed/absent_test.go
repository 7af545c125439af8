package archivefeed

import (
	"bytes"
	"context"
	"crypto/rand"
	"log/slog"
	"testing"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/internal/base/nodekey"
	"outrider/node/internal/base/paths"
)

// An absenceRig is a whole sender, whose agent only records what it is given.
type absenceRig struct {
	*ledgerRig
	service   *Service
	user      identity.PrivateKey
	spare     envelope.SpareKey
	refuses   bool
	submitted []bundle.Bundle
}

const members = "who is in the conversation"

func (r *absenceRig) RefusesWithoutArchive() bool               { return r.refuses }
func (r *absenceRig) NodesOf(identity.UserID) []identity.NodeID { return nil }
func (r *absenceRig) Watch(_, _ []identity.Tag)                 {}
func (r *absenceRig) Explain(bundle.ID) mesh.Explanation        { return mesh.Explanation{} }

func (r *absenceRig) Submit(_ context.Context, b bundle.Bundle, _ mesh.SubmitOptions) error {
	r.submitted = append(r.submitted, b)
	return nil
}

// owingOneMessage returns a node that has sent a message after the archive's certificate expired.
func owingOneMessage(t *testing.T, knewDevice bool) *absenceRig {
	r := &absenceRig{ledgerRig: newLedgerRig(t), user: must(identity.NewPrivateKey())}
	r.userKey, r.now = r.user.Public(), time.Second
	r.device.Prekeys = []identity.PrekeyBundle{{Number: 1, NotAfter: r.d.Now().Add(day), Public: must(prekey.Public([32]byte{1}))}}
	d := *r.d
	d.Agent, d.People, d.MaxLife = r, r, day
	d.Log = slog.New(slog.DiscardHandler)
	d.Wake, d.Paths = func() {}, paths.New(paths.Config{}, false)
	d.Hosted = func() ([]identity.UserID, error) { return nil, nil }
	r.service = New(d)
	r.ledger = r.service.sender.ledger
	if knewDevice {
		r.followRoster()
	}
	r.expired = true
	rand.Read(r.spare[:])
	r.owe("ciphertext")
	return r
}

// owe keeps a message for the absent archive.
func (r *absenceRig) owe(payload string) {
	err := r.service.KeepWithKey(r.t.Context(), chat.ArchiveCopy{
		Message: must(bundle.New(bundle.Header{Version: bundle.Version, Lifetime: time.Hour, Kind: bundle.KindMessage}, []byte(payload), 0)),
		Absent:  []identity.UserID{r.device.User}, Key: &r.spare, Describe: func() ([]byte, error) { return []byte(members), nil },
	})
	if err != nil {
		r.t.Fatal(err)
	}
}

func TestOnlyTheArchiveOpensAKeptKey(t *testing.T) {
	r := owingOneMessage(t, true)
	for p := range r.d.Store.List(bucket, "") {
		if bytes.Contains(p.Value, r.spare[len(r.spare)-32:]) || bytes.Contains(p.Value, []byte(members)) {
			t.Errorf("record %q has the key or the description in the clear, want neither", p.Key)
		}
	}
	kept, _, _, _ := r.entry(r.streams[r.device.ID], 0)
	if _, err := nodekey.Decrypt(r.d.Key, identity.LabelSpareKey.Prefix(), kept.Key); err == nil {
		t.Error("the node's key opens the spare key, want an error")
	}
	if got, err := nodekey.Decrypt(r.user, identity.LabelSpareKey.Prefix(), kept.Key); !bytes.Equal(got, r.spare[:]) {
		t.Errorf("the archive user decrypts %d other bytes with error %v, want the spare key", len(got), err)
	}
}

func TestHowAnOwedCopyTravels(t *testing.T) {
	type notes struct{ lists, longLived, underPrekey, forOthers int }
	returns := func(r *absenceRig) { r.expired = false }
	moves := (*absenceRig).moveArchive
	for _, c := range []struct {
		name       string
		knewDevice bool
		event      func(*absenceRig)
		want       notes
	}{
		{"still absent", true, func(*absenceRig) {}, notes{lists: 1, longLived: 1}},
		{"still absent, policy refuses", true, func(r *absenceRig) { r.refuses = true }, notes{lists: 1}},
		{"only a last resort, policy refuses", true, func(r *absenceRig) {
			r.expired, r.refuses = false, true
			r.device.Prekeys[0].Number, r.device.Prekeys[0].KEM = 0, prekey.KEMID
		}, notes{lists: 1}},
		{"back", true, returns, notes{lists: 1, underPrekey: 1}},
		{"back on another device", true, moves, notes{lists: 1, underPrekey: 1}},
		{"never met", false, func(*absenceRig) {}, notes{lists: 1, longLived: 1}},
		{"never met, policy refuses", false, func(r *absenceRig) { r.refuses = true }, notes{lists: 1}},
		{"met for the first time", false, returns, notes{lists: 1, underPrekey: 1}},
		{"device revoked", true, func(r *absenceRig) { r.revoked = r.device.Key }, notes{}},
		{"written after the device was revoked", true, func(r *absenceRig) { r.revoked = r.device.Key; r.owe("later") }, notes{}},
		{"asked for before the prekey came, policy refuses", true, func(r *absenceRig) {
			r.refuses = true
			r.service.Flush(t.Context())
			r.streams[r.device.ID].pages[0].Answered = true
			returns(r)
		}, notes{lists: 1, underPrekey: 1}},
		{"user revoked", true, func(r *absenceRig) { r.revoked = r.userKey }, notes{}},
		{"new user key", true, func(r *absenceRig) { moves(r); r.userKey = must(identity.NewPrivateKey()).Public() }, notes{}},
	} {
		r := owingOneMessage(t, c.knewDevice)
		c.event(r)
		r.service.Flush(t.Context())
		r.service.Flush(t.Context()) // a second drive adds nothing
		var got notes
		to := r.device.Key
		if r.expired && !c.knewDevice {
			to = r.userKey
		}
		for _, b := range r.submitted {
			switch n, err := pairOf(r.d.Key, to, r.d.Key.Public(), to).toArchive.open(b); {
			case err != nil:
				got.forOthers++
			case n.List != nil:
				got.lists++
			case n.Keyed != nil:
				got.longLived++
			case n.Sealed != nil:
				got.underPrekey++
			}
		}
		if got != c.want {
			t.Errorf("%s: sent %+v, want %+v", c.name, got, c.want)
		}
	}
}

func (r *absenceRig) moveArchive() {
	r.expired, r.device.Key = false, must(identity.NewPrivateKey()).Public()
	r.device.ID = r.device.Key.DeviceID()
}

func (r *absenceRig) tick(changed bool) {
	if err := r.service.sender.tick(r.t.Context(), r.now, changed, nil, nil); err != nil {
		r.t.Fatal(err)
	}
}

func TestNextDeviceLearnsOfCopiesForTheLostOne(t *testing.T) {
	for _, ownList := range []bool{true, false} {
		r := owingOneMessage(t, true)
		if ownList {
			r.service.Flush(t.Context())
		}
		b := must(bundle.New(bundle.Header{Version: bundle.Version, Lifetime: time.Hour, Kind: bundle.KindMessage}, []byte("for one device"), 0))
		if err := r.service.KeepForArchive(t.Context(), []identity.DeviceID{r.device.ID}, b, nil); err != nil {
			t.Fatal(err)
		}
		series := r.streams[r.device.ID].record.Series
		r.moveArchive()
		r.tick(true)
		r.now += day
		r.tick(false)
		if got := r.streams[r.device.ID].record.Expired; len(got) != 1 || got[0].Series != series || got[0].End != 2 {
			t.Errorf("on a list of its own %v: given up %+v, want the second message of series %d", ownList, got, series)
		}
	}
}

// TestNoListDeniesCollectedMessages has a node that was updated during the absence. Its messages
// wait in another stream than the device's, whose period also covers them.
func TestNoListDeniesCollectedMessages(t *testing.T) {
	for range 8 { // the streams are in a map
		r := owingOneMessage(t, false)
		if err := r.start(t.Context(), r.device); err != nil {
			t.Fatal(err)
		}
		collecting := r.streams[r.userKey.DeviceID()]
		r.streams = map[identity.DeviceID]*stream{r.device.ID: r.streams[r.device.ID], collecting.device: collecting}
		r.now += time.Hour
		r.expired = false
		r.tick(true)
		if got := r.streams[r.device.ID].pages[0].Count; got != 1 {
			t.Fatalf("the first list names %d messages, want 1", got)
		}
	}
}
