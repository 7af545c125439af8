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
	"outrider/atak/internal/uplink"
	"outrider/atak/object"
	"outrider/atak/stream"
	"outrider/atak/tak"
)

const (
	memoryTime   = 10 * time.Minute // how long duplicates are recognised
	alertTime    = 30 * time.Second // an alert that is repeated in a later interval of this length counts as a new version
	leastSpan    = 75 * time.Second // minimum validity of a track sent into the mesh
	maxMeshSpan  = 30 * time.Minute // upper limit when a track's validity is extended to cover its wait in the queue
	justDated    = 10 * time.Second // an object whose date is this near to a clock's time counts as dated by that clock
	meshBurst    = 10
	chatInterval = time.Second // rate limit for chats and alerts
	chatBurst    = 20

	ourUID = "OUTRIDER" // prefix of the uids of the network's people, groups and nodes
)

var errNotClear = errors.New("nothing leaves: no policy names the group; an admin does that with outrider policy set GROUP --in-the-clear TITLE")

// An intake imports a feed's events into its group, through rate-limited queues called lanes.
// Each track or object goes into both localLane and meshLane. Chats and alerts go into chatLane
// only.
type intake struct {
	*Feed
	group Group
	// localLane leads to this node's clients. meshLane leads into the mesh, at a lower rate,
	// and is nil for a feed that stays at this node. chatLane carries chats and alerts to the
	// group.
	localLane, meshLane, chatLane *lane

	mu     sync.Mutex
	last   memory[digest, digest]             // the last version of each uid
	clocks memory[digest, stream.SenderClock] // by the uid of a track or an object

	wrongClock stream.SenderClock // the latest of clocks that needed a correction
}

func (f *Feed) newIntake(g Group) *intake {
	in := &intake{Feed: f, group: g, localLane: newLane(time.Second/time.Duration(f.Rate), f.Rate), chatLane: newLane(chatInterval, chatBurst)}
	in.last.lifetime = memoryTime
	in.clocks.lifetime = memoryTime
	if f.Mesh > 0 {
		in.meshLane = newLane(time.Minute/time.Duration(f.Mesh), min(f.Mesh, meshBurst))
		in.meshLane.ended = func(j job) bool { // a position that has gone stale while it waited is not worth airtime
			lost := stream.IsPosition(&j.Event) && time.Since(j.came) > max(j.Span(), leastSpan)
			if lost {
				in.thinned(j)
			}
			return lost
		}
	}
	return in
}

// run drains the lanes until ctx ends.
func (in *intake) run(ctx context.Context) {
	var lanes sync.WaitGroup
	serve := func(l *lane, do func(job) error) {
		lanes.Go(func() {
			l.run(ctx, func(j job) {
				if err := do(j); err != nil && ctx.Err() == nil {
					in.refuse(j, in.group.Reason(err), err.Error())
				}
			})
			for j, ok := l.take(); ok && l != in.localLane; j, ok = l.take() {
				in.Losses.Add(kindOf(&j.Event), stream.Failed, 1)
			}
		})
	}
	serve(in.localLane, func(j job) error { return in.group.Show(ctx, j.Shifted(j.skew)) })
	serve(in.chatLane, func(j job) error {
		if j.Type == chatType {
			once := sha256.Sum256([]byte(in.Group + "\x00" + j.UID))
			return in.group.Say(ctx, quote(&j.Event), "feed-"+hex.EncodeToString(once[:]))
		}
		return in.group.Share(ctx, j.Event)
	})
	if in.meshLane != nil {
		serve(in.meshLane, func(j job) error {
			if span := min(max(leastSpan, 2*in.meshLane.round()), maxMeshSpan); j.Span() < span { // the event must stay valid until the next one of its uid is sent
				j.Stale = j.Start.Add(span)
			}
			return in.group.Share(ctx, j.Shifted(j.skew))
		})
	}
	lanes.Wait()
}

// refuse counts an event as lost and tells its sender. It also forgets that this version was
// seen, so that a repetition of the event is not taken for a duplicate.
func (in *intake) refuse(j job, reason stream.Reason, why string) {
	in.Losses.Add(kindOf(&j.Event), reason, 1)
	in.mu.Lock()
	in.last.forget(digestOf(subjectUID(&j.Event)))
	in.mu.Unlock()
	if j.tell != nil {
		j.tell(fmt.Sprintf("Feed %s did not carry an event (%s): %s", in.Name, kindOf(&j.Event), why))
	}
}

// thinned counts an event that was dropped while it waited to be sent into the mesh, and tells
// its sender.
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

// read parses a message into a job, the form in which a feed queues events. An invalid message
// is counted and reported to its sender.
func (in *intake) read(m tak.Message, tell func(string)) (job, bool) {
	j := job{size: len(m.Data), tell: tell}
	if j.size > maxEvent {
		in.refuse(j, stream.TooLarge, "it has more than 64 KiB")
		return j, false
	}
	e, auth, err := stream.Parse(m)
	j.Event = e
	if err != nil {
		in.refuse(j, stream.Malformed, err.Error())
	}
	return j, err == nil && !auth
}

const chatType = "b-t-f"

