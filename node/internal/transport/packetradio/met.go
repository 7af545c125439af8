package packetradio

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"outrider/mesh/cla/p2p"
	"outrider/mesh/identity"
)

const maxMet = 64

type introduction struct {
	Node  identity.NodeID
	Chain []byte
}

// met has the certificate chains of the nodes last admitted over IP. Sending one over LoRa takes about ten seconds.
type met struct {
	changed chan struct{}

	mu   sync.Mutex
	list []introduction // oldest first
}

func (m *met) add(node identity.NodeID, chain []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if i := slices.IndexFunc(m.list, func(in introduction) bool { return in.Node == node }); i >= 0 {
		if bytes.Equal(m.list[i].Chain, chain) {
			return
		}
		m.list = slices.Delete(m.list, i, i+1)
	}
	m.list = append(m.list[max(len(m.list)-maxMet+1, 0):], introduction{node, bytes.Clone(chain)})
	select {
	case m.changed <- struct{}{}:
	default:
	}
}

func (m *met) all() []introduction {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.list)
}

func (m *met) chains() map[identity.NodeID][]byte {
	out := map[identity.NodeID][]byte{}
	for _, in := range m.all() {
		out[in.Node] = in.Chain
	}
	return out
}

// Remembering returns an admission that tells the radios whom it has admitted.
func (s *Service) Remembering(a p2p.Admission) p2p.Admission { return remembering{a, s.met} }

type remembering struct {
	p2p.Admission
	met *met
}

func (r remembering) Admit(peer identity.NodeID, hello []byte) (time.Time, error) {
	until, err := r.Admission.Admit(peer, hello)
	if err == nil {
		r.met.add(peer, hello)
	}
	return until, err
}
