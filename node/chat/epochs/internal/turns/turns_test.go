package turns

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

func TestWaitsKeepTheirBoundsOnAnyPath(t *testing.T) {
	random := rand.New(rand.NewPCG(76, 0))
	for range 2000 {
		p := Path{Devices: 2 + random.IntN(envelope.MaxMembers-2), RateBps: uint64(random.IntN(2)) * 300 << random.IntN(14), Radio: random.IntN(4) == 0}
		rank := random.IntN(p.Devices)
		if got, most := p.Wait(Renewal, rank)+p.Pause(Renewal, rank, 24*time.Hour, false)+Settling+p.Standby(), envelope.RefreshAge-envelope.RenewalAge; got > most {
			t.Fatalf("%+v, rank %d: a renewal takes %v, want at most %v", p, rank, got, most)
		}
		keepers := 1 + random.IntN(2*(1+envelope.MaxHolders))
		wait := p.WriterWait(keepers)
		if wait > p.fullKey() {
			t.Fatalf("%+v: a writer waits %v, longer than a full key's %v", p, wait, p.fullKey())
		}
		if last := p.KeeperWait(keepers - 1); wait < p.fullKey() && wait <= last+p.step() {
			t.Fatalf("%+v: a writer waits %v, but the last of %d keepers sends after %v", p, wait, keepers, last)
		}
		for _, need := range []Need{Full, Removal, Join, Renewal} {
			if got := p.Wait(need, 0) + p.Pause(need, 0, time.Hour, false); got != 0 {
				t.Fatalf("%+v, need %d: the first in rank waits %v, want 0", p, need, got)
			}
		}
	}
}

func TestASubstituteWaitsUntilAFullKeyCanHaveArrived(t *testing.T) {
	p := Path{Devices: 96, RateBps: 9600}
	if got, want := p.Wait(Full, 1), 4*time.Minute; got != want {
		t.Errorf("the second in rank waits %v, want %v", got, want)
	}
}

func TestASecondKeeperWaitsForTheNetworkSecretAndTheFirstStep(t *testing.T) {
	p := Path{Devices: 96, RateBps: 9600}
	if first, second := p.KeeperWait(0), p.KeeperWait(1); first != 0 || second != 15*time.Second {
		t.Errorf("the keepers wait %v and %v, want 0 and 15 s", first, second)
	}
}

func TestMembersWhoKnowDifferentPeopleAgreeOnTheOrder(t *testing.T) {
	var all []envelope.Member
	for i := range byte(50) {
		all = append(all, envelope.Member{Device: identity.DeviceID{i}})
	}
	room := envelope.ConversationID{1}
	known := slices.Clone(all[10:])
	slices.Reverse(known)
	want := slices.DeleteFunc(Ranked(room, all), func(m envelope.Member) bool { return !slices.Contains(known, m) })
	if got := Ranked(room, known); !slices.Equal(got, want) {
		t.Errorf("order among the known = %v, want %v", got, want)
	}
	if slices.Equal(Ranked(room, all), Ranked(envelope.ConversationID{2}, all)) {
		t.Error("two rooms have the same order")
	}
}

func TestOnlyKeysThatNobodyWaitsForGiveWayForLong(t *testing.T) {
	p := Path{Devices: 96, RateBps: 9600} // a full key takes 4 minutes
	for _, c := range []struct {
		need   Need
		rank   int
		wanted bool
		want   time.Duration
	}{
		{Full, 1, true, 16 * time.Minute},
		{Removal, 1, false, 16 * time.Minute},
		{Full, 1, false, 48 * time.Minute},
		{Spare, 0, false, 48 * time.Minute},
	} {
		if got := p.Pause(c.need, c.rank, 24*time.Hour, c.wanted); got != c.want {
			t.Errorf("%+v: the pause is %v", c, got)
		}
	}
}

func TestTheSlowestRadiosGetNoSpareTree(t *testing.T) {
	for p, want := range map[Path]bool{{}: true, {RateBps: 4800}: true, {RateBps: 1200}: false, {RateBps: 20_000, Radio: true}: false} {
		if got := p.AffordsSpare(); got != want {
			t.Errorf("%+v: AffordsSpare = %t, want %t", p, got, want)
		}
	}
}

func TestMembersKeepTheirTurnsWhileSomeAreMissing(t *testing.T) {
	p := Path{Devices: 63, Missing: 1}
	if last := p.Wait(Full, p.Devices-1); last >= p.UntilKnown() {
		t.Errorf("the last turn comes after %v, but all act after %v", last, p.UntilKnown())
	}
	p.Missing = 0
	if got, want := p.UntilKnown(), time.Minute; got != want {
		t.Errorf("with all in contact a position waits %v, want %v", got, want)
	}
}

func TestWaitsShrinkOnlyWhenTheTurnsBeginAgain(t *testing.T) {
	random := rand.New(rand.NewPCG(83, 0))
	for range 200 {
		const devices = 32
		timed, beginnings := Path{Devices: devices, Missing: devices}, 0
		for range 200 {
			seen := Path{Devices: devices, RateBps: uint64(random.IntN(2)) * 300 << random.IntN(8), Missing: random.IntN(devices + 1)}
			next, beginAgain := seen.Since(timed)
			want := max(timed.fullKey(), seen.fullKey())
			if beginAgain || seen.Missing == 0 && !seen.Slow() {
				want = seen.fullKey()
			}
			if next.fullKey() != want {
				t.Fatalf("%+v after %+v: a turn takes %v, want %v", seen, timed, next.fullKey(), want)
			}
			if beginAgain {
				beginnings++
			}
			timed = next
		}
		if beginnings == 0 || beginnings > devices {
			t.Fatalf("the turns began again %d times, want 1 to %d", beginnings, devices)
		}
	}
}

func TestCertificatesMayLagLongerOnSlowerPaths(t *testing.T) {
	for p, want := range map[Path]time.Duration{
		{Devices: 24}:                10 * time.Minute,
		{Devices: 24, RateBps: 9600}: 10 * time.Minute,
		{Devices: 96, RateBps: 9600}: 16 * time.Minute,
		{Devices: 24, RateBps: 600}:  time.Hour,
		{Devices: 3, Radio: true}:    time.Hour,
	} {
		if got := p.RosterLag(); got != want {
			t.Errorf("%+v: %v, want %v", p, got, want)
		}
	}
}
