package atak

import (
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/json"
	"strings"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
)

// waitingTime is how long a file may be undelivered before its sender is told that it waits.
const waitingTime = 5 * time.Second

// sent records a message that a device sent, with the fields that its receipts must repeat. It is
// stored as JSON.
type sent struct {
	To   Person
	ID   string    // the device's message id, or the id of its ackrequest
	Chat [4]string `json:",omitzero"` // the fields of a conversation

	File   bool      `json:",omitempty"`
	At     time.Time `json:",omitzero"`
	Size   int64     `json:",omitempty"`
	Secret []byte    `json:",omitempty"` // hash and tag, encrypted so that they are erased with the message

	FullPicture bool `json:",omitempty"` // it follows a reduced copy, which has its own record
	NotReduced  bool `json:",omitempty"` // as in File

	hash, tag string
}

// subject names a file at the beginning of a notice. A full picture also gets its time, because it
// can expire days later, and its tag is erased with it.
func (s sent) subject() string {
	tag := ""
	if s.tag != "" {
		tag = " “" + s.tag + "”"
	}
	if s.FullPicture {
		return "Your full picture" + tag + " of " + s.At.UTC().Format("Jan 2 15:04") + " UTC"
	}
	return "Your file" + tag
}

func (s sent) isRecent(now time.Time) bool { return now.Sub(s.At).Abs() < waitingTime }

