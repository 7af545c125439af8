// Package step declares the mesh machine's outputs, events, store operations and counters, and
// the Env through which its components read the time and emit them.
package step

import (
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/internal/frame"
	"outrider/mesh/reconcile"
)

// An Env is what all components share during a step: the configuration, the time, and
// the outputs and counters that the step produces. It refers to no component.
type Env struct {
	Config     Config
	Limits     Limits // those of the configuration, with defaults filled in
	Generation Generation
	Now        Time
	Count      Counters
	Keys       BusyTime // of the bundles with conversation keys that neighbours bring
	out        []Output
}

// New returns an environment at time zero.
func New(c Config) *Env {
	return &Env{Config: c, Limits: c.Limits.withDefaults(), Generation: GenerationOf(c.Generation, c.Salt), Count: Counters{Dropped: map[Reason]uint64{}}}
}

// Advance moves the time forward. It ignores an earlier time.
func (env *Env) Advance(now Time) { env.Now = max(env.Now, now) }

// Outputs returns what was emitted since the last call. The next step reuses the slice.
func (env *Env) Outputs() []Output {
	out := env.out
	env.out = out[:0]
	return out
}

// Emit appends an output to the current step.
func (env *Env) Emit(o Output) { env.out = append(env.out, o) }

// Event emits an event for subscribers.
func (env *Env) Event(e Event) { env.Emit(Emit{e}) }

// Free returns a payload token to the driver. Token 0 holds nothing.
func (env *Env) Free(t Token) {
	if t != 0 {
		env.Emit(Free{t})
	}
}

// Drop counts a dropped bundle or frame.
func (env *Env) Drop(r Reason) { env.Count.Dropped[r]++ }

// Lifetime returns a bundle's lifetime in seconds, capped by the network's ceiling unless it
// is a control object.
func (env *Env) Lifetime(h bundle.Header) uint32 {
	d := h.Lifetime
	if h.Kind != bundle.KindControl {
		d = min(d, env.Limits.Ceiling)
	}
	return uint32(d / time.Second)
}

// Features returns the feature bits that this node announces in STATE.
func (env *Env) Features() uint64 {
	switch {
	case env.Config.Blind && env.Config.ReadsAll:
		return frame.FeatureRoute // it gets no network secrets
	case env.Config.Blind:
		return frame.FeatureSwarm // a USB drive takes what fits and is soon gone, so it is not invited
	}
	var all uint64 = frame.FeatureDirect | frame.FeatureGather | frame.FeatureGeneration | frame.FeatureRoute | frame.FeatureRecall | frame.FeatureSwarm |
		frame.FeatureSeries | frame.FeatureSpare | frame.FeatureFull | frame.FeatureTimedAck
	if env.Config.Early && !env.Config.Opsec {
		all |= frame.FeatureEarly
	}
	if env.Config.Live {
		return all | frame.FeatureLive
	}
	return all
}

// A Generation identifies a version of the network secret, whose salt determines short ids and tag
// hashes.
type Generation struct {
	Number uint64
	Mark   uint32 // hash of the salt: two admins may each have issued the same number
}

// GenerationOf returns the generation with the given number and salt.
func GenerationOf(generation uint64, salt reconcile.Salt) Generation {
	return Generation{generation, uint32(salt.Hash(nil))}
}

// SetGeneration switches to another generation of the network secret.
func (env *Env) SetGeneration(number uint64, salt reconcile.Salt) {
	env.Config.Salt = salt
	env.Config.Generation = number
	env.Generation = GenerationOf(number, salt)
}
