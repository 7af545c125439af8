package frameauth

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"outrider/mesh/identity"
)

// acquainted returns endpoints on an IP channel that know each other.
func acquainted(t *testing.T, n int) (all []*Endpoint, trusts []*trust) {
	for i := range n {
		e, tr := start(t, i+1)
		e.rand = rand.New(rand.NewPCG(uint64(i), 2))
		all, trusts = append(all, e), append(trusts, tr)
	}
	broadcastAll(t, time.Second, all...)
	return all, trusts
}

func getNewSecret(t *testing.T, now time.Duration, e *Endpoint, tr *trust) {
	tr.keys = append([][]byte{bytes.Repeat([]byte{1}, 32)}, tr.keys...)
	if err := e.Recheck(now); err != nil {
		t.Fatal(err)
	}
}

// exchange lets a span pass in which the endpoints hear each other's frames unless lost says
// otherwise. It returns the kinds of the frames that were sent.
func exchange(t *testing.T, from, span time.Duration, all []*Endpoint, lost func() bool) (sent []kind) {
	for now := from; now < from+span; now += 10 * time.Millisecond {
		for _, sender := range all {
			frames, _, err := sender.Poll(now)
			if err != nil {
				t.Fatal(err)
			}
			for _, raw := range frames {
				f, _ := decrypt(sender.keys, raw)
				sent = append(sent, f.kind)
				for _, hearer := range all {
					if hearer != sender && !lost() {
						hearer.Open(now, now, raw)
					}
				}
			}
		}
	}
	return sent
}

func noLoss() bool { return false }

func TestSilentNodesGetANewSecretWhicheverFrameIsLost(t *testing.T) {
	for nth := range 24 {
		all, trusts := acquainted(t, 4)
		getNewSecret(t, time.Minute, all[0], trusts[0])
		receptions := 0
		exchange(t, time.Minute, 5*shortWindow(), all, func() bool {
			receptions++
			return receptions == nth
		})
		for i, e := range all {
			if len(e.keys) != 2 {
				t.Errorf("reception %d is lost: node %d has no new secret after five windows", nth, i)
			}
		}
	}
}

func TestNoSecretIsOfferedToNodesThatUseIt(t *testing.T) {
	all, trusts := acquainted(t, 2)
	getNewSecret(t, time.Minute, all[0], trusts[0])
	getNewSecret(t, time.Minute, all[1], trusts[1])
	all[0].Open(time.Minute, time.Minute, all[1].Seal([]byte("text")))
	all[1].Open(time.Minute, time.Minute, all[0].Seal([]byte("text")))
	if sent := exchange(t, time.Minute, 20*time.Second, all, noLoss); len(sent) > 0 {
		t.Errorf("frames of the kinds %v were sent", sent)
	}
}

func TestOffersToAnAbsentNodeEnd(t *testing.T) {
	all, trusts := acquainted(t, 2)
	getNewSecret(t, time.Minute, all[0], trusts[0])
	sent := exchange(t, time.Minute, time.Minute, all, func() bool { return true })
	if len(sent) != 1+ipOfferRepeats {
		t.Errorf("frames of the kinds %v were sent, want %d offers", sent, 1+ipOfferRepeats)
	}
}

// A withholder's grants are empty until it has the revocation that led to its newest secret.
type withholder struct {
	*trust
	hasRevocation bool
}

func (w *withholder) Give(peer identity.NodeID, held []byte) ([]byte, error) {
	if !w.hasRevocation {
		return nil, nil
	}
	return w.trust.Give(peer, held)
}

