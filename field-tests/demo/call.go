package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"outrider/field-tests/scenario"
	"outrider/media"
	"outrider/media/agree"
	"outrider/media/rtc/rtctest"
	"outrider/media/sframe"
	"outrider/node/api/wire"
)

// callee is a second user on Alpha, so that the call stays within one node.
const callee = "dave"

// callFrames is how many audio frames each end must decrypt: more than a second of speech.
const callFrames = 60

// sealedCall is the demo step for an end-to-end encrypted call from Alice to Dave, both on
// Alpha. Two Go clients replace their browsers, so that the demo needs none. They agree on keys
// and encrypt frames as the web app does.
func sealedCall() step {
	return step{
		title:   "Call",
		result:  "Alice called Dave. Their audio was encrypted from end to end.",
		prepare: prepareCall,
		play:    playCall,
	}
}

func prepareCall(ctx context.Context, s *scenario.Story) error {
	ports, err := scenario.FreePorts("127.0.0.1", 1)
	if err != nil {
		return err
	}
	if err := s.Alpha.HostUser(ctx, callee); err != nil {
		return err
	}
	return s.Alpha.Append(fmt.Sprintf("[calls]\nlisten = \"127.0.0.1:%d\"\n", ports[0]))
}

// A party is one end of the call.
type party struct {
	name   string
	api    *scenario.Client
	key    agree.Key
	sender int // agree.Caller or agree.Callee
	*rtctest.Client
}

var keyText = base64.RawURLEncoding

func playCall(ctx context.Context, s *scenario.Story) error {
	a, b, err := parties(ctx, s)
	if err != nil {
		return err
	}
	id, secrets, err := ringAndAgree(ctx, s, a, b)
	if err != nil {
		return err
	}
	for _, p := range []*party{a, b} {
		if err := p.connect(ctx, id, secrets); err != nil {
			return err
		}
	}
	err = speak(ctx, a, b)
	for _, p := range []*party{a, b} {
		c := p.Counts()
		s.Say("alpha", "%s by %s: %d frames sealed, %d opened, %d failed", p.name, p.Transport(), c.Sealed, c.Opened, c.Failed)
		err = errors.Join(err, failedFrames(c))
	}
	if err = errors.Join(err, printForwarded(ctx, s), a.post(ctx, id, "/end", wire.CallEnd{}, nil), a.Close(), b.Close()); err != nil {
		return err
	}
	return printCallRecord(ctx, s, b)
}

func failedFrames(c rtctest.Counts) error {
	if c.Failed != 0 {
		return fmt.Errorf("%d frames did not open", c.Failed)
	}
	return nil
}

// parties returns Alice, who is already logged in, and Dave, whom it logs in.
func parties(ctx context.Context, s *scenario.Story) (a, b *party, err error) {
	a, b = &party{name: s.People[0], api: s.Alpha.API, sender: agree.Caller}, &party{name: callee, api: scenario.NewClient(s.Alpha.Socket()), sender: agree.Callee}
	if _, err := b.api.Login(ctx, callee, scenario.UserPassword); err != nil {
		return nil, nil, err
	}
	for _, p := range []*party{a, b} {
		if p.key, err = agree.NewKey(); err != nil {
			return nil, nil, err
		}
	}
	return a, b, scenario.Poll(ctx, callee+"'s keys", func() (bool, error) { // published with the first login
		users, err := a.api.Users(ctx)
		return slices.ContainsFunc(users, func(u scenario.User) bool { return u.Name == callee && u.HasKeys }), err
	})
}

// post sends a request to the call's endpoint at path.
func (p *party) post(ctx context.Context, id agree.Call, path string, body, out any) error {
	return p.api.Do(ctx, "POST", "/v1/calls/"+media.CallID(id).String()+path, body, out)
}

// awaitCall waits until the party has exactly one call and like accepts it.
func (p *party) awaitCall(ctx context.Context, what string, like func(wire.Call) bool) (c wire.Call, err error) {
	err = scenario.Poll(ctx, p.name+" to see "+what, func() (bool, error) {
		var out wire.Calls
		if err := p.api.Do(ctx, "GET", "/v1/calls", nil, &out); err != nil || len(out.Calls) != 1 {
			return false, err
		}
		c = out.Calls[0]
		return like(c), nil
	})
	return c, err
}

