// Package prekey has the keys with which others start epochs with a device: how
// it makes, publishes and destroys them, and how others choose one.
package prekey

import (
	"crypto/hpke"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"outrider/mesh/envelope/secret"
	"outrider/mesh/identity"
)

const (
	// KEMID is the HPKE KEM identifier of prekeys (draft-ietf-hpke-pq).
	KEMID = 0x647a
	// Size is the size of a prekey's public key, in bytes.
	Size = 1216
	// ReplyBit marks the numbers of reply keys.
	ReplyBit = 1 << 31
	// Watched is the number of newest prekeys whose tags a device watches,
	// besides the last resort's.
	Watched = 64
	// Life is how long a prekey is current.
	Life = 7 * 24 * time.Hour
)

// KEM is what prekeys are for.
func KEM() hpke.KEM { return hpke.MLKEM768X25519() }

// Public returns the public key of a prekey's secret.
func Public(seed [32]byte) ([]byte, error) {
	priv, err := KEM().NewPrivateKey(seed[:])
	if err != nil {
		return nil, fmt.Errorf("envelope: make prekey: %v", err)
	}
	return priv.PublicKey().Bytes(), nil
}

func malformed(what string) error { return fmt.Errorf("envelope: %s: %w", what, identity.ErrMalformed) }

// A Device is whose prekeys they are.
type Device struct {
	Network  identity.NetworkID
	TagKeys  [][32]byte // of the network's secrets, newest first
	ID       identity.DeviceID
	Key      identity.PrivateKey
	NotAfter time.Time     // end of the device certificate
	MaxDelay time.Duration // the network's maximum delay D
	// NoLastResort: the network has no long-lived prekeys. See lastResorts.
	NoLastResort bool
	Kinds        identity.Kinds  // of content that the device understands
	Node         identity.NodeID // that hosts the device; zero: it is not stated
}

// Own are a device's own prekeys: their numbers, and the tags under which epochs
// that were started with them come. The secrets are in the vault: a number whose
// secret is gone opens nothing. It is not safe for concurrent use.
type Own struct {
	*base
	next      uint32 // number of the next prekey, 1 at first
	nextReply uint32 // number of the next reply key, without ReplyBit
	list      []ownPrekey
	replies   []ownPrekey // handed out and not used
	inbox     map[identity.Tag]uint32
	last      lastResorts
}

// base is what prekeys and last resorts have in common.
type base struct {
	device Device
	box    secret.Box
	rec    secret.Records
	age    *secret.Age
	now    func() time.Time
}

// Load returns the prekeys of a device, none at first. The clock is the node's hlc.
func Load(box secret.Box, rec secret.Records, age *secret.Age, d Device, clock func() time.Time) (*Own, error) {
	b := &base{d, box, rec, age, clock}
	ps := &Own{base: b, last: lastResorts{base: b}}
	return ps, ps.load()
}

type ownPrekey struct {
	number    uint32
	notBefore time.Time // of a reply key: when it was made
	until     int64     // end of its secret, by the keyring's own age
}

func (p ownPrekey) notAfter() time.Time { return p.notBefore.Add(Life) }

// Record of the prekeys: number, begin in seconds since 1970, end by age.
const prekeysRecord = "prekeys"

type wirePrekeys struct {
	_         struct{} `cbor:",toarray"`
	Version   uint64
	Next      uint32
	NextReply uint32
	List      [][3]uint64
	Replies   [][3]uint64
}

func (ps *Own) load() error {
	ps.next = 1
	for name, value := range ps.rec.Records(prekeysRecord) {
		if name != prekeysRecord {
			continue
		}
		var w wirePrekeys
		if err := identity.Unmarshal(value, &w); err != nil || w.Version != 1 {
			return malformed("record of prekeys")
		}
		ps.next, ps.nextReply, ps.list, ps.replies = w.Next, w.NextReply, ownPrekeys(w.List), ownPrekeys(w.Replies)
	}
	ps.index()
	return ps.last.load()
}

func ownPrekeys(list [][3]uint64) (out []ownPrekey) {
	for _, p := range list {
		out = append(out, ownPrekey{uint32(p[0]), time.Unix(int64(p[1]), 0), int64(p[2])})
	}
	return out
}

func (ps *Own) put() error {
	w := wirePrekeys{Version: 1, Next: ps.next, NextReply: ps.nextReply, List: [][3]uint64{}, Replies: [][3]uint64{}}
	for _, p := range ps.list {
		w.List = append(w.List, [3]uint64{uint64(p.number), uint64(max(0, p.notBefore.Unix())), uint64(p.until)})
	}
	for _, p := range ps.replies {
		w.Replies = append(w.Replies, [3]uint64{uint64(p.number), uint64(max(0, p.notBefore.Unix())), uint64(p.until)})
	}
	value, err := identity.Marshal(w)
	if err != nil {
		return err
	}
	if err := ps.rec.PutRecord(prekeysRecord, value); err != nil {
		return fmt.Errorf("envelope: store record of prekeys: %w", err)
	}
	return nil
}

// index computes the inbox tags: of the last resort, of the newest
// Watched numbers whether their secrets are still there or not, of those
// from before the keyring started over, and of the reply keys.
func (ps *Own) index() {
	numbers := []uint32{0}
	for n := ps.next; n > 1 && len(numbers) <= Watched; n-- {
		numbers = append(numbers, n-1)
	}
	for _, p := range ps.replies {
		numbers = append(numbers, p.number)
	}
	for _, p := range ps.list {
		if RestoredAt(p.number) != RestoredAt(ps.next) {
			numbers = append(numbers, p.number)
		}
	}
	ps.inbox = make(map[identity.Tag]uint32, len(numbers)*len(ps.device.TagKeys))
	for _, tagKey := range ps.device.TagKeys {
		for _, n := range numbers {
			ps.inbox[identity.InboxTag(tagKey, ps.device.ID, n)] = n
		}
	}
}

