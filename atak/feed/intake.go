package feed

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
	"outrider/atak/tak"
)

const (
	memoryTime = 10 * time.Minute // for how long the same again is known as such
	alertTime  = 30 * time.Second // an alert that is repeated is looked at again
	leastSpan  = 75 * time.Second // of a track in the mesh
	mostSpan   = 30 * time.Minute // that is given to one for its wait
	meshBurst  = 10
	wordsEvery = time.Second // chats and alerts
	wordsBurst = 20

	ourUID = "OUTRIDER"  // begins the uids of the network's people, groups and nodes
	ourTag = "Outrider-" // begins the flow tags of nodes
)

var errNotClear = errors.New("nothing leaves: no policy names the group; an admin does that with outrider policy set GROUP --in-the-clear TITLE")

// An intake takes what a feed brings to its group. Tracks and objects go two ways: at the
// feed's rate to the clients of this node, and thinned out into the mesh.
type intake struct {
	*Feed
	group            Group
	near, far, words *lane // far is nil for a feed that stays at this node

	mu   sync.Mutex
	last memory[digest, digest] // the version of each thing
}

func (f *Feed) newIntake(g Group) *intake {
	in := &intake{Feed: f, group: g, near: newLane(time.Second/time.Duration(f.Rate), f.Rate), words: newLane(wordsEvery, wordsBurst)}
	if in.last.keep = memoryTime; f.Mesh > 0 {
		in.far = newLane(time.Minute/time.Duration(f.Mesh), min(f.Mesh, meshBurst))
		in.far.ended = func(j job) bool { // a track that its source has lost is not worth the air
			lost := stream.IsPosition(&j.Event) && time.Since(j.came) > max(j.Span(), leastSpan)
			if lost {
				in.thinned(j)
			}
			return lost
		}
	}
	return in
}

// run empties the lanes until ctx ends.
func (in *intake) run(ctx context.Context) {
	var lanes sync.WaitGroup
	serve := func(l *lane, do func(job) error) {
		lanes.Go(func() {
			l.run(ctx, func(j job) {
				if err := do(j); err != nil && ctx.Err() == nil {
					in.refuse(j, in.group.Reason(err), err.Error())
				}
			})
			for j, ok := l.take(); ok && l != in.near; j, ok = l.take() {
				in.Losses.Add(kindOf(&j.Event), stream.Failed, 1)
			}
		})
	}
	serve(in.near, func(j job) error { return in.group.Show(ctx, j.Event) })
	serve(in.words, func(j job) error {
		if j.Type == chatType {
			once := sha256.Sum256([]byte(in.Group + "\x00" + j.UID))
			return in.group.Say(ctx, quote(&j.Event), "feed-"+hex.EncodeToString(once[:]))
		}
		return in.group.Share(ctx, j.Event)
	})
	if in.far != nil {
		serve(in.far, func(j job) error {
			if span := min(max(leastSpan, 2*in.far.round()), mostSpan); j.Span() < span { // it has to last until its next turn
				j.Stale = j.Start.Add(span)
			}
			return in.group.Share(ctx, j.Event)
		})
	}
	lanes.Wait()
}

// refuse counts an event and tells its sender. If it comes again it is tried again.
func (in *intake) refuse(j job, reason stream.Reason, why string) {
	in.Losses.Add(kindOf(&j.Event), reason, 1)
	in.mu.Lock()
	in.last.forget(digestOf(thingOf(&j.Event)))
	in.mu.Unlock()
	if j.tell != nil {
		j.tell(fmt.Sprintf("Feed %s did not carry an event (%s): %s", in.Name, kindOf(&j.Event), why))
	}
}

// thinned counts an event that has not had its turn for the mesh, and tells its sender.
func (in *intake) thinned(j job) {
	in.Losses.Add(kindOf(&j.Event), stream.Thinned, 1)
	if j.tell != nil {
		j.tell(fmt.Sprintf("Feed %s gives other nodes %d events a minute: an older one was left out", in.Name, in.Mesh))
	}
}

func kindOf(e *cot.Event) stream.Kind {
	if kind := stream.KindOf(e.Type); kind != stream.Position || stream.IsPosition(e) {
		return kind
	}
	return stream.Object
}

// read makes a job of a message. What is none is counted and told of.
func (in *intake) read(m tak.Message, tell func(string)) (job, bool) {
	j := job{size: len(m.Data), tell: tell}
	if j.size > maxEvent {
		in.refuse(j, stream.TooLarge, "it has more than 64 KiB")
		return j, false
	}
	e, auth, err := stream.Parse(m)
	if j.Event = e; err != nil {
		in.refuse(j, stream.Malformed, err.Error())
	}
	return j, err == nil && !auth
}

const chatType = "b-t-f"

