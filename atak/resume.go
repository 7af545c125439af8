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

// anonymousTime is how long a returning client is presumed to be the device that last used its
// certificate. A client that has not identified itself by then is a program, which has probably
// stored nothing.
const anonymousTime = 5 * time.Second

// refreshAnonymous sends the whole map to a client that is still unidentified after anonymousTime.
func (c *client) refreshAnonymous(ctx context.Context, h clientHandler) {
	select {
	case <-time.After(anonymousTime):
		c.greeting.await()
		if c.key() != "" {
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

// resume attaches a client to the cursor of the device that last used its certificate.
func (c *client) resume(user User) {
	table := ""
	c.presumed = c.registry.lastWith(c.serial)
	if c.presumed != "" {
		table = cursorTable + c.presumed
	}
	c.cursor = c.registry.store.Track(c.conn, table)
	c.mail = &delivery{
		maxText: maxBacklogText(),
		to:      c, user: user, registry: c.registry, cursor: c.cursor, now: c.env.cfg.Now, offers: newOffers(c.offerFile),
		inbox: newMailbox(maxBacklogText()), window: make(chan struct{}, sendWindow), waiting: map[MessageID]Message{},
	}
}

// A greeting orders the start of a connection: first the contacts and the map, then messages.
type greeting struct {
	start     func()
	due, done chan struct{}
}

func newGreeting() greeting {
	due := make(chan struct{})
	return greeting{sync.OnceFunc(func() { close(due) }), due, make(chan struct{})}
}

// await starts the greeting, and returns when the contacts and the map are queued.
func (g greeting) await() {
	g.start()
	<-g.done
}

func (g greeting) isDone() bool {
	select {
	case <-g.done:
		return true
	default:
		return false
	}
}

// serve greets the client and then delivers its messages until ctx ends.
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

// key returns the device's key in the registry, or "" until bind has run.
func (c *client) key() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bound
}

// bind switches to the cursor of the device that the client has identified. It reports whether a
// different device had been presumed.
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

// installation returns a prefix, taken from the certificate, for the versions of data that a client
// stores. A reinstalled app has a new certificate, and so gets its groups and map again.
func (c *client) installation() string { return c.serial[max(0, len(c.serial)-8):] + "." }

// chatEvent converts a text to the event for this device.
func (c *client) chatEvent(ctx context.Context, m Message) cot.Event {
	if m.versionID() == m.ID {
		id, err := c.registry.ids.Claim(string(m.ID), m.ClientID)
		c.registry.check(err)
		m.ID = MessageID(id)
	}
	return c.env.chat(m, c.groupIndex.chatOfMessage(ctx, m, c))
}

// acknowledged records in the cursor that the device has confirmed a text or a file.
func (c *client) acknowledged(id string) {
	if c.cursor.Get(id) != "" {
		c.registry.check(c.cursor.Confirm(id, received))
	}
}

// An idCarrier is a User that can send a client's own id with a text, as Message.ClientID.
type idCarrier interface {
	SendTextAs(ctx context.Context, to ConversationID, text, once, clientID string) (MessageID, error)
}

// sendText sends a text. In a group it keeps the client's id, so that members who also hear the
// text on their LAN can merge the copies. A direct text takes only one path and needs no such id.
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
