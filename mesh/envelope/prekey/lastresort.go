package prekey

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"outrider/mesh/envelope/secret"
	"outrider/mesh/identity"
)

// lastResorts manages a device's last-resort prekey, which serves senders that have received no
// other prekey for weeks. Every last resort is published with prekey number 0. Successive last
// resorts are told apart only on this device, by a counter called the generation.
//
// The prekey lasts as long as the device certificate, and each renewal of the certificate
// replaces it. Senders that have not seen the renewal use the old prekey until the old
// certificate ends. The old secret is therefore kept for Device.MaxDelay, the longest transit
// time, beyond that end. If the network forbids last resorts (Device.NoLastResort), an existing
// one is retired in the same way.
type lastResorts struct {
	*base
	generation uint32                 // generation of the current last resort; it selects the secret's vault ID
	notAfter   int64                  // end of that last resort's certificate, in Unix seconds; 0 if there is no current last resort
	former     []formerResort         // retired last resorts, oldest first
	heard      *identity.PrekeyBundle // the last resort that other nodes hold; see Own.Known
}

// A formerResort is a retired last resort.
type formerResort struct {
	generation uint32
	until      int64 // when to erase the secret, by the keyring's own clock (its age)
}

// resortRecord is the key of the record that stores lastResorts.
const resortRecord = "lastresort"

type wireResorts struct {
	_        struct{} `cbor:",toarray"`
	Version  uint64
	Number   uint32 // the generation
	NotAfter int64
	Former   [][2]int64 // generation and erasure time of each retired last resort
}

// maxFormerResorts limits the retired last resorts of a device whose certificate is renewed
// repeatedly. Certificates normally last for months.
const maxFormerResorts = 8

func (l *lastResorts) load() error {
	for name, value := range l.rec.Records(resortRecord) {
		if name != resortRecord {
			continue
		}
		var w wireResorts
		if err := identity.Unmarshal(value, &w); err != nil || w.Version != 1 {
			return malformed("record of last resorts")
		}
		l.generation, l.notAfter = w.Number, w.NotAfter
		for _, f := range w.Former {
			l.former = append(l.former, formerResort{uint32(f[0]), f[1]})
		}
	}
	return nil
}

// put stores the given state and, if that succeeds, makes it the current one.
func (l *lastResorts) put(next lastResorts) error {
	w := wireResorts{Version: 1, Number: next.generation, NotAfter: next.notAfter, Former: [][2]int64{}}
	for _, f := range next.former {
		w.Former = append(w.Former, [2]int64{int64(f.generation), f.until})
	}
	value, err := identity.Marshal(w)
	if err != nil {
		return err
	}
	if err := l.rec.PutRecord(resortRecord, value); err != nil {
		return fmt.Errorf("envelope: store record of last resorts: %w", err)
	}
	*l = next
	return nil
}

// secretID returns the vault ID of a last resort's secret. Generation 0 has the ID that earlier
// releases use for their only last resort.
func (l *lastResorts) secretID(generation uint32) secret.ID {
	if generation == 0 {
		return l.place(0)
	}
	return l.box.ID(secret.LastResort, binary.BigEndian.AppendUint32(nil, generation))
}

// renew ensures that there is a last resort for the current certificate, or none if the network
// forbids them.
func (l *lastResorts) renew(now time.Time) error {
	r := *l
	end := l.device.NotAfter.Unix()
	// No current last resort is recorded. Either there is none, or an earlier release created
	// one without a record.
	if r.notAfter == 0 {
		_, err := l.box.Key(l.secretID(r.generation))
		switch {
		case err == nil:
			r.notAfter = end
		case !errors.Is(err, secret.ErrNone):
			return err
		case l.device.NoLastResort:
			return nil
		default:
			return l.create(r, end)
		}
		if err := l.put(r); err != nil {
			return err
		}
	}
	if !l.device.NoLastResort && end <= r.notAfter {
		_, err := l.box.Key(l.secretID(r.generation))
		if !errors.Is(err, secret.ErrNone) {
			return err
		}
		// The recorded last resort has no secret, because the vault was rolled back.
		return l.create(r, end)
	}
	// Senders use the old last resort until the old certificate ends. Their messages then
	// travel for up to MaxDelay.
	left := min(max(time.Unix(r.notAfter, 0).Sub(now), Life), maxResortLeft)
	r.former = append(slices.Clone(r.former), formerResort{r.generation, l.age.After(left + l.device.MaxDelay)})
	r.generation, r.notAfter = r.generation+1, 0
	if l.device.NoLastResort {
		return l.put(r)
	}
	return l.create(r, end)
}

