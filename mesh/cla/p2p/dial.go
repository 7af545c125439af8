package p2p

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"syscall"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/crowd"
	"outrider/mesh/identity"
)

// linkRetries bounds how often Dial connects anew because a connection ended
// before it became a link.
const linkRetries = 3

// Dial implements cla.Layer. Addresses are "host:port", best first. There is
// no back-off in here: whoever calls decides how often a silent peer is worth
// the air.
func (l *Layer) Dial(ctx context.Context, id identity.NodeID, addrs []string) error {
	ctx, leave, err := l.join(ctx)
	if err != nil {
		return err
	}
	defer leave()
	if !l.allowed(id) {
		return fmt.Errorf("p2p: dial %s: peer is switched off: %w", id.Short(), cla.ErrRefused)
	}
	for range linkRetries {
		mine, err := l.turn(ctx, id)
		if mine {
			err = l.connect(ctx, id, addrs)
			l.endTurn(id)
		}
		if l.Connected(id) { // or they dialled meanwhile
			return nil
		}
		if err != nil && !errors.Is(err, errDuplicate) {
			return fmt.Errorf("p2p: dial %s: %w", id.Short(), err)
		}
	}
	// The last connection may still become a link.
	mine, err := l.turn(ctx, id)
	if mine {
		l.endTurn(id)
		err = fmt.Errorf("connected, but no link came up: %w", cla.ErrUnreachable)
	}
	if err != nil {
		return fmt.Errorf("p2p: dial %s: %w", id.Short(), err)
	}
	return nil
}

// join makes ctx end with Run, and Run wait for the caller.
func (l *Layer) join(ctx context.Context) (context.Context, func(), error) {
	run, leave, err := l.enter()
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(run, cancel)
	return ctx, func() {
		stop()
		cancel()
		leave()
	}, nil
}