// ringAndAgree starts the call and runs the key agreement: the caller commits to a key, the
// callee answers with its own, and the caller reveals the committed key.
func ringAndAgree(ctx context.Context, s *scenario.Story, a, b *party) (id agree.Call, secrets agree.Secrets, err error) {
	rand.Read(id[:])
	commit := agree.Commit(id, a.key.Public())
	start := time.Now()
	body := wire.NewCall{To: callee, ID: media.CallID(id).String(), Commit: keyText.EncodeToString(commit[:])}
	if err = a.api.Do(ctx, "POST", "/v1/calls", body, nil); err != nil {
		return id, secrets, err
	}
	if _, err = b.awaitCall(ctx, "it ring", func(c wire.Call) bool { return c.State == "ringing" }); err != nil {
		return id, secrets, err
	}
	s.Say("alpha", "it rings at %s, %d ms after %s called", callee, time.Since(start).Milliseconds(), a.name)
	if err = b.post(ctx, id, "/answer", wire.CallAnswer{Key: keyText.EncodeToString(b.key.Public())}, nil); err != nil {
		return id, secrets, err
	}
	if _, err = a.awaitCall(ctx, "the answer", func(c wire.Call) bool { return c.PeerKey != "" }); err != nil {
		return id, secrets, err
	}
	if err = a.post(ctx, id, "/key", map[string]string{"key": keyText.EncodeToString(a.key.Public())}, nil); err != nil {
		return id, secrets, err
	}
	c, err := b.awaitCall(ctx, "the caller's key", func(c wire.Call) bool { return c.PeerKey != "" })
	if err != nil {
		return id, secrets, err
	}
	return id, secrets, deriveSecrets(s, id, a, b, c, &secrets)
}

// deriveSecrets checks the caller's commitment, derives the secrets at both ends, and stores
// them in out if they are equal. It prints the code that users would compare.
func deriveSecrets(s *scenario.Story, id agree.Call, a, b *party, c wire.Call, out *agree.Secrets) error {
	shown, err1 := keyText.DecodeString(c.PeerKey)
	commit, err2 := keyText.DecodeString(c.Commit)
	if err := errors.Join(err1, err2); err != nil || len(commit) != agree.CommitSize {
		return fmt.Errorf("the node shows no key: %w", err)
	}
	if err := agree.CheckCommit(id, [agree.CommitSize]byte(commit), shown); err != nil {
		return err
	}
	hers, err1 := a.key.Agree(id, a.key.Public(), b.key.Public(), agree.Random{})
	his, err2 := b.key.Agree(id, shown, b.key.Public(), agree.Random{})
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	if hers != his {
		return errors.New("the two ends have different keys")
	}
	*out = hers
	s.Say("alpha", "accepted; both ends read the code %s", hers.Code())
	return nil
}

// connect opens the party's WebRTC connection to the node.
func (p *party) connect(ctx context.Context, id agree.Call, secrets agree.Secrets) error {
	other := agree.Callee - p.sender
	sealer, err := sframe.NewSealer(secrets.Base(p.sender), uint64(p.sender))
	opener := sframe.NewOpener()
	if err = errors.Join(err, opener.Add(uint64(other), secrets.Base(other))); err != nil {
		return err
	}
	if p.Client, err = rtctest.New(rtctest.Options{Sealer: sealer, Opener: opener}); err != nil {
		return err
	}
	offer, err := p.Offer()
	if err != nil {
		return err
	}
	var answer struct{ SDP string }
	if err := p.post(ctx, id, "/media", map[string]string{"sdp": offer}, &answer); err != nil {
		return err
	}
	return p.Accept(ctx, answer.SDP)
}

// speak sends audio from both ends until each has decrypted callFrames frames.
func speak(ctx context.Context, ends ...*party) error {
	talk, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for _, p := range ends {
		wg.Go(func() { p.Talk(talk, func() []byte { return bytes.Repeat([]byte{0x78}, 80) }) })
	}
	defer wg.Wait()
	defer stop()
	return scenario.Poll(ctx, "the two to hear each other", func() (bool, error) {
		return ends[0].Counts().Opened >= callFrames && ends[1].Counts().Opened >= callFrames, nil
	})
}

func printForwarded(ctx context.Context, s *scenario.Story) error {
	var h wire.Health
	if err := s.Alpha.API.Do(ctx, "GET", "/v1/health", nil, &h); err != nil {
		return err
	}
	s.Say("alpha", "calls %d, %d packets forwarded, no key of them here", h.Calls.Running, h.Calls.Forwarded)
	return nil
}

// printCallRecord waits until the party's history has an entry for the call, and prints it.
func printCallRecord(ctx context.Context, s *scenario.Story, p *party) error {
	return scenario.Poll(ctx, "the record of the call", func() (bool, error) {
		inbox, err := p.api.Inbox(ctx)
		for _, m := range inbox {
			if m.Type == "call" {
				s.Say("alpha", "%s has the record of the call from %s, %s", p.name, m.From.Name, m.State)
				return true, nil
			}
		}
		return false, err
	})
}
