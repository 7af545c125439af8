package exercise

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"outrider/node/api/wire"
)

// Never is the delay of what did not arrive.
const Never = 24 * time.Hour

type message struct {
	ID        string
	kind, key string
	by        *member
	at        time.Time
}

// Delays has one sorted entry for each message and reader. A delay counts from when a path
// existed: from the merge, or from the login after the power cut.
type Delays []time.Duration

// Percentile is 0 if there are none.
func (d Delays) Percentile(p int) time.Duration {
	if len(d) == 0 {
		return 0
	}
	return d[(len(d)*p+99)/100-1].Round(100 * time.Millisecond)
}

func (d Delays) checkP95(what string, most time.Duration) error {
	if d.Percentile(95) > most {
		return fmt.Errorf("%s: p95 %v, want at most %v", what, d.Percentile(95), most)
	}
	return nil
}

// Arrived counts those that are not Never.
func (d Delays) Arrived() int {
	n, _ := slices.BinarySearch(d, Never)
	return n
}

// A Result is taken at most 90 s after the work, or Plan.Rest if that is longer.
type Result struct {
	Text, Flash, Photo, PositionAge Delays
	FirstText                       time.Duration // from power-on until all have it
	Newcomer                        time.Duration // from joining to the first text read
	AirPercent                      float64       // during the work
	RestPercent                     float64       // of airtime while nobody writes
	FalseTicks                      int
	Leaked                          int // texts of the remover that the removed member read
	Lost                            int // deliveries still missing after a return to the wire
	Trials                          TrialResult
}

func (r Result) String() string {
	return fmt.Sprintf("texts %d/%d p95 %v; FLASH %d/%d p95 %v; photo %v; position age p95 %v; airtime %.1f %%; first text %v; newcomer %v",
		r.Text.Arrived(), len(r.Text), r.Text.Percentile(95), r.Flash.Arrived(), len(r.Flash), r.Flash.Percentile(95),
		r.Photo.Percentile(100), r.PositionAge.Percentile(95), r.AirPercent, r.FirstText.Round(100*time.Millisecond), r.Newcomer.Round(100*time.Millisecond))
}

// Check fails if less than a percentage of the texts and FLASH arrived, or if a promise is broken.
func (r Result) Check(percent int) (err error) {
	if arrived, all := r.Text.Arrived()+r.Flash.Arrived(), len(r.Text)+len(r.Flash); all == 0 || arrived*100 < all*percent {
		err = fmt.Errorf("%d of %d deliveries, want %d %%", arrived, all, percent)
	}
	if r.FalseTicks+r.Leaked+r.Lost > 0 {
		err = errors.Join(err, fmt.Errorf("%d false ticks, %d texts read after a removal, %d deliveries lost", r.FalseTicks, r.Leaked, r.Lost))
	}
	return err
}

func (r *run) note(m message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sent = append(r.sent, m)
}

func (r *run) messages() []message {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.sent)
}

func (r *run) delays(kinds ...string) (d Delays) {
	for _, m := range r.messages() {
		for _, reader := range r.stayers() {
			from, _ := r.path(m.by.node, reader.node, m.at)
			if m.kind == "first" {
				from = r.when("power")
			}
			switch got := reader.arrival(m.key); {
			case reader == m.by || !slices.Contains(kinds, m.kind):
			case got.IsZero():
				d = append(d, Never)
			default:
				d = append(d, max(got.Sub(from), 0))
			}
		}
	}
	slices.Sort(d)
	return d
}

func (r *run) missing() int {
	d := r.delays("first", "text", "flash", "photo")
	return len(d) - d.Arrived()
}

func (r *run) result(air time.Duration) Result {
	res := Result{Text: r.delays("text"), Flash: r.delays("flash"), Photo: r.delays("photo"), FirstText: r.delays("first").Percentile(100), AirPercent: 100 * air.Seconds() / r.Work.Seconds()}
	if r.Events {
		res.Newcomer = Never
	}
	var errs []error
	for _, m := range r.messages() {
		if got := r.members[r.Nodes].arrival(m.key); !got.IsZero() {
			res.Newcomer = min(res.Newcomer, got.Sub(r.when("join")))
		}
		if r.Events && m.by.node == 0 && !m.at.Before(r.when("removed")) && !r.members[r.Nodes-1].arrival(m.key).IsZero() {
			res.Leaked++
		}
		var shown wire.Message
		errs = append(errs, m.by.do(r.ctx, "GET", "messages/"+m.ID, nil, &shown))
		for _, reader := range r.stayers() {
			ticked := func(x wire.Reader) bool {
				return x.Name == Name(reader.node) && (x.State == "delivered" || x.State == "read")
			}
			if reader != m.by && slices.ContainsFunc(shown.Readers, ticked) && reader.arrival(m.key).IsZero() {
				res.FalseTicks++
			}
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	res.PositionAge = slices.Sorted(slices.Values(r.ages))
	r.errs = append(r.errs, errs...)
	return res
}
