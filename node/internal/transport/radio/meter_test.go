package radio

import (
	"testing"
	"time"
)

// slottedTrain is a train on a radio that hands over what it has received once in a cycle.
func slottedTrain(size int, rate uint64, cycle time.Duration) *train {
	began := time.Unix(0, 0)
	t := &train{size: size, asked: began}
	for i := range trainLength {
		sent := time.Duration(i+1) * airtime(size, rate)
		t.add(trainPart{Index: uint8(i)}, began.Add(sent.Truncate(cycle)+cycle), 0)
	}
	return t
}

// Requests to a neighbour that has left go unanswered, and the trains of the others become smaller.
func TestSmallTrainsDoNotEndAThinVerdict(t *testing.T) {
	const rate, cycle = 256_000, 30 * time.Millisecond
	m := meter{verdict: thin, size: smallProbe, largest: maxFrame}
	m.add(slottedTrain(m.size, rate, cycle), thin.limit(), false)
	m.shrink(maxFrame)
	m.shrink(maxFrame)
	for range maxRequests {
		m.add(slottedTrain(m.size, rate, cycle), thin.limit(), false)
		if m.verdict != thin {
			t.Fatalf("the verdict is %v at %d bit/s, want thin", m.verdict, m.rate)
		}
	}
}

func TestSmallTrainsGiveAFirstVerdict(t *testing.T) {
	m := meter{size: maxFrame, largest: maxFrame}
	m.shrink(maxFrame)
	for range 2 {
		m.add(slottedTrain(m.size, 100e6, time.Microsecond), unmeasured.limit(), false)
	}
	if m.verdict != fast || m.largest != maxFrame/2 {
		t.Errorf("the verdict is %v by datagrams of %d bytes, want fast by %d", m.verdict, m.largest, maxFrame/2)
	}
}

func TestAThinVerdictEndsWhereLargeDatagramsAreDropped(t *testing.T) {
	for _, passes := range []int{700, 400} {
		a := radioAt(64_000, 0)
		a.during(t, func(*testing.T) {
			a.start(2)
			a.connect()
			a.set(func() { a.rate, a.jitter, a.largest = 100e6, 0, passes })
			a.await("links", 10*time.Minute, isFast)
		})
	}
}

// If several datagrams fit a cycle, most of a train's gaps are zero.
func TestTrainsInBurstsGiveAThinVerdict(t *testing.T) {
	for _, before := range []verdict{unmeasured, thin} {
		for _, rate := range []uint64{64_000, 128_000, 256_000, 512_000} {
			for percent := time.Duration(100); percent < 100*trainLength; percent += 25 {
				cycle := airtime(maxFrame, rate) * percent / 100
				m := meter{verdict: before, size: maxFrame, largest: maxFrame}
				for range maxRequests {
					m.add(slottedTrain(m.size, rate, cycle), before.limit(), true)
					if m.verdict == fast {
						t.Fatalf("%d bit/s in cycles of %v: verdict %d turns fast, at %d bit/s", rate, cycle, before, m.rate)
					}
				}
				if m.verdict != thin {
					t.Errorf("%d bit/s in cycles of %v: no verdict after %d trains", rate, cycle, maxRequests)
				}
			}
		}
	}
}

func TestATrainWaitsForItsNextBurst(t *testing.T) {
	const cycle = 240 * time.Millisecond // six slots of 40 ms
	first := time.Unix(0, 0)
	tr := &train{size: maxFrame, asked: first}
	tr.add(trainPart{Index: 0}, first, 0)
	tr.add(trainPart{Index: 1}, first, 0)
	if due(tr.ends, first.Add(cycle)) {
		t.Errorf("the train ends %v after its first burst, want more than %v", tr.ends.Sub(first), cycle)
	}
}
