package frameauth

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

const whoTestStep = 20 * time.Millisecond

// strangers returns endpoints whose first hellos are lost.
func strangers(t *testing.T, count int) (all []*Endpoint) {
	for i := range count {
		e, _ := start(t, i+1)
		unheard(t, e, time.Second, time.Second+whoTestStep)
		all = append(all, e)
	}
	return all
}

// unheard returns how many frames an endpoint sends to nobody between two times.
func unheard(t *testing.T, e *Endpoint, from, until time.Duration) (count int) {
	for now := from; now < until; now += whoTestStep {
		frames, _, err := e.Poll(now)
		if err != nil {
			t.Fatal(err)
		}
		count += len(frames)
	}
	return count
}

// One question and its answer both arrive in 49 % of the cases, and one of five such pairs in 96.5 %.
func TestOneFrameIsEnoughToLearnItsSenderUnderLoss(t *testing.T) {
	const trials, loss, leastPercent = 200, 0.3, 92
	for askers := 1; askers <= 3; askers++ {
		r := rand.New(rand.NewPCG(uint64(askers), 1))
		learnt := 0
		for range trials {
			all := strangers(t, 1+askers)
			sender, beacon := all[0], all[0].Seal(nil)
			for _, asker := range all[1:] {
				asker.rand = rand.New(rand.NewPCG(r.Uint64(), 1))
				asker.Open(2*time.Second, 2*time.Second, beacon)
			}
			exchange(t, 2*time.Second, 6*time.Second, all, func() bool { return r.Float64() < loss })
			for _, asker := range all[1:] {
				if _, known := asker.Node(sender.Name()); known {
					learnt++
				}
			}
		}
		if percent := 100 * learnt / (askers * trials); percent < leastPercent {
			t.Errorf("%d askers: %d %% have the hello, want at least %d", askers, percent, leastPercent)
		}
	}
}

func TestAnAnsweredQuestionIsNotRepeated(t *testing.T) {
	all := strangers(t, 3)
	beacon := all[0].Seal(nil)
	all[2].rand = rand.New(rand.NewPCG(2, 2))
	for _, asker := range all[1:] {
		asker.Open(2*time.Second, 2*time.Second, beacon)
	}
	sent := exchange(t, 2*time.Second, 20*time.Second, all, noLoss)
	if want := []kind{kindWho, kindHello}; !slices.Equal(sent, want) {
		t.Errorf("kinds of frames: %v, want %v", sent, want)
	}
}

func TestAQuestionForARenewedCertificateIsNotRepeated(t *testing.T) {
	expired, _ := start(t, 1)
	e, trust := start(t, 2)
	trust.refuse = true
	flush(t, time.Second, expired, e)
	now := time.Second + judgePeriod
	unheard(t, e, time.Second, now)
	e.Open(now, now, expired.Seal(nil))
	if got := unheard(t, e, now, now+20*time.Second); got != 1 {
		t.Errorf("%d questions, want 1", got)
	}
}

func TestUnansweredQuestionsEnd(t *testing.T) {
	for name, c := range map[string]struct {
		sessions int
		refused  bool
		at       time.Duration
		want     int
	}{
		"alone":                   {at: 2 * time.Second, want: 1 + whoRepeats},
		"just below a crowd":      {sessions: crowd, at: 2 * time.Second, want: 1 + whoRepeats},
		"in a crowd":              {sessions: crowd + 1, at: 2 * time.Second, want: 1},
		"after a crowd has gone":  {sessions: crowd + 1, at: maxSilence + time.Second, want: 1 + whoRepeats},
		"in a flood of strangers": {sessions: crowd + 1, refused: true, at: 2 * time.Second, want: 1},
	} {
		e, trust := start(t, 100)
		trust.refuse = c.refused
		for i := range c.sessions {
			other, _ := start(t, 10+i)
			flush(t, time.Second, other, e)
		}
		unheard(t, e, time.Second, c.at)
		e.Open(c.at, c.at, strangers(t, 1)[0].Seal(nil))
		if got := unheard(t, e, c.at, c.at+time.Minute); got != c.want {
			t.Errorf("%s: %d questions, want %d", name, got, c.want)
		}
	}
}

func TestAnotherFrameStartsTheQuestionsAgain(t *testing.T) {
	all := strangers(t, 2)
	e, deaf := all[0], all[1]
	first, second := 2*time.Second, 2*time.Second+2*shortWindow()
	e.Open(first, first, deaf.Seal(nil))
	asked := unheard(t, e, first, second)
	e.Open(second, second, deaf.Seal(nil))
	asked += unheard(t, e, second, time.Minute)
	if want := 1 + 1 + whoRepeats; asked != want {
		t.Errorf("%d questions, want %d", asked, want)
	}
}

func TestRepetitionsLeaveRoomForNewQuestions(t *testing.T) {
	const (
		beaconInterval = 4 * time.Second // about one series, which costs more than is refilled meanwhile
		newcomers      = 4
	)
	all := strangers(t, 2+newcomers)
	e, deaf := all[0], all[1]
	now := 2 * time.Second
	for range 30 {
		e.Open(now, now, deaf.Seal(nil))
		unheard(t, e, now, now+beaconInterval)
		now += beaconInterval
	}
	patience := e.answerTime() + 2*shortWindow()
	for i, newcomer := range all[2:] {
		e.Open(now, now, newcomer.Seal(nil))
		exchange(t, now, patience, []*Endpoint{e, newcomer}, noLoss)
		if _, known := e.Node(newcomer.Name()); !known {
			t.Fatalf("newcomer %d is unknown after %v", i, patience)
		}
		now += patience
	}
}