// admit reports whether an event is meant for the group and is not a duplicate. It removes the
// sender's endpoint from the event, because the group's members cannot reach that endpoint.
func (in *intake) admit(j *job) bool {
	kind := kindOf(&j.Event)
	callsigns, uids, other := j.Dests()
	switch {
	case uplink.IsTagged(&j.Event), j.Find("link").Attr("uid") == stream.NodeUID, strings.HasPrefix(j.Type, "t-x-c-t"), strings.HasPrefix(j.Type, "t-x-takp"), kind == stream.Chat && j.Type != chatType:
	case strings.HasPrefix(subjectUID(&j.Event), ourUID):
		in.refuse(*j, stream.Forbidden, "its uid is one of the network's own")
	case other || len(callsigns)+len(uids) > 0, j.Type == chatType && !toAll(&j.Event):
		in.refuse(*j, stream.NoReceiver, "a feed takes only what is for everybody")
	case !slices.Contains([]stream.Kind{stream.Position, stream.Object, stream.Alert, stream.Chat}, kind):
		in.refuse(*j, stream.NotCarried, "a feed takes tracks, objects, alerts and chat")
	default:
		j.Event = withoutEndpoint(j.Event)
		thing, version := digestOf(subjectUID(&j.Event)), versionOf(&j.Event)
		in.mu.Lock()
		defer in.mu.Unlock()
		last, _ := in.last.get(thing)
		in.last.set(thing, version)
		j.skew = in.skewOf(&j.Event) // the event keeps its date, by which all nodes recognise it
		return last != version
	}
	return false
}

// skewOf returns what converts the times of a track or an object to the node's clock. An object that
// is sent once reveals no clock, so it is converted only if its date matches the clock of its author's
// track, or the feed's latest wrong clock. Otherwise it may really be old. The caller holds mu.
func (in *intake) skewOf(e *cot.Event) time.Duration {
	if isChatOrAlert(e) || e.Type == deletion {
		return 0
	}
	now := in.now()
	own, _ := in.clocks.get(digestOf(e.UID))
	own.Observe(e.Time)
	in.clocks.set(digestOf(e.UID), own)
	if skew := own.Skew(e.Time, now); skew != 0 {
		in.wrongClock = own
		return skew
	}
	if stream.IsPosition(e) {
		return 0
	}
	author, _ := in.clocks.get(digestOf(e.Find("link").Attr("uid")))
	for _, clock := range []stream.SenderClock{author, in.wrongClock} {
		if skew := clock.Skew(e.Time, now); e.Time.Add(skew).Sub(now).Abs() <= justDated {
			return skew
		}
	}
	return 0
}

// take imports an event: if admit accepts it, it is queued for the local clients and for the mesh.
func (in *intake) take(j job) {
	j.Event = object.WithoutSource(j.Event)
	if in.admit(&j) {
		in.show(j)
		in.carry(j)
	}
}

func isChatOrAlert(e *cot.Event) bool { return e.Type == chatType || kindOf(e) == stream.Alert }

// show queues a track or an object for this node's clients.
func (in *intake) show(j job) {
	if isChatOrAlert(&j.Event) {
		return // clients get chats and alerts through the group
	}
	out, _ := in.localLane.put(j, !stream.IsPosition(&j.Event))
	for _, o := range out {
		in.Losses.Add(kindOf(&o.Event), stream.Rate, 1)
		if o.tell != nil {
			o.tell(fmt.Sprintf("Feed %s takes %d events a second of %d things: an older one was left out", in.Name, in.Rate, MaxTracks))
		}
	}
}

// carry queues an event for the mesh.
func (in *intake) carry(j job) {
	l, first := in.meshLane, !stream.IsPosition(&j.Event)
	if isChatOrAlert(&j.Event) {
		l, first = in.chatLane, j.Type != chatType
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

// toAll reports whether a chat is addressed to everybody.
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

// quote returns the text that the gateway sends to the group for a chat, prefixed with the name
// that its sender claims.
func quote(e *cot.Event) string {
	return cmp.Or(e.Find("__chat").Attr("senderCallsign"), "?") + ": " + textOf(e)
}

// withoutEndpoint returns an event without its sender's endpoint: direct messages do not cross a feed.
func withoutEndpoint(e cot.Event) cot.Event {
	e.Detail = slices.Clone(e.Detail)
	if c := e.Find("contact"); c != nil {
		c.Attrs = slices.DeleteFunc(slices.Clone(c.Attrs), func(a cot.Attr) bool { return a.Name == "endpoint" })
	}
	return e
}

// A digest is a 64-bit hash of a list of strings.
type digest uint64

func digestOf(parts ...string) digest {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return digest(binary.BigEndian.Uint64(sum[:]))
}

// versionOf returns a digest that identifies one state of one uid. Every node computes the same
// digest.
func versionOf(e *cot.Event) digest {
	switch {
	case e.Type == chatType, e.Type == deletion, e.Type == cancelType:
		return digestOf(subjectUID(e), e.Type)
	case isAlert(e):
		return digestOf(e.UID, e.Type, fmt.Sprint(e.Time.Truncate(alertTime).Unix()))
	}
	return digestOf(e.UID, e.Type, fmt.Sprint(e.Time.UnixMilli(), e.Point.Lat, e.Point.Lon))
}

const cancelType = "b-a-o-can"

// isAlert reports whether e is an alert or its cancellation.
func isAlert(e *cot.Event) bool { return strings.HasPrefix(e.Type, "b-a-") }
