package feed

import (
	"context"
	"slices"
	"sync"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
)

const repeatTime = 5 * time.Second // of an alert, which clients drop when it is not repeated

// An outlet is the way out of a feed that has both ways. It remembers what came in, so
// that this does not leave again when the group says it.
type outlet struct {
	*intake
	out *lane

	mu     sync.Mutex
	heard  memory[digest, heard]  // by thing
	quotes memory[digest, string] // the ids of chats that were heard, by the text that the group gets
	sent   memory[digest, digest] // the version of each thing
	alerts map[string]job         // that stand
}

type heard struct {
	time    time.Time
	final   bool // nothing that the group says of it is news here: it moves by itself, or is an alert
	deleted bool
}

// newOutlet opens the gateway's group; said gets what may have to leave.
func (f *Feed) newOutlet(said func(Word)) *outlet {
	o := &outlet{out: newLane(time.Second/time.Duration(f.Rate), f.Rate), alerts: make(map[string]job)}
	o.heard.keep, o.quotes.keep, o.sent.keep = memoryTime, memoryTime, memoryTime
	hear := func(w Word) {
		if w.Clear {
			said(w)
		} else if !o.cameBefore(&w.Event) {
			f.Losses.Add(kindOf(&w.Event), stream.Forbidden, 1)
		}
	}
	if !f.Out {
		hear = nil
	}
	o.intake = f.newIntake(f.Node.Gateway(f.Group, hear))
	return o
}

// came notes an event that was heard.
func (o *outlet) came(e *cot.Event) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if e.Type == chatType {
		o.quotes.set(digestOf(quote(e)), e.Find("__chat").Attr("messageId"))
	} else {
		o.heard.set(digestOf(thingOf(e)), heard{e.Time, stream.IsPosition(e) || isAlert(e), e.Type == deletion})
	}
}

// cameBefore tells whether what the group says was heard at this outlet first.
func (o *outlet) cameBefore(e *cot.Event) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if e.Type == chatType {
		return o.quotes.has(digestOf(textOf(e)))
	}
	h, ok := o.heard.get(digestOf(thingOf(e)))
	if e.Type == deletion {
		return h.final || h.deleted
	}
	return ok && (h.final || !e.Time.After(h.time))
}

// news makes a job of a word, unless it came from here or has left before. An alert is
// noted for its repetition.
func (o *outlet) news(w Word) (job, bool) {
	if o.cameBefore(&w.Event) {
		return job{}, false
	}
	j := job{Event: tagged(unreachable(w.Event)), group: w.Group}
	j.size = len(j.XML())
	thing, version := digestOf(thingOf(&j.Event)), versionOf(&j.Event)
	o.mu.Lock()
	defer o.mu.Unlock()
	if delete(o.alerts, j.UID); isAlert(&j.Event) && j.Type != cancelType && len(o.alerts) < MaxTracks {
		o.alerts[j.UID] = j
	}
	last, _ := o.sent.get(thing)
	o.sent.set(thing, version)
	return j, last != version
}

// standing returns the alerts as of now.
func (o *outlet) standing() (out []job) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, j := range o.alerts {
		now := time.Now().UTC().Truncate(time.Millisecond)
		j.Time, j.Start, j.Stale = now, now, now.Add(3*repeatTime)
		out = append(out, j)
	}
	return out
}

// queue lets a job wait for the way out.
func (o *outlet) queue(j job) {
	out, full := o.out.put(j, !stream.IsPosition(&j.Event))
	for _, lost := range out {
		if full {
			o.Losses.Add(kindOf(&lost.Event), stream.Full, 1)
		} else if stream.IsPosition(&lost.Event) {
			o.Losses.Add(stream.Position, stream.Thinned, 1)
		}
	}
}

// mayLeave is the last question before a job is written: a policy may have changed since
// it was said.
func (o *outlet) mayLeave(ctx context.Context, j job) bool {
	id, clear, err := o.group.Look(ctx)
	if may := err == nil && clear && o.Out && id == j.group; may {
		return true
	}
	o.Losses.Add(kindOf(&j.Event), stream.Forbidden, 1)
	return false
}

// tagged returns an event with the tag by which every node knows it again, and without
// the tags that tell one node from another.
func tagged(e cot.Event) cot.Event {
	tags := cot.E("_flow-tags_")
	if old := e.Find(tags.Name); old != nil {
		tags.Attrs = slices.DeleteFunc(slices.Clone(old.Attrs), isOurTag)
	}
	tags.Attrs = append(tags.Attrs, cot.Attr{Name: ourTag + "gateway", Value: e.Time.UTC().Format(time.RFC3339)})
	e.Detail = append(slices.DeleteFunc(slices.Clone(e.Detail), func(d cot.Element) bool { return d.Name == tags.Name || d.Name == "marti" }), tags)
	return e
}