// receiptCipher returns a cipher derived from a message's key. It fails once the message is erased.
func receiptCipher(u User, id MessageID) (aead cipher.AEAD, err error) {
	key := u.SpoolKey()
	if keys, ok := u.(messageKeys); ok {
		if key, err = keys.MessageKey(string(id)); err != nil {
			return nil, err
		}
	}
	key = sha256.Sum256(append([]byte("atak receipt "), key[:]...))
	block, err := aes.NewCipher(key[:])
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func (r *registry) noteSent(u User, device string, id MessageID, s sent) {
	if s.File {
		if aead, err := receiptCipher(u, id); err == nil {
			s.Secret = aead.Seal(nil, nil, []byte(s.hash+" "+s.tag), nil)
		}
	}
	text, err := json.Marshal(s)
	r.check(cmp.Or(err, r.store.Set(sentTable+device, string(id), string(text))))
}

// sent returns the record of a message that the device sent.
func (r *registry) sent(u User, device string, m Message) (s sent, ok bool) {
	text := r.store.Get(sentTable+device, string(m.ID))
	if text == "" || json.Unmarshal([]byte(text), &s) != nil {
		return s, false
	}
	if s.File {
		if aead, err := receiptCipher(u, m.ID); err == nil {
			plain, _ := aead.Open(nil, nil, s.Secret, nil) // may fail: a client matches the response by its id alone
			s.hash, s.tag, _ = strings.Cut(string(plain), " ")
		}
	}
	return s, true
}

// A receiptTracker passes the delivery state of the user's messages to their clients.
type receiptTracker struct {
	losses   *stream.Losses
	user     User
	registry *registry
	clients  *clientSet
	states   *recentByID[Message]
}

// remember records that a device awaits a message's receipts. Some may have arrived already.
func (rt *receiptTracker) remember(c *client, id MessageID, s sent) {
	rt.rememberFor(c.key(), id, s)
}

// rememberFor is remember for a device that may be away.
func (rt *receiptTracker) rememberFor(device string, id MessageID, s sent) {
	if device == "" {
		return
	}
	rt.registry.noteSent(rt.user, device, id, s)
	clients := rt.clients.all()
	rt.states.change(id, func(m Message, _ bool) (Message, bool) {
		m.ID, m.Out = id, true
		for _, c := range clients {
			c.mail.inbox.put(m)
		}
		return m, true
	})
}

// progress passes an outgoing message's delivery state to the clients.
func (rt *receiptTracker) progress(m Message) {
	if m.Kind == Place {
		return
	}
	clients := rt.clients.all()
	rt.states.change(m.ID, func(old Message, _ bool) (Message, bool) {
		now := Message{ID: m.ID, Out: true, Delivered: old.Delivered || m.Delivered || m.Read, Read: old.Read || m.Read, Failed: m.Failed}
		now.File = File{NotFetchedBy: m.File.NotFetchedBy, Fetched: m.File.Fetched, Reduced: m.File.Reduced}
		for _, c := range clients {
			c.mail.inbox.put(now)
		}
		if now.Failed != "" && old.Failed == "" {
			rt.countFailure(m, clients)
		}
		return now, true
	})
}

func (rt *receiptTracker) countFailure(m Message, clients []*client) {
	for _, c := range clients {
		if s, ok := rt.registry.sent(rt.user, c.key(), m); ok {
			if s.FullPicture {
				return // the reduced copy counts for the offer, and nobody may have requested more
			}
			kind := stream.Chat
			if s.File {
				kind = stream.File
			}
			rt.losses.Add(kind, stream.Failed, 1)
			return
		}
	}
}

// receiptEvents returns the receipts and notices that the device has not yet got for a message that
// it sent.
func (c *client) receiptEvents(m Message, s sent, has func(key string) bool) (out []keyedEvent) {
	uid, _, _ := c.identity()
	key := func(what string) string { return what + "-" + string(m.ID) }
	add := func(what string, e cot.Event) {
		if !has(key(what)) {
			out = append(out, keyedEvent{key(what), e})
		}
	}
	say := func(what, text string) { add(what, c.notice(key(what), text)) }
	to, file := cmp.Or(s.To.Name, "the group"), s.subject()
	delivered := m.Delivered || m.Read
	if s.NotReduced && !delivered && m.Failed == "" {
		say("not-reduced", file+" goes to "+to+" at full size over a slow radio, because no reduced copy could be made. "+
			"To be faster, send a smaller picture and recall this one in the web app.")
	}
	switch {
	case s.File && m.File.NotFetchedBy != "":
		who := m.File.NotFetchedBy
		if s.ID != "" {
			add("unfetched", c.env.acknowledge(s.To, s.ID, s.tag, s.hash, s.Size, "the device of "+who+" has not downloaded it"))
		}
		say("at-node", file+" is on the node of "+who+", but their device has failed to download it. They can open it in the web app.")
	case s.File && delivered && has(key("at-node")):
		if !m.File.Fetched {
			break
		}
		if s.ID != "" {
			add("fetched", c.env.acknowledge(s.To, s.ID, s.tag, s.hash, s.Size, ""))
		}
		say("downloaded", file+" has now reached "+to+".")
	case s.File && delivered:
		if s.ID != "" {
			add("delivered", c.env.acknowledge(s.To, s.ID, s.tag, s.hash, s.Size, ""))
		}
		if m.File.Reduced {
			say("reduced", file+" has reached "+to+" as a reduced copy, because the radio is slow. "+
				"The full picture is sent separately, and may wait for a request. You will be told whether it arrives.")
		} else if s.FullPicture || has(key("waits")) {
			say("arrived", file+" has reached "+to+".")
		}
	case s.File && m.Failed != "":
		if s.ID != "" {
			add("refused", c.env.acknowledge(s.To, s.ID, s.tag, s.hash, s.Size, m.Failed))
		}
		say("failed", file+" does not reach "+to+": "+m.Failed)
	case s.File && !s.FullPicture && !s.isRecent(c.env.cfg.Now()):
		say("waits", file+" is stored on the node and waits for a link to "+to+", or for them to connect. You will be told when it has arrived.")
	case delivered:
		at := conversation{s.Chat[0], s.Chat[1], s.Chat[2], s.Chat[3]}
		add("delivered", c.env.receipt("b-t-f-d", s.To, uid, s.ID, at))
		if m.Read {
			add("read", c.env.receipt("b-t-f-r", s.To, uid, s.ID, at))
		}
	case m.Failed != "":
		say("failed", "Your message to "+to+" does not arrive: "+m.Failed)
	}
	return out
}