// maxResortLeft caps the time for which the old certificate is assumed to stay valid after a
// renewal. Without the cap, a wrong clock could keep the old secret for too long.
const maxResortLeft = 90 * 24 * time.Hour

// create commits a new secret before it stores the record, so that no prekey without a secret
// is published.
func (l *lastResorts) create(r lastResorts, end int64) error {
	if err := errors.Join(l.makeSeed(l.secretID(r.generation)), l.box.Commit()); err != nil {
		return err
	}
	r.notAfter = end
	return l.put(r)
}

// sweep destroys the secrets of retired last resorts that no message in transit can still need.
func (l *lastResorts) sweep() error {
	r := *l
	r.former = nil
	for i, f := range l.former {
		if f.until > l.age.Now && len(l.former)-i <= maxFormerResorts {
			r.former = append(r.former, f)
		} else if err := l.box.Shred(l.secretID(f.generation)); err != nil {
			return err
		}
	}
	if len(r.former) == len(l.former) {
		return nil
	}
	if err := l.box.Commit(); err != nil { // see Own.Sweep
		return err
	}
	return l.put(r)
}

// current returns the encoded last-resort prekey to publish, or nil if there is none.
func (l *lastResorts) current(now time.Time) ([]byte, error) {
	if err := l.renew(now); err != nil || l.notAfter == 0 {
		return nil, err
	}
	end := l.device.NotAfter
	if !end.After(now) {
		end = now.Add(Life) // the certificate seems expired; the roster decides whether it is
	}
	begin := end.Add(-lastResortSpan)
	raw, err := l.bundle(begin, end)
	h := l.heard
	if err != nil || h == nil || h.NotBefore.Before(begin) || string(h.Raw()) == string(raw) {
		return raw, err
	}
	// Other nodes hold a last resort that counts as newer than this one. It comes from the
	// machine that this device was copied from. Publish a still newer one.
	if raw, err = l.bundle(h.NotBefore, end); err != nil || string(h.Raw()) == string(raw) {
		return raw, err // the nodes already hold the replacement that this device published earlier
	}
	return l.bundle(h.NotBefore.Add(time.Minute), end)
}

func (l *lastResorts) bundle(notBefore, notAfter time.Time) ([]byte, error) {
	return l.publish(l.secretID(l.generation), 0, notBefore, notAfter)
}

// lastResortSpan is the validity period of a last-resort bundle. The period's start is computed
// from its end, so that the bundle's bytes are the same on every call.
const lastResortSpan = 10 * 365 * 24 * time.Hour

// Known records the network's view of this device: the end of its certificate, and the
// last-resort prekey that other nodes hold, if any.
func (ps *Own) Known(notAfter time.Time, last *identity.PrekeyBundle) {
	if notAfter.After(ps.device.NotAfter) {
		ps.device.NotAfter = notAfter
	}
	ps.last.heard = last
}

// Farewell returns the prekey bundle that a device publishes when it finds that a copy of
// itself has taken over: its last resort, dated from now. The bundle tells the copy that this
// device was still running. Without a last resort, it is a marker that has no usable key.
func (ps *Own) Farewell() ([]byte, error) {
	now := ps.now()
	raw, err := ps.last.bundle(now, now.Add(lastResortSpan))
	if !errors.Is(err, secret.ErrNone) {
		return raw, err
	}
	mark, err := identity.PrekeyBundle{NotBefore: now, NotAfter: now.Add(lastResortSpan), Public: []byte{0}}.Sign(ps.device.Network, ps.device.Key)
	if err != nil {
		return nil, fmt.Errorf("envelope: take leave: %w", err)
	}
	return mark.Raw(), nil
}

// Seeds yields the secrets that may decrypt data sent to a prekey number, and any vault errors.
// Prekey number 0 can yield several secrets, because all generations of the last resort share
// that number and its tag (bundle address). Each secret is cleared after it was yielded.
func (ps *Own) Seeds(number uint32) iter.Seq2[[32]byte, error] {
	ids := []secret.ID{ps.place(number)}
	if number == 0 {
		ids[0] = ps.last.secretID(ps.last.generation)
		for _, f := range ps.last.former {
			ids = append(ids, ps.last.secretID(f.generation))
		}
	}
	return func(yield func([32]byte, error) bool) {
		for _, id := range ids {
			seed, err := ps.box.Key(id)
			if errors.Is(err, secret.ErrNone) {
				continue
			}
			more := yield(seed, err)
			clear(seed[:])
			if !more {
				return
			}
		}
	}
}