func TestAWithheldSecretFollowsItsRevocation(t *testing.T) {
	all, trusts := acquainted(t, 2)
	giver := &withholder{trust: trusts[0]}
	all[0].cfg.Trust = giver
	getNewSecret(t, time.Minute, all[0], trusts[0])
	exchange(t, time.Minute, 3*time.Second, all, noLoss)
	if len(all[1].keys) != 1 {
		t.Fatal("a withheld secret was handed over")
	}
	giver.hasRevocation = true
	now := time.Minute + 3*time.Second
	if err := all[0].Recheck(now); err != nil {
		t.Fatal(err)
	}
	exchange(t, now, 2*shortWindow(), all, noLoss)
	if len(all[1].keys) != 2 {
		t.Error("the secret has not followed the revocation within two windows")
	}
}

func TestAnOldHandOverIsNotReopened(t *testing.T) {
	all, trusts := acquainted(t, 2)
	getNewSecret(t, time.Minute, all[0], trusts[0])
	exchange(t, time.Minute, time.Second, all, noLoss) // the taker leaves before it uses the secret
	if err := all[0].Recheck(time.Hour); err != nil {
		t.Fatal(err)
	}
	if all[0].answersUnder(time.Hour, all[0].keys[1]) {
		t.Error("questions under the old secret are answered an hour after the hand-over")
	}
}

func TestANodeThatStartsDuringAHandOverGetsTheSecret(t *testing.T) {
	all, trusts := acquainted(t, 2)
	getNewSecret(t, time.Minute, all[0], trusts[0])
	exchange(t, time.Minute, 3*shortWindow()/2, all, noLoss)
	late, _ := start(t, 9)
	exchange(t, time.Minute+3*shortWindow()/2, 20*shortWindow(), append(all, late), noLoss)
	if len(late.keys) != 2 {
		t.Error("it has no new secret after 20 windows")
	}
}

func TestFramesThatPrecedeTheirSecretOpenOnce(t *testing.T) {
	all, trusts := acquainted(t, 3)
	sender, revoked, hearer := all[0], all[1], all[2]
	getNewSecret(t, time.Minute, sender, trusts[0])
	getNewSecret(t, time.Minute, revoked, trusts[1])
	now := 3 * time.Minute
	hearer.Open(now-unreadLife, now-unreadLife, sender.Seal([]byte("old")))
	flash := sender.Seal([]byte("flash"))
	for _, raw := range [][]byte{flash, flash, revoked.Seal([]byte("forged"))} {
		hearer.Open(now, now, raw)
	}
	hearer.cfg.Trust = refuser{trusts[2], revoked.cfg.Key.Public().NodeID()}
	getNewSecret(t, now, hearer, trusts[2])
	if got := hearer.Reopen(now); len(got) != 1 || string(got[0].Data) != "flash" {
		t.Errorf("the payloads are %v, want the recent one of the admitted node", got)
	}
}

func TestANodeThatAsksForASecretGuessesNoOlderOne(t *testing.T) {
	all, trusts := acquainted(t, 2)
	for i, e := range all {
		trusts[i].keys = append([][]byte{bytes.Repeat([]byte{2}, 32)}, trusts[i].keys...)
		if err := e.Recheck(time.Second); err != nil {
			t.Fatal(err)
		}
	}
	exchange(t, time.Second, time.Minute, all, noLoss)
	now := 2 * time.Minute
	broadcastAll(t, now, all...)
	getNewSecret(t, now, all[0], trusts[0])
	all[1].Open(now, now, all[0].Seal([]byte("flash")))
	sent := exchange(t, now, time.Second, all, noLoss)
	if !slices.Contains(sent, kindGrant) || slices.Contains(sent, kindHello) {
		t.Errorf("the hand-over takes the frames %v, want a grant and no hello", sent)
	}
}

func TestAHandoverThatCannotSucceedPausesTheChannelBriefly(t *testing.T) {
	all, trusts := acquainted(t, 3)
	const begin, step, span = time.Minute, 50 * time.Millisecond, 10 * time.Minute
	broadcastAll(t, begin, all...)
	all[0].cfg.Trust = &withholder{trust: trusts[0]}
	getNewSecret(t, begin, all[0], trusts[0])
	paused := make([]time.Duration, len(all))
	for now := begin; now < begin+span; now += step {
		all[0].Open(now, now, all[1].Seal([]byte("under the old secret")))
		exchange(t, now, step, all, noLoss)
		for i, e := range all {
			if until, _ := e.Handover(); now < until {
				paused[i] += step
			}
		}
	}
	for i, d := range paused {
		if d == 0 || d > span/20 {
			t.Errorf("node %d pauses for %v of %v, want some, and a twentieth at most", i, d, span)
		}
	}
}

