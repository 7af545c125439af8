package frameauth

import (
	"slices"
	"time"

	"outrider/mesh/internal/limit"
)

// A revoked node keeps its old secrets, and anybody can repeat a recording. Neither may spend
// what members need. So each secret has its own budgets, and a recording is dropped before it
// is charged.

const (
	strangerCost    = 5 * time.Millisecond // of a false signature; a hello or a chain costs four times as much
	helloBurst      = 256
	oldSecretWeight = 8 // multiplies the costs under all but the newest two secrets, to bound their sum
	maxRecentFrames = 4096
	minHandoverTime = 10 * time.Minute
)

// A secretBudget limits the work that frames under one network secret cause before their sender
// is proven.
type secretBudget struct {
	strangers, forgeries limit.Bucket
	recent               recentFrames
	answerUntil          time.Duration // for an old secret: the end of the hand-over that uses it
}

// An airtimeBudget limits the frames that others can make this node send. The newest secret has
// one, and the old secrets share another.
type airtimeBudget struct{ hellos, whos limit.Bucket }

func (e *Endpoint) isOld(k *groupKey) bool { return k.mark != e.keys[0].mark }

func (e *Endpoint) airtime(k *groupKey) *airtimeBudget {
	if e.isOld(k) {
		return &e.oldAirtime
	}
	return &e.newestAirtime
}

func (e *Endpoint) weight(k *groupKey) time.Duration {
	if slices.Index(e.keys, k) > 1 {
		return oldSecretWeight
	}
	return 1
}

// chargeStranger pays for checking a hello or a chain. It returns false if the budget is spent.
func (e *Endpoint) chargeStranger(now time.Duration, k *groupKey) bool {
	weight := e.weight(k)
	return k.strangers.Allow(now, 4*strangerCost*weight, helloBurst/int(weight))
}

// extendHandover lets questions under k be answered for as long as a hand-over can take. An
// answer reveals the node's id, so an old secret gets none at other times.
func (e *Endpoint) extendHandover(now time.Duration, k *groupKey) {
	k.answerUntil = now + max(minHandoverTime, 128*e.period())
}

func (e *Endpoint) answersUnder(now time.Duration, k *groupKey) bool {
	return !e.isOld(k) || now < k.answerUntil
}

// answerPlanned reports whether a question under key needs no answer of its own. An answer that
// waits for the budget of the old secrets does not serve a question under the newest.
func (e *Endpoint) answerPlanned(now time.Duration, k kind, key *groupKey) bool {
	return slices.ContainsFunc(e.plans, func(p plan) bool {
		return p.kind == k && (e.isOld(key) || !e.isOld(p.key) || p.due <= now+e.cfg.Window())
	})
}

// roomForQuestion bounds the planned questions, separately for each airtime budget.
func (e *Endpoint) roomForQuestion(key *groupKey) bool {
	planned := 0
	for _, p := range e.plans {
		if e.isOld(p.key) == e.isOld(key) {
			planned++
		}
	}
	return planned < maxSessions
}

// isRecording remembers a frame, and reports whether it was first heard more than a period ago.
// Within a period it may be one of the copies that a sender makes on a lossy channel.
func (e *Endpoint) isRecording(now time.Duration, f frame) bool {
	first, _ := f.key.recent.add(now, f.mac)
	return now-first > e.period()
}

// keepEarly keeps a frame until its sender's hello arrives. A full queue drops frames under old
// secrets first.
func (e *Endpoint) keepEarly(a arrival) {
	if slices.ContainsFunc(e.early, func(o arrival) bool { return o.mac == a.mac }) {
		return
	}
	e.early = append(e.early, a)
	if len(e.early) > maxEarly {
		i := max(0, slices.IndexFunc(e.early, func(o arrival) bool { return e.isOld(o.key) }))
		e.early = slices.Delete(e.early, i, i+1)
	}
}

// recentFrames recognises repetitions of the frames that no replay window covers: those of
// unknown sessions, and unsigned ones. Their counters must not move a window, because any holder
// of the secret could push it past the real sender. The zero value is empty.
type recentFrames struct {
	macs  [][packetMAC]byte
	heard []time.Duration
	next  int // the oldest entry, once there are maxRecentFrames
}

// add remembers a frame, and returns when it was first heard.
func (r *recentFrames) add(now time.Duration, mac [packetMAC]byte) (first time.Duration, isNew bool) {
	switch i := slices.Index(r.macs, mac); {
	case i >= 0:
		return r.heard[i], false
	case len(r.macs) < maxRecentFrames:
		r.macs = append(r.macs, mac)
		r.heard = append(r.heard, now)
	default:
		r.macs[r.next], r.heard[r.next] = mac, now
		r.next = (r.next + 1) % maxRecentFrames
	}
	return now, true
}

// isRepetition remembers a frame, and reports whether it was heard before.
func (f frame) isRepetition(now time.Duration) bool {
	_, isNew := f.key.recent.add(now, f.mac)
	return !isNew
}
