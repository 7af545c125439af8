package prekey

import (
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// A ReplyKey is a single-use public key, given to one device so that it can start an epoch (key
// period) with this one.
type ReplyKey struct {
	To     identity.DeviceID // the device that may use it
	Number uint32
	Public []byte
}

// ReplyLife is how long a reply key may be in transit, and also how long its recipient waits
// for the reply keys of the other members.
const ReplyLife = 24 * time.Hour

// maxReplies is the most reply keys that may be outstanding.
const maxReplies = 256

// Offer creates a reply key for a device, or returns nil if too many are outstanding. When
// Offer returns, the key is durable, and [Own.Tags] lists its tag, the address of bundles that
// use the key.
func (ps *Own) Offer(to identity.DeviceID) ([]ReplyKey, error) {
	if len(ps.replies) >= maxReplies {
		return nil, nil
	}
	var seed [32]byte
	rand.Read(seed[:])
	defer clear(seed[:])
	public, err := Public(seed)
	if err != nil {
		return nil, err
	}
	number := ps.nextReply | ReplyBit
	if err := ps.box.Put(ps.place(number), seed[:]); err != nil {
		return nil, err
	}
	ps.nextReply++
	ps.replies = append(ps.replies, ownPrekey{number, ps.now(), ps.age.After(2*ReplyLife + ps.device.MaxDelay)})
	if err := errors.Join(ps.box.Commit(), ps.put()); err != nil {
		return nil, err
	}
	ps.index()
	return []ReplyKey{{To: to, Number: number, Public: public}}, nil
}

// Spend destroys a used reply key. The key's tag stays watched for a while, because after a
// crash the bundle that started the epoch is delivered again. The secret is erased last, with
// the vault's next commit.
func (ps *Own) Spend(number uint32) error {
	if i := slices.IndexFunc(ps.replies, func(p ownPrekey) bool { return p.number == number }); i >= 0 {
		p := &ps.replies[i]
		p.until = min(p.until, ps.age.After(ps.age.Step))
		if err := ps.put(); err != nil {
			return err
		}
	}
	return ps.box.Shred(ps.place(number))
}