func TestOffersOfInventedSecretsPauseTheChannelBriefly(t *testing.T) {
	all, _ := acquainted(t, 2)
	const begin, step, span = time.Minute, 50 * time.Millisecond, 10 * time.Minute
	broadcastAll(t, begin, all...)
	var paused time.Duration
	for now := begin; now < begin+span; now += step {
		var invented mark
		copy(invented[:], fmt.Sprint(now.Milliseconds()/50))
		for _, f := range fragments(invented[:], 100) {
			all[1].Open(now, now, all[0].seal(all[0].keys[0], kindNewer, f))
		}
		if until, _ := all[1].Handover(); now < until {
			paused += step
		}
	}
	if paused == 0 || paused > span/20 {
		t.Errorf("the node pauses for %v of %v, want some, and a twentieth at most", paused, span)
	}
}

func TestEachOfSeveralSecretsInARowGetsAPause(t *testing.T) {
	all, trusts := acquainted(t, 2)
	now := time.Minute
	broadcastAll(t, now, all...)
	for i := range byte(2 * pauseBurst) {
		trusts[0].keys = append([][]byte{bytes.Repeat([]byte{i + 1}, 32)}, trusts[0].keys...)
		if err := all[0].Recheck(now); err != nil {
			t.Fatal(err)
		}
		span := 3 * maxIPPause * shortWindow() / 2
		exchange(t, now, span, all, noLoss)
		for node, e := range all {
			if until, _ := e.Handover(); until <= now {
				t.Errorf("node %d makes no pause for secret %d", node, i)
			}
		}
		now += span
	}
}

func TestASecretFromElsewhereEndsTheRequest(t *testing.T) {
	all, trusts := acquainted(t, 2)
	now := time.Minute
	broadcastAll(t, now, all...)
	all[0].cfg.Trust = &withholder{trust: trusts[0]}
	getNewSecret(t, now, all[0], trusts[0])
	exchange(t, now, shortWindow(), all, noLoss)
	now += shortWindow()
	if _, outdated := all[1].Handover(); !outdated {
		t.Fatal("the node does not ask for the secret")
	}
	getNewSecret(t, now, all[1], trusts[1])
	if _, outdated := all[1].Handover(); outdated {
		t.Error("the node has the secret, but still withholds its data")
	}
}

// A refuser admits all nodes but one.
type refuser struct {
	*trust
	node identity.NodeID
}

func (r refuser) Admit(peer identity.NodeID, hello []byte) (time.Time, error) {
	if peer == r.node {
		return time.Time{}, errors.New("revoked")
	}
	return r.trust.Admit(peer, hello)
}

func TestUnreadableFramesTakeBoundedMemory(t *testing.T) {
	all, trusts := acquainted(t, 2)
	getNewSecret(t, time.Minute, all[0], trusts[0])
	for range 10 * maxUnread {
		all[1].Open(time.Minute, time.Minute, all[0].Seal(nil))
	}
	if kept := len(all[1].unread); kept != maxUnread {
		t.Errorf("%d frames are kept, want %d", kept, maxUnread)
	}
}

// A longGiver pads its grants to several fragments.
type longGiver struct{ *trust }

func (g longGiver) Give(identity.NodeID, []byte) ([]byte, error) {
	return slices.Concat(g.keys[0], make([]byte, 150)), nil
}

// A longTaker removes that padding.
type longTaker struct{ *trust }

func (l longTaker) Take(peer identity.NodeID, given []byte) error {
	return l.trust.Take(peer, given[:32])
}

