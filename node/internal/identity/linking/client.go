package linking

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/hpke"
	"crypto/rand"
	"time"

	"outrider/media/cascade"
	"outrider/mesh/identity"
	"outrider/node/internal/base/sleep"
)

const (
	fileRate   = 200_000   // bit/s of the slowest route over which files are copied
	maxRate    = 3_200_000 // bit/s of a copy; the bus keeps each frame for some seconds
	retryBits  = 100_000   // a slow route gets the time for so many more
	routePoll  = 100 * time.Millisecond
	firstRetry = 4 * time.Second
	lastRetry  = 30 * time.Second
)

// A client is the new node's side. It has one request outstanding, and repeats that.
type client struct {
	code    code
	member  *cascade.Member
	frames  chan cascade.Frame
	peer    identity.NodeID
	session [32]byte
	seq     uint32
}

func newClient(bus *cascade.Bus, c code) (*client, error) {
	member, frames, err := join(bus, c)
	return &client{code: c, member: member, frames: frames}, err
}

// exchange sends a frame until a reply under key fits.
func (c *client) exchange(ctx context.Context, patience time.Duration, frame []byte, key [32]byte, fits func(message) bool) (message, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	retry := time.NewTimer(0)
	defer retry.Stop()
	for pause := firstRetry; ; {
		select {
		case <-ctx.Done():
			return message{}, errNoAnswer
		case <-retry.C:
			if c.peer.IsZero() && len(c.member.Reach()) == 0 {
				retry.Reset(routePoll) // the bus would replay every copy once there is a route
				continue
			}
			_ = c.member.Send(cascade.Frame{To: c.peer, Data: frame}) // as good as lost
			retry.Reset(pause + retryBits*time.Second/time.Duration(c.rate()))
			pause = min(2*pause, lastRetry)
		case f := <-c.frames:
			if m, ok := open(key, frame[0]+1, f.Data); ok && fits(m) {
				c.peer = f.Origin
				return m, refusal(m.Refused)
			}
		}
	}
}

func refusal(why uint8) error {
	switch why {
	case 0:
		return nil
	case refusedPassword:
		return errPassword
	case refusedBusy:
		return errBusy
	}
	return errCode
}

// redeem proves to the node that made the code that the user knows the password. If that node
// takes no proof, redeem sends it the password, unless keepPassword is set.
func (c *client) redeem(ctx context.Context, password []byte, keepPassword bool) (*grant, error) {
	var seed [32]byte
	rand.Read(seed[:])
	exchange := newSpake(true, c.code, password, seed)
	key := c.code.key()
	hello, err := c.exchange(ctx, searchTime, seal(key, kindHello, message{Share: exchange.share}), key, func(m message) bool {
		return codeOf(m.Key) == c.code && (m.Share == nil || bytes.Equal(m.Data, exchange.share)) // not the reply to an earlier attempt
	})
	if err != nil {
		return nil, err
	}
	enc, err := c.encapsulate(hello.Key)
	if err != nil {
		return nil, err
	}
	if hello.Share != nil {
		return c.provePassword(ctx, enc, exchange, hello.Share)
	}
	if keepPassword {
		return nil, errWouldSend
	}
	attempt := withPassword(message{}, password)
	defer clear(attempt.Data)
	verdict, err := c.requestGrant(ctx, enc, attempt)
	return verdict.Grant, err
}

// encapsulate makes the session key for the other node's public key.
func (c *client) encapsulate(key []byte) (enc []byte, err error) {
	public, err := hpke.MLKEM768X25519().NewPublicKey(key)
	if err != nil {
		return nil, errCode
	}
	enc, sender, err := hpke.NewSender(public, hpke.HKDFSHA256(), hpke.ExportOnly(), label.Prefix())
	if err == nil {
		c.session, err = sessionKey(sender)
	}
	return enc, err
}

// provePassword takes a grant only from a node that knows the password too.
func (c *client) provePassword(ctx context.Context, enc []byte, exchange spake, otherShare []byte) (*grant, error) {
	own, expected, ok := exchange.proofs(otherShare, c.session)
	if !ok {
		return nil, errCode
	}
	verdict, err := c.requestGrant(ctx, enc, message{Share: exchange.share, Proof: own[:]})
	if err == nil && !hmac.Equal(verdict.Proof, expected[:]) {
		return nil, errPassword
	}
	return verdict.Grant, err
}

// requestGrant sends m under the session key, whose HPKE encapsulation is enc.
func (c *client) requestGrant(ctx context.Context, enc []byte, m message) (verdict message, err error) {
	frame := seal(c.code.key(), kindRedeem, message{Key: enc, Data: seal(c.session, kindRedeem, m)})
	verdict, err = c.exchange(ctx, searchTime, frame, c.session, func(m message) bool { return m.Refused != 0 || m.Grant != nil })
	if verdict.Grant != nil {
		verdict.Grant.from = c.peer
	}
	return verdict, err
}

// rate is that of the route in bit/s. While there is none, a slow radio is assumed.
func (c *client) rate() int {
	for _, w := range c.member.Reach() {
		if (w.Node == c.peer || c.peer.IsZero()) && w.Rate > 0 {
			return w.Rate
		}
	}
	return 9600
}

// call fetches the result of an operation, with a quarter of the route's bandwidth.
func (c *client) call(ctx context.Context, m message) (result []byte, err error) {
	c.seq++
	m.OnlyAES = !identity.LocalSuites().ChaCha
	for m.Seq = c.seq; ; m.Offset = uint32(len(result)) {
		rate, began := c.rate(), time.Now()
		m.Size = uint32(min(max(rate/16, minPiece), maxPiece))
		reply, err := c.exchange(ctx, codeLife, seal(c.session, kindCall, m), c.session, func(r message) bool { return r.Seq == m.Seq && r.Offset == m.Offset })
		if err != nil {
			return nil, err
		}
		interval := time.Duration(8*len(reply.Data)) * time.Second / time.Duration(min(rate/4+1, maxRate))
		sleep.For(ctx, interval-time.Since(began))
		result = append(result, reply.Data...)
		if uint32(len(result)) >= reply.Size {
			return result, nil
		}
		if reply.Size > maxResult || len(reply.Data) == 0 {
			return nil, errMalformed
		}
	}
}

func (c *client) nextBatch(ctx context.Context) ([]byte, error) {
	m := message{Op: opTexts}
	if c.rate() >= fileRate {
		m.Op = opTextsAndFiles
	}
	packed, err := c.call(ctx, m)
	if err != nil {
		return nil, err
	}
	return decompress(packed)
}
