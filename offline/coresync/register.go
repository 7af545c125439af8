package coresync

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"outrider/mesh/identity"
)

// A node tells the core which mesh node uses its credentials, and passes on its network's
// signed revocations. CORE.md specifies this in section 8.

// errRevoked means that the core has a signed revocation of a node that used these credentials.
var errRevoked = fmt.Errorf("%w: these credentials belong to a revoked node; ask the core's operator for new ones", ErrRefused)

// Membership is a node's place in its network. None of it is secret.
type Membership struct {
	Network identity.NetworkID
	Root    identity.PublicKey
	Node    identity.NodeID
	Proofs  func() [][]byte        // the roster's proofs of revocations
	Changed func() <-chan struct{} // returns a channel that is closed when they may have changed
}

// A binding names a mesh node: network id, root key and node id.
type binding [bindingBytes]byte

// A networkKey is the network id and the root key in a binding. Proofs count only under both,
// so whoever claims a false root key affects nobody else.
type networkKey [64]byte

const (
	bindingBytes = 96
	proofIDBytes = 16
)

func (m *Membership) binding() []byte { return slices.Concat(m.Network[:], m.Root[:], m.Node[:]) }

func (b binding) network() networkKey      { return networkKey(b[:]) }
func (b binding) node() identity.PublicKey { return identity.PublicKey(b[len(networkKey{}):]) }

type proofID [proofIDBytes]byte

func proofIDOf(proof []byte) proofID {
	sum := sha256.Sum256(proof)
	return proofID(sum[:])
}

var errNotRegistered = errors.New("coresync: the core refuses to register this node: give each node its own credentials")

// register binds the session's credentials to m, and uploads the proofs that the core lacks.
func (s *session) register(m *Membership, proofs [][]byte) error {
	for part := range slices.Chunk(proofs, maxListed) {
		q := question{Ask: askRegister, Name: m.binding()}
		for _, proof := range part {
			id := proofIDOf(proof)
			q.ID = append(q.ID, id[:]...)
		}
		lacking, err := s.ask(s.ctx, q)
		if err != nil {
			return err
		}
		if lacking.Verdict == verdictForged {
			return errNotRegistered
		}
		for _, i := range chunksOf(lacking.Data, len(part)) {
			if _, err := s.ask(s.ctx, question{Ask: askProve, Name: m.binding(), Data: part[i]}); err != nil {
				return err
			}
		}
	}
	return nil
}

// keepRegistered registers now, and again whenever the proofs change, until the session ends. It
// runs beside the mail, so that FLASH does not wait for it.
func (e *Edge) keepRegistered(s *session) {
	m := e.cfg.Member
	if m == nil || !s.access.Load() {
		return
	}
	var confirmed [][]byte
	for delay := retryWait; s.ctx.Err() == nil; pause(s.ctx, s.ctx, delay) {
		changed := m.Changed()
		proofs := m.Proofs()
		if !slices.EqualFunc(proofs, confirmed, bytes.Equal) {
			if err := s.register(m, proofs); err != nil {
				if errors.Is(err, errNotRegistered) && delay == retryWait {
					e.log.Warn("the core does not take the network's revocations", "err", err)
				}
				e.log.Debug("the core has not taken the network's revocations; retrying", "err", err)
				delay = min(2*delay, fullRetryMax)
				continue
			}
		}
		confirmed, delay = proofs, retryWait
		select {
		case <-s.ctx.Done():
		case <-changed:
		}
	}
}

// greet sends hello. A node that is refused as revoked shows its proofs and tries again: they may
// remove the admin whose stolen key has revoked it.
func (s *session) greet(m *Membership) error {
	err := s.hello()
	if !errors.Is(err, errRevoked) || m == nil || s.register(m, m.Proofs()) != nil {
		return err
	}
	return s.hello()
}