func TestAGrantAddsUpWhileEachRepetitionLosesItsSecondFrame(t *testing.T) {
	all, trusts := acquainted(t, 2)
	giver, taker := all[0], all[1]
	giver.cfg.Trust = longGiver{trusts[0]}
	taker.cfg.Trust = longTaker{trusts[1]}
	getNewSecret(t, time.Minute, giver, trusts[0])
	lost := 0
	for now := time.Minute; now < 2*time.Minute && len(taker.keys) == 1; now += 10 * time.Millisecond {
		frames, _, err := giver.Poll(now)
		if err != nil {
			t.Fatal(err)
		}
		if len(frames) > 1 {
			frames = slices.Delete(frames, 1, 2)
			lost++
		}
		for _, f := range frames {
			taker.Open(now, now, f)
		}
		flush(t, now, taker, giver)
	}
	if len(taker.keys) != 2 || lost < 2 {
		t.Errorf("the taker has %d secrets after %d incomplete grants, want 2 after at least 2", len(taker.keys), lost)
	}
}

func TestAnOfferArrivesThroughARadioThatTakesOneFrameAtATime(t *testing.T) {
	for name, known := range map[string]bool{"known giver": true, "unknown giver": false} {
		t.Run(name, func(t *testing.T) {
			all, trusts := acquainted(t, 2)
			giver, taker := all[0], all[1]
			giver.cfg.FrameSize = 1400 // the grant takes one frame
			getNewSecret(t, time.Minute, giver, trusts[0])
			exchange(t, time.Minute, time.Minute, all, func() bool { return true })
			if !known {
				delete(taker.sessions, giver.Name())
			}
			begin := 2 * time.Minute
			giver.Open(begin, begin, taker.Seal([]byte("under the old secret")))
			var busyUntil time.Duration
			for now := begin; now < begin+20*shortWindow(); now += 10 * time.Millisecond {
				frames, _, err := giver.Poll(now)
				if err != nil {
					t.Fatal(err)
				}
				if len(frames) > 0 && now >= busyUntil {
					taker.Open(now, now, frames[0])
					busyUntil = now + shortWindow()/2
				}
				flush(t, now, taker, giver)
			}
			if len(taker.keys) != 2 {
				t.Error("the taker has no new secret after 20 windows")
			}
		})
	}
}

func TestOneOfManyNodesOffersTheSecretToALateNode(t *testing.T) {
	all, trusts := acquainted(t, 13)
	givers, late := all[1:], all[0]
	for i, e := range givers {
		getNewSecret(t, time.Minute, e, trusts[i+1])
	}
	exchange(t, time.Minute, time.Minute, givers, noLoss)
	now := 2 * time.Minute
	old := late.Seal([]byte("under the old secret"))
	for _, e := range givers {
		e.Open(now, now, old)
	}
	sent := exchange(t, now, 10*shortWindow(), all, noLoss)
	hellos := len(slices.DeleteFunc(sent, func(k kind) bool { return k != kindHello }))
	if hellos != 1 || len(late.keys) != 2 {
		t.Errorf("%d hellos were sent, and the late node has %d secrets; want 1 and 2", hellos, len(late.keys))
	}
}

func TestEndlessHellosPostponeAnOfferOnce(t *testing.T) {
	all, trusts := acquainted(t, 2)
	giver, late := all[0], all[1]
	getNewSecret(t, time.Minute, giver, trusts[0])
	exchange(t, time.Minute, time.Minute, all, func() bool { return true })
	begin := 2 * time.Minute
	giver.Open(begin, begin, late.Seal([]byte("under the old secret")))
	for now := begin; now < begin+10*shortWindow(); now += shortWindow() / 2 {
		late.plan(plan{kind: kindHello, key: late.keys[0], due: now})
		exchange(t, now, shortWindow()/2, all, noLoss)
	}
	if len(late.keys) != 2 {
		t.Error("the late node has no new secret after ten windows")
	}
}