// admit tells whether an event is for the group and is news. It takes from it the
// address at which its sender is reached, which is none for the members.
func (in *intake) admit(j *job) bool {
	kind := kindOf(&j.Event)
	callsigns, uids, other := j.Dests()
	switch {
	case fromANode(&j.Event), j.Find("link").Attr("uid") == stream.NodeUID, strings.HasPrefix(j.Type, "t-x-c-t"), strings.HasPrefix(j.Type, "t-x-takp"), kind == stream.Chat && j.Type != chatType:
	case strings.HasPrefix(thingOf(&j.Event), ourUID):
		in.refuse(*j, stream.Forbidden, "its uid is one of the network's own")
	case other || len(callsigns)+len(uids) > 0, j.Type == chatType && !toAll(&j.Event):
		in.refuse(*j, stream.NoReceiver, "a feed takes only what is for everybody")
	case !slices.Contains([]stream.Kind{stream.Position, stream.Object, stream.Alert, stream.Chat}, kind):
		in.refuse(*j, stream.NotCarried, "a feed takes tracks, objects, alerts and chat")
	default:
		j.Event = unreachable(j.Event)
		thing, version := digestOf(thingOf(&j.Event)), versionOf(&j.Event)
		in.mu.Lock()
		defer in.mu.Unlock()
		last, _ := in.last.get(thing)
		in.last.set(thing, version)
		return last != version
	}
	return false
}

// take is admit, show and carry.
func (in *intake) take(j job) {
	if in.admit(&j) {
		in.show(j)
		in.carry(j)
	}
}

func isWord(e *cot.Event) bool { return e.Type == chatType || kindOf(e) == stream.Alert }

// show is for the clients of this node.
func (in *intake) show(j job) {
	if isWord(&j.Event) {
		return // they come from the group
	}
	out, _ := in.near.put(j, !stream.IsPosition(&j.Event))
	for _, o := range out {
		in.Losses.Add(kindOf(&o.Event), stream.Rate, 1)
		if o.tell != nil {
			o.tell(fmt.Sprintf("Feed %s takes %d events a second of %d things: an older one was left out", in.Name, in.Rate, MaxTracks))
		}
	}
}

// carry is for the mesh.
func (in *intake) carry(j job) {
	l, first := in.far, !stream.IsPosition(&j.Event)
	if isWord(&j.Event) {
		l, first = in.words, j.Type != chatType
	}
	if l == nil {
		return
	}
	out, full := l.put(j, first)
	for _, o := range out {
		if full && !stream.IsPosition(&o.Event) {
			in.refuse(o, stream.Full, "too many events are queued for the mesh")
		} else {
			in.thinned(o)
		}
	}
}

func fromANode(e *cot.Event) bool {
	tags := e.Find("_flow-tags_")
	return tags != nil && slices.ContainsFunc(tags.Attrs, isOurTag)
}

func isOurTag(a cot.Attr) bool { return strings.HasPrefix(a.Name, ourTag) }

func toAll(e *cot.Event) bool {
	chat := e.Find("__chat")
	room := cmp.Or(chat.Attr("id"), chat.Attr("chatroom"))
	return room == stream.Everyone || room == "All Streaming"
}

func textOf(e *cot.Event) string {
	if r := e.Find("remarks"); r != nil {
		return r.Text
	}
	return ""
}

// quote is a chat as the group gets it: a text of the gateway, with the name that its
// sender claims.
func quote(e *cot.Event) string {
	return cmp.Or(e.Find("__chat").Attr("senderCallsign"), "?") + ": " + textOf(e)
}

// unreachable returns an event without the address of its sender: across a feed nobody is
// written to alone.
func unreachable(e cot.Event) cot.Event {
	e.Detail = slices.Clone(e.Detail)
	if c := e.Find("contact"); c != nil {
		c.Attrs = slices.DeleteFunc(slices.Clone(c.Attrs), func(a cot.Attr) bool { return a.Name == "endpoint" })
	}
	return e
}

// A digest stands for some texts.
type digest uint64

func digestOf(parts ...string) digest {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return digest(binary.BigEndian.Uint64(sum[:]))
}

// versionOf is the same for events that say the same of their thing, on every node.
func versionOf(e *cot.Event) digest {
	switch {
	case e.Type == chatType, e.Type == deletion, e.Type == cancelType:
		return digestOf(thingOf(e), e.Type)
	case isAlert(e):
		return digestOf(e.UID, e.Type, fmt.Sprint(e.Time.Truncate(alertTime).Unix()))
	}
	return digestOf(e.UID, e.Type, fmt.Sprint(e.Time.UnixMilli(), e.Point.Lat, e.Point.Lon))
}

const cancelType = "b-a-o-can"

// isAlert is true of an alert and of its cancellation.
func isAlert(e *cot.Event) bool { return strings.HasPrefix(e.Type, "b-a-") }
