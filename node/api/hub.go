package api

import (
	"crypto/rand"
	"encoding/hex"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"outrider/media"
	"outrider/mesh/identity"
	"outrider/node/api/conferences"
	"outrider/node/api/drawers"
	"outrider/node/api/objects"
	"outrider/node/api/talk"
	"outrider/node/api/wire"
	"outrider/node/calls"
	"outrider/node/chat"
	"outrider/node/internal/admin/status"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/messaging/emergency"
)

// A Hub keeps the newest events of every unlocked user, and of the node, in
// bounded rings, so that a stream that was cut resumes where it was. Give
// Hub.Update to chat and Hub.Link to whoever watches links. Publishing never
// blocks: a stream that is too slow loses its place and is told so.
type Hub struct {
	date atomic.Pointer[func() time.Time] // Config.Date, once there is a server

	epoch string // distinguishes the ids of this run from those of earlier ones

	mu    sync.Mutex
	node  *ring
	users map[identity.UserID]*ring
}

// NewHub returns an empty hub.
func NewHub() *Hub {
	var b [4]byte
	rand.Read(b[:])
	return &Hub{epoch: hex.EncodeToString(b[:]), node: newRing(), users: make(map[identity.UserID]*ring)}
}

// Update publishes what changed for a user. Banner updates go to everybody.
// It is what chat.Config.Notify takes.
func (h *Hub) Update(user identity.UserID, u chat.Update) {
	if o, is := objects.Changed(u); is {
		h.one(user, string(chat.UpdateItem), o)
	}
	if u.Item != nil && emergency.AnswerKind(u.Item.Item) != "" {
		h.one(user, "answer", struct{}{})
	}
	if drawers.Changed(u) {
		h.about(user, u.Item.In, "drawer", wire.RoomChanged{In: u.Item.In.String()})
	}
	switch u.Kind {
	case chat.UpdateBanner:
		if u.Banner != nil {
			h.all("banner", status.BannerView(*u.Banner, h.offset()))
		}
	case chat.UpdateContact:
		h.one(user, "contact", struct{}{})
	case chat.UpdateArchive:
		h.one(user, "archive", struct{}{})
	case chat.UpdatePolicy:
		h.one(user, "policy", struct{}{})
	case chat.UpdateRoom:
		h.about(user, u.Room, "room", wire.RoomChanged{In: u.Room.String(), Changed: rowOf(u)})
	case chat.UpdateMarks:
		h.about(user, u.Room, "marks", talk.Changed(u, rowOf(u)))
	case chat.UpdateRead:
		h.about(user, u.Room, "read", wire.Skipped{In: u.Room.String(), UpTo: u.UpTo.String(), Changed: rowOf(u)})
	default:
		if u.Message != nil {
			v := wire.MessageChanged{Message: messageView(*u.Message), Changed: rowOf(u)}
			if v.IsLast = v.Row != nil && v.Row.Last != nil && v.Row.Last.ID == v.ID; v.IsLast {
				v.Row.Last = nil
			}
			h.publish(user, event{kind: string(u.Kind), in: u.Message.In, unconfirmed: unconfirmedID(u.Message)}, v)
		}
	}
}

func rowOf(u chat.Update) (c wire.Changed) {
	if u.Row != nil {
		c.Row = new(conversationView(*u.Row))
	}
	return c
}

// Link publishes a change of a link.
func (h *Hub) Link(l Link) { h.all("link", status.LinkView(l, h.offset())) }

func (h *Hub) offset() httpd.ClockOffset {
	if date := h.date.Load(); date != nil {
		return httpd.OffsetOf((*date)())
	}
	return 0
}

func (h *Hub) one(user identity.UserID, kind string, data any) {
	h.about(user, identity.Conversation{}, kind, data)
}

// about publishes an event of a conversation.
func (h *Hub) about(user identity.UserID, in identity.Conversation, kind string, data any) {
	h.publish(user, event{kind: kind, in: in}, data)
}

