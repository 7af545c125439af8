package broadcast

import (
	"testing"
	"time"
)

// stationWithLoss returns a station on a clean channel that has measured a loss, in per cent.
func stationWithLoss(t *testing.T, percent int) *station {
	s := settledUnit(t, 0, 1).all[0]
	s.meter.loss = lossUnit * percent / 100
	return s
}

func TestAnUrgentAnswerIsSentTwiceUnderHeavyLoss(t *testing.T) {
	for loss, copies := range map[int]int{10: 0, 30: 1} {
		s := stationWithLoss(t, loss)
		held := s.w.invent(2, Urgent, flashSize)
		held.Confirm = true
		s.hold(s.w.now, held)
		s.queueRequested(s.w.now, s.near.all[0], held, request{key: held.Key}, s.seq, 0)
		j := s.out.find(held.Key)
		if j.copies != copies {
			t.Errorf("%d %% loss: %d further copies, want %d", loss, j.copies, copies)
		}
		j.copies = 0
		s.queueRequested(s.w.now, s.near.all[1], held, request{key: held.Key}, s.seq, 0)
		if j.copies != 0 {
			t.Errorf("%d %% loss: a second request has added a copy", loss)
		}
	}
}

func TestOverloadAndControlItemsGetNoSecondAnswer(t *testing.T) {
	for name, c := range map[string]struct {
		message bool
		queue   time.Duration
	}{
		"a control item": {false, 0},
		"long queues":    {true, time.Minute},
	} {
		s := stationWithLoss(t, 30)
		s.meter.queue = c.queue
		held := s.w.invent(2, Urgent, flashSize)
		held.Confirm = c.message
		s.hold(s.w.now, held)
		s.queueRequested(s.w.now, s.near.all[0], held, request{key: held.Key}, s.seq, 0)
		if copies := s.out.find(held.Key).copies; copies != 0 {
			t.Errorf("%s: %d further copies, want none", name, copies)
		}
	}
}

func TestTheFirstQuestionCarriesItsMessageUnderHeavyLoss(t *testing.T) {
	for loss, carries := range map[int]bool{10: false, 30: true} {
		s := stationWithLoss(t, loss)
		it := s.w.invent(2, Urgent, flashSize)
		s.got[it.Key] = s.w.now
		s.hold(s.w.now, it)
		b := newBuilder(s.frameSize())
		s.fillAttempt(s.w.now, b, &followUp{Item: it, waiting: []Name{s.near.all[0].name}})
		if got := b.payload[Urgent] > 0; got != carries {
			t.Errorf("%d %% loss: the message is in the frame: %t, want %t", loss, got, carries)
		}
		if _, redundant := s.Redundant(); redundant {
			t.Errorf("%d %% loss: the frame is redundant", loss)
		}
	}
}

func TestPositionsWaitForTheirTurnOnABusyLossyChannel(t *testing.T) {
	for name, c := range map[string]struct {
		loss, use int
		used      time.Duration
		class     Class
		requested bool
	}{
		"busy":       {30, OverheadUse, loadWindow * 4 / 10, Live, false},
		"quiet":      {30, OverheadUse, 0, Live, true},
		"a file":     {30, int(File), loadWindow * 8 / 10, Live, true},
		"light loss": {10, OverheadUse, loadWindow * 8 / 10, Live, true},
		"a text":     {30, OverheadUse, loadWindow * 8 / 10, Mail, true},
	} {
		s := stationWithLoss(t, c.loss)
		now := s.w.now
		s.meter.usedFor(now, c.use, c.used)
		first := s.want(now, s.near.all[0], 1, c.class)
		b := newBuilder(s.frameSize())
		s.fillFeedback(now, b)
		if b.asks != c.requested {
			t.Errorf("%s: requested = %t, want %t", name, b.asks, c.requested)
		}
		if c.requested {
			continue
		}
		second := s.want(now+time.Second, s.near.all[0], 2, c.class)
		if want := now + positionRepairPause; first.ready != want || second.ready != want {
			t.Errorf("%s: the requests are ready at %v and %v, want both at %v", name, first.ready, second.ready, want)
		}
		if age := s.Stats(first.ready - time.Second).BacklogAge; age > 0 {
			t.Errorf("%s: positions that wait for their turn count as a backlog of %v", name, age)
		}
	}
}

func TestAnOverheardListShowsWhatIsMissing(t *testing.T) {
	w := settledUnit(t, 0, 1)
	holder, addressee, hearer := w.all[0], w.all[1], w.all[2]
	keys := w.stock(3, holder)
	list := holder.sets[Mail].describe(allKeys, fewSums, holder.mostKeys())
	list.to, list.class = addressee.cfg.Self, Mail
	hearer.onComparison(w.now, hearer.near.get(holder.cfg.Self), &list)
	for _, key := range keys {
		if missing := hearer.in.find(key); missing == nil || missing.holder() != holder.cfg.Self {
			t.Errorf("the hearer does not ask the sender of the list for %x", key)
		}
	}
}
