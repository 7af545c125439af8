package roster

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"outrider/mesh/identity"
	"outrider/offline/policy"
)

const (
	// maxScopes is how many scopes (names of security groups) one admin's policies may have,
	// among those pushed over the mesh. It exceeds the number of security groups in a network.
	maxScopes = 128
	// configSlots is how many versions with one scope and issuer can coexist. A version's hash
	// selects its slot, and only versions in the same slot replace each other. If an issuer
	// signs two versions under one number, then in three cases out of four both reach every
	// node, and every node detects the conflict.
	configSlots = 4
	// maxConfigs is how many versions of one issuer are kept. Each restore of the issuer's node
	// from a backup starts a new branch of versions, with slots of its own.
	maxConfigs = 2 * maxScopes * configSlots
)

// Config returns the control object that pushes a signed policy over the mesh.
func Config(c identity.SignedConfig) Object {
	o := object{config: c}
	o.placeConfig()
	return Object{Kind: KindConfig, Subject: o.subject, Number: c.Sequence, Body: c.Raw()}
}

func (o *object) parseConfig() (err error) {
	if o.config, err = identity.ParseConfig(o.body); err != nil {
		return err
	}
	if o.config.Handout != identity.Pushed {
		return fmt.Errorf("a policy that was exported, not sent over the mesh: %w", identity.ErrRole)
	}
	o.placeConfig()
	return nil
}

// placeConfig sets a policy object's subject, number and signer. The subject and number decide
// which objects replace each other.
func (o *object) placeConfig() {
	slot := sha256.Sum256(o.config.Raw())[0] % configSlots
	o.subject = append(append([]byte(o.config.Scope), o.config.Issuer[:]...), slot)
	if branch := policy.Branch(o.config); branch != 0 {
		o.subject = binary.BigEndian.AppendUint32(o.subject, branch)
	}
	o.number, o.signer = o.config.Sequence, o.config.Issuer
}

// roomForConfig reports whether o is within the limits on how many policies one admin key can
// make every node store.
func (s *state) roomForConfig(o *object) bool {
	scopes, others := map[string]bool{o.config.Scope: true}, 0
	for _, old := range s.lookup.byKind[KindConfig] {
		if old.config.Issuer == o.config.Issuer && !bytes.Equal(old.subject, o.subject) {
			others++
			scopes[old.config.Scope] = true
		}
	}
	return len(scopes) <= maxScopes && others < maxConfigs
}

// A ConfigObject is a valid pushed policy with its issuer's certificate chain.
type ConfigObject struct {
	Config identity.SignedConfig
	Chain  identity.Chain
}

// Configs returns the pushed policies whose issuers are not revoked, ordered by scope and
// number. A policy is included even if its issuer's certificate has expired: a node must not
// lose its rules because of a date.
func (r *register) Configs() []ConfigObject {
	r.mu.RLock()
	defer r.mu.RUnlock()
	var out []ConfigObject
	for _, o := range r.state.lookup.byKind[KindConfig] {
		if !r.state.fallen(o) {
			out = append(out, ConfigObject{o.config, slices.Clone(o.chain)})
		}
	}
	slices.SortFunc(out, func(a, b ConfigObject) int {
		if c := strings.Compare(a.Config.Scope, b.Config.Scope); c != 0 {
			return c
		}
		return compareNumbers(a.Config, b.Config)
	})
	return out
}

func compareNumbers(a, b identity.SignedConfig) int {
	switch {
	case a.Sequence < b.Sequence:
		return -1
	case a.Sequence > b.Sequence:
		return 1
	}
	x, y := a.Hash(), b.Hash()
	return slices.Compare(x[:], y[:])
}

// AdminChain returns the chain of the admin key with the given id, or nil if it is unknown, and
// whether a key in the chain was revoked.
func (r *register) AdminChain(id identity.KeyID) (chain identity.Chain, revoked bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	c := r.state.issuers[id]
	if c.Leaf().Class != identity.ClassAdmin {
		return nil, r.state.revoked[id]
	}
	return slices.Clone(c), r.state.chainRevoked(c)
}