// turn waits until there is a live link, and reports false, or nothing is
// under way to one, and reports true: it is the caller's turn to dial, until
// it calls endTurn.
func (l *Layer) turn(ctx context.Context, id identity.NodeID) (mine bool, err error) {
	for {
		l.mu.Lock()
		p := l.peer(id)
		if p.live != nil {
			l.mu.Unlock()
			return false, nil
		}
		if !p.dialing && l.usable(p) == 0 && p.opening == nil {
			p.dialing = true
			l.mu.Unlock()
			return true, nil
		}
		changed := p.changed
		l.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
}

func (l *Layer) endTurn(id identity.NodeID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.peer(id)
	p.dialing = false
	p.wake()
	l.tidy(id, p)
}

// connect makes an admitted connection to the first address that has the
// peer.
func (l *Layer) connect(ctx context.Context, id identity.NodeID, addrs []string) error {
	return l.each(ctx, id, addrs, func(ctx context.Context, s session) error {
		c := l.newConn(s, true)
		stop := context.AfterFunc(ctx, c.Close)
		err := c.introduce(ctx)
		if !stop() && err == nil {
			err = ctx.Err()
		}
		if err != nil {
			c.Close()
			if c.timer != nil {
				l.forget(c)
			}
			return err
		}
		l.crowd.Vouch(crowd.Of(c.Addr()))
		l.wg.Go(func() { l.attend(c) })
		return nil
	})
}

// FetchRoot returns the root record that the node id at one of addrs serves.
// It proves nothing but that this node serves it: the caller knows the hash.
func (l *Layer) FetchRoot(ctx context.Context, id identity.NodeID, addrs []string) ([]byte, error) {
	ctx, leave, err := l.join(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	var root []byte
	err = l.each(ctx, id, addrs, func(ctx context.Context, s session) (err error) {
		defer s.Close()
		stop := context.AfterFunc(ctx, s.Close)
		defer stop()
		root, err = fetchRoot(ctx, s)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("p2p: fetch root from %s: %w", id.Short(), err)
	}
	return root, nil
}

// Ask finds out who answers at addr ("host:port"), and with which root record,
// for one who knows an address of the network but no node there.
func (l *Layer) Ask(ctx context.Context, addr string) (id identity.NodeID, root []byte, err error) {
	ctx, leave, err := l.join(ctx)
	if err != nil {
		return id, nil, err
	}
	defer leave()
	s, err := l.patiently(ctx, addr, func(ctx context.Context) (session, error) { return l.dialTCP(ctx, identity.NodeID{}, addr) })
	if err != nil {
		return id, nil, fmt.Errorf("p2p: ask at %s: %w", addr, err)
	}
	defer s.Close()
	ctx, cancel := context.WithTimeout(ctx, l.dialProfile(addr).HelloTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, s.Close)
	defer stop()
	if root, err = fetchRoot(ctx, s); err != nil {
		return id, nil, fmt.Errorf("p2p: ask at %s: %w", addr, err)
	}
	return s.Peer(), root, nil
}

func fetchRoot(ctx context.Context, s session) ([]byte, error) {
	st, err := s.Open(ctx)
	if err != nil {
		return nil, err
	}
	if err := propose(st, protoRoot, nil); err != nil {
		return nil, err
	}
	r := bufio.NewReaderSize(st, readBuffer)
	if err := agreed(r, protoRoot); err != nil {
		return nil, err
	}
	return readBlock(r, maxRoot)
}

// each secures a connection to the addresses in turn until use succeeds with
// one. A refusal ends it: the peer was there.
func (l *Layer) each(ctx context.Context, id identity.NodeID, addrs []string, use func(context.Context, session) error) error {
	if !l.allowed(id) {
		return fmt.Errorf("peer is switched off: %w", cla.ErrRefused)
	}
	errs := []error{cla.ErrUnreachable}
	for _, addr := range addrs {
		err := l.secured(ctx, id, addr, use)
		if err == nil || errors.Is(err, cla.ErrRefused) || errors.Is(err, errDuplicate) {
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		errs = append(errs, fmt.Errorf("%s: %v", addr, err))
	}
	return errors.Join(errs...)
}

// secured connects to one address and calls use within the time that a
// stranger has.
func (l *Layer) secured(ctx context.Context, id identity.NodeID, addr string, use func(context.Context, session) error) error {
	done, err := l.queue(ctx, addr)
	if err != nil {
		return err
	}
	defer done()
	timed := func(s session) error {
		ctx, cancel := context.WithTimeout(ctx, l.dialProfile(addr).HelloTimeout)
		defer cancel()
		err := use(ctx, s)
		if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			l.stalls.note(addr)
		}
		return err
	}
	s, err := l.patiently(ctx, addr, func(ctx context.Context) (session, error) { return l.dialFastest(ctx, id, addr) })
	if err != nil {
		return err
	}
	err = timed(s)
	if _, quick := s.(*quicSession); err == nil || !quick || ctx.Err() != nil || errors.Is(err, cla.ErrRefused) || errors.Is(err, errDuplicate) {
		return err
	}
	// On QUIC the dialler is connected before the other side has judged: its
	// door may be full, put us out for our own attempt on TCP, or not like our
	// certificate by its clock. TCP has none of that.
	s, err = l.patiently(ctx, addr, func(ctx context.Context) (session, error) { return l.dialTCP(ctx, id, addr) })
	if err != nil {
		return err
	}
	return timed(s)
}

// patiently dials, again if the door there was full.
func (l *Layer) patiently(ctx context.Context, addr string, dial func(context.Context) (session, error)) (s session, err error) {
	err = errBusy
	for try := 0; errors.Is(err, errBusy) && try <= busyRetries; try++ {
		if try > 0 && !pause(ctx, jitter(busyPause<<(try-1))) {
			return nil, ctx.Err()
		}
		dctx, cancel := context.WithTimeout(ctx, l.dialProfile(addr).DialTimeout)
		began := time.Now()
		s, err = dial(dctx)
		l.stalls.dialled(addr, err != nil && (isTimeout(err) || errors.Is(dctx.Err(), context.DeadlineExceeded)), err == nil && time.Since(began) < quicLead)
		cancel()
	}
	return s, err
}

// jitter returns between d/2 and 3d/2, so that two nodes that met at a door
// do not meet there again.
func jitter(d time.Duration) time.Duration { return d/2 + rand.N(d) }

// dialFastest connects over QUIC if the profile has it, and over TCP when
// that fails or takes long.
func (l *Layer) dialFastest(ctx context.Context, id identity.NodeID, addr string) (session, error) {
	q := l.quicPort()
	if q == nil || !l.dialProfile(addr).QUIC {
		return l.dialTCP(ctx, id, addr)
	}
	type result struct {
		s   session
		err error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	quicDone, tcpDone := make(chan result, 1), make(chan result, 1)
	l.wg.Go(func() {
		s, err := q.dial(ctx, id, addr)
		quicDone <- result{s, err}
	})
	var first result
	select {
	case first = <-quicDone:
		if first.err == nil {
			return first.s, nil
		}
		return l.dialTCP(ctx, id, addr)
	case <-time.After(quicLead):
	}
	l.wg.Go(func() {
		s, err := l.dialTCP(ctx, id, addr)
		tcpDone <- result{s, err}
	})
	other := tcpDone
	select {
	case first = <-quicDone:
	case first = <-tcpDone:
		other = quicDone
	}
	if first.err != nil && !errors.Is(first.err, syscall.ECONNREFUSED) { // refused: the node is not up
		first = <-other
		other = nil
	}
	cancel()
	if other != nil {
		l.wg.Go(func() {
			if late := <-other; late.err == nil {
				late.s.Close()
			}
		})
	}
	return first.s, first.err
}
