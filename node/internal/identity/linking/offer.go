package linking

import (
	"context"
	"crypto/hmac"
	"crypto/hpke"
	"crypto/rand"
	"errors"
	"slices"
	"sync"
	"time"

	"outrider/media/cascade"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
)

// A source is the account that an offer gives away.
type source interface {
	allowed() error
	grant(ctx context.Context, password []byte, attempt message) (*grant, error)
	register(device identity.DeviceID, revocation []byte) error
	Next(files bool) ([]byte, error)
	NextInAES(ctx context.Context) ([]byte, error)
	Chunk(ctx context.Context, n int) ([]byte, error)
}

// An offer is the old node's side of one code. It alone decides whether the code is still good.
type offer struct {
	code   code
	key    hpke.PrivateKey
	source source
	member *cascade.Member
	frames chan cascade.Frame

	life      time.Duration // of an unused or spent code
	signature []byte        // of a visit's key, by this node
	ended     func()        // is called by run, once or more, when the source is no longer needed

	// Only run uses these.
	password []byte              // while the code is unused, if it was made with the password
	seed     [32]byte            // of the SPAKE2 secrets
	verdicts map[[32]byte][]byte // by session key: a retransmission is not another guess
	session  *[32]byte
	seq      uint32
	result   []byte // of call seq

	mu    sync.Mutex
	state string
}

func offerOf(s source, life time.Duration) (o *offer, err error) {
	o = &offer{source: s, life: life, ended: func() {}, state: wire.LinkWaiting, verdicts: map[[32]byte][]byte{}}
	rand.Read(o.seed[:])
	o.key, err = hpke.MLKEM768X25519().GenerateKey()
	return o, err
}

func newOffer(bus *cascade.Bus, s source, password []byte) (*offer, error) {
	o, err := offerOf(s, codeLife)
	if err != nil {
		return nil, err
	}
	o.code, o.password = codeOf(o.key.PublicKey().Bytes()), password
	o.member, o.frames, err = join(bus, o.code)
	return o, err
}

func newVisitOffer(bus *cascade.Bus, topic cascade.Topic, s source, node identity.PrivateKey) (*offer, error) {
	o, err := offerOf(s, searchTime)
	if err != nil {
		return nil, err
	}
	signature := node.Sign(identity.DomainVisit, slices.Concat(topic[:], o.key.PublicKey().Bytes()))
	o.code, o.signature = codeOfTopic(topic), signature[:]
	o.member, o.frames, err = join(bus, o.code)
	return o, err
}

func join(bus *cascade.Bus, c code) (*cascade.Member, chan cascade.Frame, error) {
	frames := make(chan cascade.Frame, 16)
	m, err := bus.Join(c.topic(), cascade.Handler{Frame: func(f cascade.Frame) {
		select {
		case frames <- f:
		default: // the request is repeated
		}
	}})
	if err != nil {
		return nil, nil, errBusy
	}
	return m, frames, nil
}

func (o *offer) status() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.state
}

// advance changes the state, unless that is final.
func (o *offer) advance(to string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.state == wire.LinkDone || o.state == wire.LinkFailed {
		return false
	}
	o.state = to
	return true
}

// run answers until the code expires or the copy has been idle for as long. A spent code
// is answered too, so that its holder learns why it fails.
func (o *offer) run(ctx context.Context) {
	defer o.member.Leave()
	defer o.forgetPassword()
	defer o.ended()
	defer o.advance(wire.LinkFailed)
	end := time.NewTimer(o.life)
	defer end.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-end.C:
			return
		case f := <-o.frames:
			wasCopying := o.status() == wire.LinkCopying
			reply := o.answer(ctx, f.Data)
			if o.status() != wire.LinkWaiting {
				o.forgetPassword()
			}
			if wasCopying && o.status() != wire.LinkCopying {
				o.ended()
			}
			if reply == nil {
				continue
			}
			if reply[0] == kindCall+1 && o.status() == wire.LinkCopying {
				end.Reset(codeLife)
			} else if wasCopying != (o.status() == wire.LinkCopying) {
				end.Reset(o.life)
			}
			_ = o.member.Send(cascade.Frame{To: f.Origin, Data: reply}) // if it is dropped, the request is repeated
		}
	}
}

