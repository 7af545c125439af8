// Package audit replicates the audit log and the policy history between admins' nodes. A
// network with one admin sends nothing. PROTOCOL.md has the formats and limits. Start with
// [New], which returns the [Service].
package audit

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/home"
	"outrider/node/internal/base/sleep"
	"outrider/node/internal/base/space"
	"outrider/offline/roster"
)

// maxWaiting bounds the bundles that wait to be read, or for their admin's certificate.
const maxWaiting = 1024

// Deps are what a Service needs of its node.
type Deps struct {
	Home     *home.Home
	Roster   *roster.Roster
	Agent    *mesh.Shell
	Budget   space.Budget
	Log      *slog.Logger
	Interval time.Duration // how long actions gather before they are sent together

	Wake     func() // somebody may now want a link
	NameOf   func(admin identity.KeyID) (name, id string)
	Policies func() ([][]byte, error) // issued here
	Remember func(policies [][]byte)
}

// A Service is safe for concurrent use.
type Service struct {
	d Deps

	mu      sync.Mutex
	replica replica // its store is opened when needed

	inbox   sync.Mutex // never held while waiting: the agent waits for its subscribers
	secrets map[identity.Tag]identity.NetworkSecret
	arrived []mesh.Arrived

	// These are Run's alone.
	early  []mesh.Arrived
	admins admins
}

// New returns a Service.
func New(d Deps) *Service { return &Service{d: d, secrets: map[identity.Tag]identity.NetworkSecret{}} }

func (s *Service) currentAdmins() admins {
	all := admins{}
	for _, a := range s.d.Roster.Admins() {
		for _, node := range a.Boards {
			all[node] = all[node] || !a.Removed && !s.d.Roster.KeyRevoked(node.PublicKey())
		}
	}
	return all
}

// load opens the store. The lock is held.
func (s *Service) load() (err error) {
	if s.replica.store == nil {
		s.replica.store, err = openStore(s.d.Home, s.d.Budget)
	}
	return err
}

// Run serves until ctx ends. No failure here stops the node.
func (s *Service) Run(ctx context.Context) error {
	var hearing sync.WaitGroup
	defer hearing.Wait()
	listen := sync.OnceFunc(func() {
		events := s.d.Agent.Events()
		hearing.Go(func() { s.hear(ctx, events) })
	})
	for failed := false; ctx.Err() == nil; {
		changed := s.d.Roster.Changed()
		if s.d.Home.IsAdmin() && len(s.currentAdmins().others(s.d.Home.ID())) > 0 {
			listen()
			err := s.tick(ctx)
			if err != nil && !failed && ctx.Err() == nil {
				s.d.Log.Warn("cannot share the audit log with other admins", "err", err)
			}
			failed = err != nil
		} else {
			select {
			case <-ctx.Done():
			case <-changed:
			}
		}
		sleep.For(ctx, s.d.Interval)
	}
	return nil
}

func (s *Service) hear(ctx context.Context, events *mesh.Subscription) {
	defer events.Close()
	for ctx.Err() == nil {
		e, err := events.Next(ctx)
		if err != nil {
			return
		}
		if a, ok := e.(mesh.Arrived); ok {
			s.inbox.Lock()
			if _, ours := s.secrets[a.Tag]; ours && len(s.arrived) < maxWaiting {
				s.arrived = append(s.arrived, a)
			}
			s.inbox.Unlock()
		}
	}
}

// collect watches the tags of new network secrets, and returns what has arrived.
func (s *Service) collect() (arrived []mesh.Arrived) {
	var tags []identity.Tag
	secrets := s.d.Roster.Secrets()
	s.inbox.Lock()
	for _, secret := range secrets {
		if _, known := s.secrets[tagOf(secret)]; !known {
			s.secrets[tagOf(secret)] = secret
			tags = append(tags, tagOf(secret))
		}
	}
	arrived, s.arrived = s.arrived, nil
	s.inbox.Unlock()
	if tags != nil {
		s.d.Agent.Watch(tags, nil)
	}
	return arrived
}

func (s *Service) tick(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.load(); err != nil {
		return err
	}
	arrived, now := s.collect(), s.currentAdmins()
	changed := !maps.Equal(now, s.admins)
	if changed {
		s.replica.meet(now)
		s.admins = now
		arrived = append(s.early, arrived...)
		s.early = nil
	}
	var failures error
	for _, a := range arrived {
		failures = cmp.Or(failures, s.read(ctx, a))
	}
	var policies [][]byte
	entries, _, err := s.replica.unshared()
	if err == nil && (changed || len(entries) > 0) {
		policies, err = s.d.Policies()
	}
	made, errMade := s.replica.extend(entries, policies)
	return cmp.Or(failures, err, errMade, s.send(ctx, s.replica.tick(time.Now(), s.life(), made)))
}

// read takes in a bundle. One that only tells a vector or segments stays unconsumed, so
// that after a restart the node still knows what it lacks.
func (s *Service) read(ctx context.Context, a mesh.Arrived) error {
	b, err := s.d.Agent.Load(ctx, a.ID)
	if err != nil {
		return nil // it has expired meanwhile
	}
	from, m, err := open(s.d.Home.Key(), s.secrets[a.Tag], b.Payload)
	if err != nil { // this node's own, or for earlier admins
		return s.d.Agent.Consumed(ctx, []bundle.ID{a.ID})
	}
	answers, policies, err := s.replica.receive(time.Now(), s.admins, from, m)
	s.d.Remember(policies)
	if errors.Is(err, errStranger) {
		s.early = append(slices.Delete(s.early, 0, max(0, len(s.early)+1-maxWaiting)), a)
		return nil
	}
	if err = cmp.Or(err, s.send(ctx, answers)); err == nil && m.Ask != nil {
		err = s.d.Agent.Consumed(ctx, []bundle.ID{a.ID})
	}
	return err
}

func (s *Service) life() time.Duration { return s.d.Roster.Root().Preset().MaxDelay() }

func (s *Service) send(ctx context.Context, all []message) error {
	for _, m := range all {
		secret := s.d.Roster.Secrets()[0]
		payload, err := seal(s.d.Home.Key(), secret, s.currentAdmins().others(s.d.Home.ID()), m)
		if err != nil {
			return err
		}
		var key bundle.PurgeKey
		rand.Read(key[:])
		tag := tagOf(secret)
		b, err := bundle.New(bundle.Header{Version: bundle.Version, Tag: tag, Lifetime: s.life(), Commitment: key.Commit(tag), Kind: bundle.KindMessage}, payload, 0)
		if err == nil {
			err = s.d.Agent.Submit(ctx, b, mesh.SubmitOptions{NoReceipt: true})
		}
		if err != nil {
			return err
		}
		s.d.Wake()
	}
	return nil
}
