package atak

import (
	"context"
	"sync"
	"time"

	"outrider/atak/cot"
	"outrider/atak/internal/alias"
)

// greetTime is how long a returning client may take to switch to protobuf, which halves
// the bytes of its contacts.
const greetTime = time.Second

// anonymousTime is how long a returning client passes for the device that has last used its
// certificate. One that names no device by then is a program, which has probably stored nothing.
const anonymousTime = 5 * time.Second

// refreshAnonymous gives such a program the whole map.
func (c *client) refreshAnonymous(ctx context.Context, h clientHandler) {
	select {
	case <-time.After(anonymousTime):
		if c.greeting.await(); c.key() != "" {
			return
		}
		c.mu.Lock()
		hushed := !c.hushed.IsZero()
		c.lacksMap = c.lacksMap || hushed
		c.mu.Unlock()
		if !hushed {
			h.refresh(ctx, c)
		}
	case <-ctx.Done():
	}
}

// resume attaches a client to the cursor of the device that has last used its certificate.
func (c *client) resume(user User) {
	table := ""
	if c.presumed = c.registry.lastWith(c.serial); c.presumed != "" {
		table = cursorTable + c.presumed
	}
	c.cursor = c.registry.store.Track(c.conn, table)
	c.mail = &delivery{
		maxText: maxBacklogText(),
		to:      c, user: user, registry: c.registry, cursor: c.cursor, now: c.env.cfg.Now, offers: newOffers(c.offerFile),
		inbox: newMailbox(maxBacklogText()), window: make(chan struct{}, sendWindow), waiting: map[MessageID]Message{},
	}
}

// A greeting orders the start of a connection: first contacts and map, then mail.
type greeting struct {
	start     func()
	due, done chan struct{}
}

func newGreeting() greeting {
	due := make(chan struct{})
	return greeting{sync.OnceFunc(func() { close(due) }), due, make(chan struct{})}
}

// await returns when contacts and map are queued.
func (g greeting) await() {
	g.start()
	<-g.done
}

// serve greets the client and delivers its mail until ctx ends.
func (c *client) serve(ctx context.Context, h clientHandler) {
	select {
	case <-c.greeting.due:
	case <-time.After(greetTime):
	case <-ctx.Done():
	}
	if ctx.Err() == nil {
		h.welcome(ctx, c)
	}
	close(c.greeting.done)
	c.mail.run(ctx)
}

func (c *client) key() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bound
}

// bind switches to the cursor of the device that the client has turned out to be. It reports
// whether another device was presumed.
func (c *client) bind() (wasWrong bool) {
	uid, _, _ := c.identity()
	r, key := c.registry, deviceKey(uid, c.serial)
	r.connected(key, c.serial)
	r.check(r.uids.Claim(uidOf(c.self.ID), "", uid))
	wasWrong = c.cursor.Bind(cursorTable + key)
	c.mu.Lock()
	c.bound = key
	c.mu.Unlock()
	signal(c.mail.inbox.ready)
	return wasWrong
}

// sendOnce sends an event unless the device has that version of it.
func (c *client) sendOnce(key, version string, e cot.Event) {
	if c.cursor.Get(key) != version {
		c.sendThen(e, c.cursor.Queue(key, version))
	}
}

// installation is part of the version of what a client stores. An app that was set up anew
// has another certificate, and needs its groups and map again.
func (c *client) installation() string { return c.serial[max(0, len(c.serial)-8):] + "." }

// chatEvent is a text as this device gets it.
func (c *client) chatEvent(ctx context.Context, m Message) cot.Event {
	if m.Edited.IsZero() {
		id, err := c.registry.ids.Claim(string(m.ID), m.ClientID)
		c.registry.check(err)
		m.ID = MessageID(id)
	}
	return c.env.chat(m, c.roll.venueFor(ctx, m, c))
}

// acknowledged advances the cursor over a text or file that the device has answered.
func (c *client) acknowledged(id string) {
	if c.cursor.Get(id) != "" {
		c.registry.check(c.cursor.Confirm(id, received))
	}
}

// A User may carry a client's own id with a text, as Message.ClientID.
type idCarrier interface {
	SendTextAs(ctx context.Context, to ConversationID, text, once, clientID string) (MessageID, error)
}

// sendText keeps the client's id for a group, whose members may also hear the text on their
// LAN. A private text takes one way only.
func (us *userSession) sendText(ctx context.Context, to Person, text, once, clientID string) (MessageID, error) {
	u, ok := us.user.(idCarrier)
	if !ok || to.ID != "" {
		return us.user.SendText(ctx, to.In, text, once)
	}
	packed := alias.PackID(clientID)
	id, err := u.SendTextAs(ctx, to.In, text, once, packed)
	if err == nil {
		_, unsaved := us.registry.ids.Claim(string(id), packed)
		us.registry.check(unsaved)
	}
	return id, err
}
