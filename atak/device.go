package atak

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"time"

	"outrider/atak/cot"
)

// A proof is how well an event shows which device it comes from. The better
// one counts, whatever came first.
type proof uint8

const (
	unnamed    proof = iota
	bySender         // what it has sent names its sender
	byPosition       // it told where it is
	byPing           // its sign of life, which carries its own uid
)

// speaker returns what an event says of the device it comes from.
func speaker(e *cot.Event) (uid, callsign string, p proof) {
	switch {
	case e.Type == "t-x-c-t":
		if uid, ok := strings.CutSuffix(e.UID, "-ping"); ok { // so ATAK makes it; others take any name
			return uid, e.Callsign(), byPing
		}
	case e.Type == "b-t-f":
		return e.Find("link").Attr("uid"), e.Find("__chat").Attr("senderCallsign"), bySender
	case e.Type == "b-f-t-r":
		share := e.Find("fileshare")
		return share.Attr("senderUid"), share.Attr("senderCallsign"), bySender
	case isOwn(e):
		return e.UID, e.Callsign(), byPosition
	}
	return "", "", unnamed
}

// isOwn tells whether an event is a client's word of where itself is: it says
// which program it is, or where it is reached. A marker, an aircraft or another
// thing on the map has a callsign too, but neither of these, or names its maker.
func isOwn(e *cot.Event) bool {
	if !strings.HasPrefix(e.Type, "a-") || e.Find("archive") != nil {
		return false
	}
	for i := range e.Detail {
		if l := &e.Detail[i]; l.Name == "link" && l.Attr("relation") == "p-p" {
			return false
		}
	}
	return e.Find("takv") != nil || strings.HasPrefix(e.Type, "a-f-G") && e.Find("contact").Attr("endpoint") != ""
}

// mayBeAct tells whether bytes that are no event may have been something that a
// person has sent: a chat, a file, a call for help, a marker.
func mayBeAct(data []byte) bool {
	for _, kind := range []string{"b-t-f", "b-f-t-r", "b-a-", "b-r-", "h-g-i-g-o"} {
		if bytes.Contains(data, []byte(kind)) {
			return true
		}
	}
	return false
}

// identify notes which device the client is. It tells whether that is news.
func (c *client) identify(uid, callsign string, p proof) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	news := uid != "" && uid != c.uid && p > c.proof
	if news {
		c.uid, c.callsign = uid, ""
	}
	if uid == c.uid {
		c.proof = max(c.proof, p)
		if callsign != "" {
			c.callsign = callsign
		}
	}
	return news
}

// identity returns who the client's device is; ok is false while nobody knows.
func (c *client) identity() (uid, callsign string, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	callsign = c.callsign
	if callsign == "" {
		callsign = c.self.Name
	}
	return c.uid, callsign, c.uid != ""
}

// is tells whether an event is a position under the device's own uid, whatever else it says.
func (c *client) is(e *cot.Event) bool {
	uid, _, _ := c.identity()
	return uid == e.UID && strings.HasPrefix(e.Type, "a-")
}

// joinTeam notes the team that a device's own position names.
func (c *client) joinTeam(e *cot.Event) {
	team := e.Find("__group").Attr("name")
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.UID == c.uid && team != c.colour && slices.Contains(teams, team) {
		c.colour = team
		signal(c.regroup)
	}
}

// team returns the colour of the device's team, empty while nobody knows it.
func (c *client) team() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.colour
}

// hushTime is for how long a client is shown nothing, so that its device says
// who it is: ATAK sends a sign of life after 15 s without a word of its server.
const hushTime = 20 * time.Second

// everyone stands for a device that does not say who it is.
const everyone = "all"

// hush begins to wait for the device's name. A device that does not tell its
// position may never say it otherwise, and a chat needs an address.
func (c *client) hush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.uid == "" && c.hushed.IsZero() {
		c.hushed = time.Now()
	}
}

// show queues something that changes a map; a client that is hushed gets it
// afterwards.
func (c *client) show(e cot.Event) {
	if !c.postpones() {
		c.send(e)
	}
}

// postpones tells whether the client is hushed, and notes that it has missed something then.
func (c *client) postpones() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.missed = c.missed || !c.hushed.IsZero()
	return !c.hushed.IsZero()
}

// named gives a client whose device is known now what has waited for that.
func (us *userSession) named(ctx context.Context, c *client) {
	c.mu.Lock()
	missed, lacksMap := c.missed, c.lacksMap
	c.hushed, c.missed, c.lacksMap = time.Time{}, false, false
	c.mu.Unlock()
	if c.bind() || lacksMap {
		c.greeting.await()
		us.refresh(ctx, c)
	} else if us.showOwn(ctx, "", c); missed {
		us.welcome(ctx, c)
	}
	signal(c.regroup)
	us.board.Remind(screen{c})
}

// unhush gives up on devices that do not say who they are: their texts are for
// everyone at the client.
func (us *userSession) unhush(ctx context.Context) {
	for _, c := range us.clients.all() {
		c.mu.Lock()
		over := c.uid == "" && !c.hushed.IsZero() && time.Since(c.hushed) >= hushTime
		if over {
			c.uid, c.callsign = everyone, everyone
		}
		c.mu.Unlock()
		if over {
			us.named(ctx, c)
		}
	}
}