func (o *offer) answer(ctx context.Context, frame []byte) []byte {
	if o.session != nil {
		if m, ok := open(*o.session, kindCall, frame); ok && m.Seq >= o.seq {
			return seal(*o.session, kindCall+1, o.call(ctx, m))
		}
	}
	if m, ok := open(o.code.key(), kindHello, frame); ok {
		reply := message{Key: o.key.PublicKey().Bytes(), Proof: o.signature}
		if len(o.password) > 0 && len(m.Share) == shareSize {
			reply.Share, reply.Data = o.exchangeWith(m.Share).share, m.Share
		}
		return seal(o.code.key(), kindHello+1, reply)
	}
	if m, ok := open(o.code.key(), kindRedeem, frame); ok {
		return o.redeem(ctx, m)
	}
	return nil
}

func (o *offer) redeem(ctx context.Context, m message) []byte {
	r, err := hpke.NewRecipient(m.Key, o.key, hpke.HKDFSHA256(), hpke.ExportOnly(), label.Prefix())
	if err != nil {
		return nil
	}
	key, err := sessionKey(r)
	attempt, ok := open(key, kindRedeem, m.Data)
	defer clear(attempt.Data)
	if err != nil || !ok || attempt.Size > uint32(len(attempt.Data)) {
		return nil
	}
	if verdict := o.verdicts[key]; verdict != nil {
		return verdict
	}
	refuse := func(why uint8) []byte { return seal(key, kindRedeem+1, message{Refused: why}) }
	if o.status() != wire.LinkWaiting || o.source.allowed() != nil {
		return refuse(refusedCode)
	}
	password, proof := o.passwordOf(attempt, key)
	switch grant, err := o.source.grant(ctx, password, attempt); {
	case errors.Is(err, chat.ErrPassword):
		o.verdicts[key] = refuse(refusedPassword)
		if len(o.verdicts) >= maxGuesses {
			o.advance(wire.LinkFailed)
		}
	case errors.Is(err, chat.ErrBusy):
		return refuse(refusedBusy)
	case err != nil || !o.advance(wire.LinkCopying):
		return refuse(refusedCode)
	default:
		o.session, o.verdicts[key] = &key, seal(key, kindRedeem+1, message{Grant: grant, Proof: proof})
	}
	return o.verdicts[key]
}

// forgetPassword also replaces the seed. The difference of two shares with the same secret and
// different passwords would allow offline guesses.
func (o *offer) forgetPassword() {
	clear(o.password)
	rand.Read(o.seed[:])
}

// exchangeWith returns this node's side of the exchange that the new node's share begins.
func (o *offer) exchangeWith(share []byte) spake {
	return newSpake(false, o.code, o.password, identity.Derive(o.seed, label, share))
}

// passwordOf returns the password that an attempt contains or proves, and this node's proof. For a
// wrong proof it returns a wrong password, so that the account counts it like any other guess.
func (o *offer) passwordOf(attempt message, session [32]byte) (password, proof []byte) {
	if attempt.Proof == nil {
		return attempt.Data[:attempt.Size], nil
	}
	expected, own, ok := o.exchangeWith(attempt.Share).proofs(attempt.Share, session)
	if !ok || !hmac.Equal(attempt.Proof, expected[:]) {
		return []byte(rand.Text()), nil
	}
	return o.password, own[:]
}

// call runs an operation once, and returns a piece of its result.
func (o *offer) call(ctx context.Context, m message) message {
	err := o.source.allowed() // after a visit's last call it may fail, which changes no final state
	if err == nil && m.Seq > o.seq && o.status() == wire.LinkCopying {
		o.seq = m.Seq
		o.result, err = o.perform(ctx, m)
	}
	if err != nil {
		o.advance(wire.LinkFailed)
	}
	reply := message{Seq: m.Seq, Offset: m.Offset, Size: uint32(len(o.result))}
	if o.status() == wire.LinkFailed || m.Seq != o.seq || m.Offset > reply.Size {
		o.result, reply.Refused = nil, refusedCode
		return reply
	}
	reply.Data = o.result[m.Offset:][:min(m.Size, maxPiece, reply.Size-m.Offset)]
	return reply
}

func (o *offer) perform(ctx context.Context, m message) ([]byte, error) {
	switch {
	case m.Op == opRegister && m.Seq == 1 && len(m.Key) == len(identity.DeviceID{}) && len(m.Data) <= maxRevocation:
		return nil, o.source.register(identity.DeviceID(m.Key), m.Data)
	case m.Op == opTextsAndFiles && m.OnlyAES:
		batch, err := o.source.NextInAES(ctx)
		return compress(batch), err
	case m.Op == opTexts, m.Op == opTextsAndFiles:
		batch, err := o.source.Next(m.Op == opTextsAndFiles)
		return compress(batch), err
	case m.Op == opChunk:
		return o.source.Chunk(ctx, int(m.Chunk))
	case m.Op == opDone:
		o.advance(wire.LinkDone)
		return nil, nil
	}
	return nil, errMalformed
}