func (h *Hub) publish(user identity.UserID, e event, data any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if r := h.users[user]; r != nil {
		e.data = httpd.Encode(data)
		r.put(e)
	}
}

func (h *Hub) all(kind string, data any) {
	b := httpd.Encode(data)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.node.add(kind, b)
	for _, r := range h.users {
		r.add(kind, b)
	}
}

// open starts keeping events of a user.
func (h *Hub) open(user identity.UserID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.users[user] == nil {
		h.users[user] = newRing()
	}
}

// close forgets a user's events; streams of the user end.
func (h *Hub) close(user identity.UserID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if r := h.users[user]; r != nil {
		r.end()
		delete(h.users, user)
	}
}

// ringOf returns the user's ring, or the node's for nil.
func (h *Hub) ringOf(user *identity.UserID) *ring {
	h.mu.Lock()
	defer h.mu.Unlock()
	if user == nil {
		return h.node
	}
	return h.users[*user]
}

func (h *Hub) idText(seq uint64) string { return h.epoch + "-" + strconv.FormatUint(seq, 10) }

// position reads a Last-Event-ID. ok is false for ids of another run and for
// anything that is not an id.
func (h *Hub) position(id string) (seq uint64, ok bool) {
	epoch, n, found := strings.Cut(id, "-")
	if !found || epoch != h.epoch {
		return 0, false
	}
	seq, err := strconv.ParseUint(n, 10, 64)
	return seq, err == nil
}

// An event is one entry of a ring.
type event struct {
	seq  uint64
	kind string
	data []byte
	in   identity.Conversation // zero if it is of none

	unconfirmed chat.MessageID // the message in it, unless a client has confirmed that
}

// A ring holds the newest events, bounded in number and bytes. Sequence
// numbers begin at 1 and have no gaps.
type ring struct {
	mu     sync.Mutex
	events []event
	bytes  int
	last   uint64
	more   chan struct{} // closed and replaced at each event
	ended  bool
}

func newRing() *ring { return &ring{more: make(chan struct{})} }

func (r *ring) add(kind string, data []byte) { r.put(event{kind: kind, data: data}) }

func (r *ring) put(e event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended {
		return
	}
	r.last++
	e.seq = r.last
	r.events = append(r.events, e)
	r.bytes += len(e.data)
	drop := 0
	for len(r.events)-drop > ringEvents || r.bytes > ringBytes && len(r.events)-drop > 1 {
		r.bytes -= len(r.events[drop].data)
		r.events[drop] = event{}
		drop++
	}
	r.events = r.events[drop:]
	close(r.more)
	r.more = make(chan struct{})
}

func (r *ring) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.ended {
		r.ended = true
		close(r.more)
	}
}

// after returns the events that follow seq. When some of them are gone, or seq
// lies in the future, reset is set and the reader continues behind last. The
// channel is closed when there is more.
func (r *ring) after(seq uint64) (evs []event, last uint64, reset bool, more <-chan struct{}, ended bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	oldest := r.last + 1 - uint64(len(r.events))
	if seq > r.last || seq+1 < oldest {
		return nil, r.last, true, r.more, r.ended
	}
	evs = append(evs, r.events[seq+1-oldest:]...)
	return evs, r.last, false, r.more, r.ended
}

// Call publishes a change of a user's call.
func (h *Hub) Call(c Call) { h.one(c.User, "call", calls.View(c)) }

// Seated publishes that a user has taken a seat in a conference, or has none any more.
func (h *Hub) Seated(user identity.UserID, id media.CallID, in bool) {
	h.one(user, "conference", conferences.Seated{ID: id.String(), Seated: in})
}

// Typing tells a user's screens that somebody types.
func (h *Hub) Typing(user identity.UserID, in identity.Conversation, who identity.UserID) {
	h.about(user, in, "typing", wire.Typing{In: in.String(), UserID: who.String()})
}
