package atak

import (
	"cmp"
	"context"
	"net"
	"strings"
	"time"

	"outrider/atak/board"
	"outrider/atak/cot"
	"outrider/atak/depot"
	"outrider/atak/internal/marti"
	"outrider/atak/mission"
	"outrider/atak/object"
	"outrider/atak/stream"
)

// A fileHost connects the file server (package depot) and the missions to one user. Its
// exported methods implement depot.Host.
type fileHost struct {
	cfg        *Config
	voice      board.Voice // builds the events that this node originates
	losses     *stream.Losses
	user       User
	self       Person
	groupIndex *groupIndex
	registry   *registry
	clients    *clientSet
	directory  *directory
	upkeep     *fileUpkeep
	board      *board.Objects                  // the user's map objects
	spool      *spool                          // encrypted copies of the files that clients upload and download
	filed      *recentByID[bool]               // file messages that a mission or the server's file list is known to hold
	hosts      *recentByID[string]             // by client IP address: the host and port under which that client reaches this server
	addrs      func() (events, https net.Addr) // returns the addresses of the two listeners
}

func (h *fileHost) depot() depot.Depot {
	return depot.Depot{Host: h, Spool: h.spool, Node: h.voice.Tag}
}

func (h *fileHost) missions() mission.Service { return h.depot().Missions() }

func personFor(p Person) mission.Person { return mission.Person{UID: uidOf(p.ID), Name: p.Name} }

func (h *fileHost) Self() mission.Person { return personFor(h.self) }
func (h *fileHost) Now() time.Time       { return h.cfg.Now() }

func (h *fileHost) Rooms(ctx context.Context) (out []mission.Room, err error) {
	all, err := h.user.Everybody(ctx)
	if err != nil {
		return nil, err
	}
	list, err := h.groupIndex.channels(ctx)
	for _, ch := range list {
		out = append(out, mission.Room{In: string(cmp.Or(ch.in, all)), Name: ch.name})
	}
	return out, err
}

// itemFor converts an item (a replicated key-value entry) for package mission. It returns false
// for a personal item, and for an item of a conversation that the user is not in.
func (h *fileHost) itemFor(groups []Group, it Item) (mission.Item, bool) {
	out := mission.Item{In: string(it.In), Space: it.Space, Key: it.Key, Author: personFor(it.Author), Changed: it.Changed, Came: it.Came, Expires: it.Expires}
	if !it.Deleted {
		out.Body = it.Body
	}
	g, isGroup := findGroup(groups, it.In)
	direct := !isGroup && (it.Space == object.Space || it.Space == marti.AttachmentSpace) // a marker sent to one person has attachments too
	return out, !it.Personal && (it.Everybody || g.Inside || direct)
}

func (h *fileHost) Items(ctx context.Context, space string) (out []mission.Item, err error) {
	groups, err := h.groupIndex.all(ctx)
	if err != nil {
		return nil, err
	}
	items, err := h.user.Items(ctx, space, "")
	for _, it := range items {
		if m, ok := h.itemFor(groups, it); ok && it.Space == space {
			out = append(out, m)
		}
	}
	return out, err
}

func (h *fileHost) Put(ctx context.Context, it mission.Item) error {
	put := h.user.PutItem
	if len(it.Body) == 0 {
		put = h.user.DeleteItem
	}
	_, err := put(ctx, ItemDraft{To: ConversationID(it.In), Space: it.Space, Key: it.Key, Body: it.Body})
	return err
}

// changed notifies a mission's subscribers of a changed item.
func (h *fileHost) changed(ctx context.Context, it Item) {
	groups, err := h.groupIndex.all(ctx)
	if m, ok := h.itemFor(groups, it); ok && err == nil {
		err = h.missions().Changed(ctx, m)
	}
	if err != nil && ctx.Err() == nil {
		h.cfg.Log.Warn("atak: tell of a change of a mission", "err", err)
	}
}

// takes reports whether an event is addressed to a mission and is not a chat. If so, it adds
// the event to that mission, and tells the client if that fails.
func (h *fileHost) takes(ctx context.Context, c *client, e cot.Event) bool {
	if len(mission.Dests(&e)) == 0 || strings.HasPrefix(e.Type, "b-t-") {
		return false
	}
	device, _, _ := c.identity()
	if err := h.missions().Take(ctx, device, e); err != nil {
		h.losses.Add(stream.Mission, httpLossReason(err), 1)
		c.tellOncePerSend(&e, "It is not in the mission: "+err.Error())
	}
	return true
}

// chatRoom returns the room that receives a chat that is addressed to a mission. It returns
// errGroups if the chat names no mission.
func (h *fileHost) chatRoom(ctx context.Context, e cot.Event) (to Person, said bool, err error) {
	if len(mission.Dests(&e)) == 0 {
		return to, false, errGroups
	}
	in, err := h.missions().ChatRoom(ctx, e)
	return Person{In: ConversationID(in), Name: e.Find("__chat").Attr("chatroom")}, true, err
}

// Send queues events for the selected devices. It waits briefly for a full queue,
// because a whole mission arrives at once when a partition heals.
func (h *fileHost) Send(selects func(uid string) bool, events ...cot.Event) {
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	for _, c := range h.clients.all() {
		if uid, _, _ := c.identity(); selects(uid) {
			c.pace(ctx)
			for _, e := range events {
				if e.UID != uid { // a marker must not move the device itself
					c.send(h.voice.Dress(board.Item{}, e))
				}
			}
		}
	}
}

func (h *fileHost) Person(ctx context.Context, word string) (mission.Person, error) {
	people, err := h.user.People(ctx)
	if err != nil {
		return mission.Person{}, err
	}
	p, err := h.directory.byUID(people, word)
	if err != nil || p.ID == "" {
		p, err = h.directory.byCallsign(people, word)
	}
	return personFor(p), err
}

func (h *fileHost) Objects(ctx context.Context) ([]cot.Event, error) { return h.board.Events(ctx) }

func (h *fileHost) Tell(text string) {
	for _, c := range h.clients.all() {
		c.tell(text)
	}
}

// pruneSpool deletes the files of ended messages, until ctx ends.
func (h *fileHost) pruneSpool(ctx context.Context) {
	prune := time.NewTicker(time.Minute)
	defer prune.Stop()
	for {
		select {
		case <-prune.C:
			if err := h.spool.Prune(); err != nil {
				h.cfg.Log.Warn("atak: delete the files of ended messages", "err", err)
			}
		case <-ctx.Done():
			return
		}
	}
}

// A messageGetter is a User that can return the current version of one message.
type messageGetter interface {
	Message(ctx context.Context, id MessageID) (Message, error)
}

// Read marks a message as read, unless the id names a text that was edited or recalled since.
// Events also carry ids that devices chose, so an unknown id is not an error.
func (h *fileHost) Read(ctx context.Context, version string) {
	id, _, _ := strings.Cut(version, editMark)
	if getter, ok := h.user.(messageGetter); ok {
		m, err := getter.Message(ctx, MessageID(id))
		if err == nil && (m.versionID() != MessageID(version) || m.Kind == Text && m.Text == "") {
			return
		}
	}
	if err := h.user.Read(ctx, MessageID(id)); err != nil {
		h.cfg.Log.Debug("atak: mark as read", "err", err)
	}
}