// Number tells the prekey under whose tag something came.
func (ps *Own) Number(t identity.Tag) (number uint32, ok bool) {
	number, ok = ps.inbox[t]
	return number, ok
}

// Tags yields the tags to watch, in any order.
func (ps *Own) Tags() iter.Seq[identity.Tag] { return maps.Keys(ps.inbox) }

// SetTagKeys replaces the network's tag keys, newest first.
func (ps *Own) SetTagKeys(keys [][32]byte) {
	ps.device.TagKeys = keys
	ps.index()
}

// Current returns the signed prekey bundles to publish: the last resort if the
// network has them, the current one, and the one after, so that late news do no harm. It makes new
// ones when they are due; call it at start and once an hour.
func (ps *Own) Current() (current [][]byte, err error) {
	now := ps.now().Truncate(time.Minute)
	if err := ps.renew(now); err != nil {
		return nil, err
	}
	last, err := ps.last.current(now)
	if err != nil {
		return nil, err
	}
	if last != nil {
		current = [][]byte{last}
	}
	for _, p := range ps.list {
		if !p.notAfter().After(now) {
			continue
		}
		raw, err := ps.publish(ps.place(p.number), p.number, p.notBefore, p.notAfter())
		switch {
		case errors.Is(err, secret.ErrNone):
			continue // destroyed early, or never committed
		case err != nil:
			return nil, err
		}
		current = append(current, raw)
	}
	return current, nil
}

// renew sees to it that one prekey is good now and one after it. Others
// take the highest number they know, so one that a clock far ahead has dated
// serves as well as any until its secret's time, by age, has begun: a clock that
// jumps to and fro makes no new ones each time.
func (ps *Own) renew(now time.Time) error {
	var begins []time.Time
	newest, ok := ps.newest()
	begun := ps.age.Now >= newest.until-int64((Life+ps.device.MaxDelay)/time.Second)
	switch {
	case !ok || !newest.notAfter().After(now) || begun && newest.notBefore.After(now.Add(Life)):
		begins = []time.Time{now, now.Add(Life)} // first start, long away, or the clock was far ahead
	case begun || !newest.notBefore.After(now):
		begins = []time.Time{newest.notAfter()}
	default:
		return nil
	}
	return ps.add(now, begins...)
}

// add makes prekeys that begin at certain times.
func (ps *Own) add(now time.Time, begins ...time.Time) error {
	var made []ownPrekey
	for i, begin := range begins {
		p := ownPrekey{ps.next + uint32(i), begin, ps.age.After(begin.Add(Life + ps.device.MaxDelay).Sub(now))}
		if err := ps.makeSeed(ps.place(p.number)); err != nil {
			return err
		}
		made = append(made, p)
	}
	// The secrets first: a number without a secret must not get out. Numbers
	// that were not recorded are made again.
	if err := ps.box.Commit(); err != nil {
		return err
	}
	before := *ps
	ps.list = append(slices.Clone(ps.list), made...)
	ps.next += uint32(len(made))
	if err := ps.put(); err != nil {
		*ps = before
		return err
	}
	ps.index()
	return nil
}

// place is where the secret of a prekey or reply key is.
func (b *base) place(number uint32) secret.ID {
	return b.box.ID(secret.Prekey, binary.BigEndian.AppendUint32(nil, number))
}

func (ps *Own) newest() (ownPrekey, bool) {
	if len(ps.list) == 0 {
		return ownPrekey{}, false
	}
	return ps.list[len(ps.list)-1], true
}

// makeSeed puts the secret of a new prekey into the vault.
func (b *base) makeSeed(id secret.ID) error {
	var seed [32]byte
	rand.Read(seed[:])
	defer clear(seed[:])
	return b.box.Put(id, seed[:])
}

// publish signs the bundle of a prekey whose secret has that place in the vault.
func (b *base) publish(id secret.ID, number uint32, notBefore, notAfter time.Time) ([]byte, error) {
	seed, err := b.box.Key(id)
	if err != nil {
		return nil, err
	}
	defer clear(seed[:])
	public, err := Public(seed)
	if err != nil {
		return nil, err
	}
	bundle, err := identity.PrekeyBundle{Number: number, NotBefore: notBefore, NotAfter: notAfter, KEM: KEMID, Public: public}.Sign(b.device.Network, b.device.Key)
	if err != nil {
		return nil, fmt.Errorf("envelope: publish prekey: %w", err)
	}
	return bundle.Raw(), nil
}

// Sweep destroys the secrets of prekeys that no wrap in transit can
// need any more, and of numbers whose tags are not watched.
func (ps *Own) Sweep() error {
	list, err1 := ps.sweepList(ps.list, Watched)
	replies, err2 := ps.sweepList(ps.replies, maxReplies)
	if err := errors.Join(err1, err2, ps.last.sweep()); err != nil {
		return err
	}
	if len(list) == len(ps.list) && len(replies) == len(ps.replies) {
		return nil
	}
	// The secrets go first, durably: nobody would look for one that is on no list.
	if err := ps.box.Commit(); err != nil {
		return err
	}
	ps.list, ps.replies = list, replies
	ps.index()
	return ps.put()
}

func (ps *Own) sweepList(list []ownPrekey, limit int) (kept []ownPrekey, err error) {
	for i, p := range list {
		if p.until > ps.age.Now && len(list)-i <= limit {
			kept = append(kept, p)
		} else if err := ps.box.Shred(ps.place(p.number)); err != nil {
			return nil, err
		}
	}
	return kept, nil
}
