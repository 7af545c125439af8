// Package trust applies the roster and the network secret to the mesh: it admits neighbours,
// judges control objects, hands over and rotates secrets, and drops the links of revoked nodes.
// Start with [Admission], [Secrets] and [Rotation].
package trust

import (
	"fmt"
	"log/slog"
	"sync"
	"time"

	"outrider/mesh/cla/p2p"
	"outrider/mesh/identity"
	"outrider/node/home"
	"outrider/offline/roster"
)

// Secrets exchanges generations of the network secret with neighbours.
type Secrets struct {
	home   *home.Home
	roster *roster.Roster
	now    func() time.Time
	log    *slog.Logger

	taking  sync.Mutex
	changed chan struct{} // 1 deep
}

var _ p2p.Secrets = (*Secrets)(nil)

// NewSecrets returns the secrets of a data directory.
func NewSecrets(h *home.Home, r *roster.Roster, now func() time.Time, log *slog.Logger) *Secrets {
	return &Secrets{home: h, roster: r, now: now, log: log, changed: make(chan struct{}, 1)}
}

func (s *Secrets) Held() []byte { return s.roster.HeldSecrets() }

func (s *Secrets) Give(peer identity.NodeID, held []byte) ([]byte, error) {
	return s.roster.GiveSecretsTo(peer, held)
}

// Take stores new secrets before anything is encrypted with them.
func (s *Secrets) Take(peer identity.NodeID, given []byte) error {
	s.taking.Lock() // several neighbours give the same at once
	defer s.taking.Unlock()
	news, err := s.roster.ReadSecrets(given)
	if err != nil || len(news) == 0 {
		return err
	}
	if err := s.home.AddGenerations(news, s.now()); err != nil {
		return fmt.Errorf("node: keep network secret: %w", err)
	}
	for i := range news {
		news[i].From = peer
	}
	s.Learn(news)
	s.log.Info("network secret handed over", "peer", peer.Short(), "generation", news[0].Secret.Generation)
	return nil
}

// Learn tells the roster of stored secrets, and wakes the Rotation.
func (s *Secrets) Learn(news []roster.Generation) {
	for _, g := range news {
		s.roster.AddGeneration(g)
	}
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// Rejoined applies a join that was made while the node runs. After an invalid one, the
// node has a new certificate and maybe a new network secret.
func (s *Secrets) Rejoined() error {
	m := s.home.Network()
	chain, err := identity.ParseChain(m.Chain)
	if err == nil {
		err = s.roster.SetOwn(chain)
	}
	if err != nil {
		return fmt.Errorf("node: join: own certificate: %w", err)
	}
	s.Learn(m.Generations())
	return nil
}
