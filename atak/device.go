package atak

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"time"

	"outrider/atak/cot"
)

// A proof ranks the evidence that an event gives of its device's identity. Stronger evidence wins,
// in whichever order it arrives.
type proof uint8

const (
	unnamed    proof = iota
	bySender         // the sender field of a chat or a file offer
	byPosition       // the device's own position
	byPing           // a ping, whose uid contains the device's uid
)

// senderOf returns the uid and callsign that an event gives for the device that sent it.
func senderOf(e *cot.Event) (uid, callsign string, p proof) {
	switch {
	case e.Type == "t-x-c-t":
		if uid, ok := strings.CutSuffix(e.UID, "-ping"); ok { // ATAK's form; other clients use any uid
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

// isOwn reports whether an event is a client's own position. Such an event names the client's
// software (takv) or its endpoint. A marker, an aircraft or another map object also has a
// callsign, but it either names no software and no endpoint, or has a link to its creator.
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

// mayBeUserAction reports whether an unparsable event may be one that a person sent deliberately: a chat,
// a file, a call for help or a marker.
func mayBeUserAction(data []byte) bool {
	for _, kind := range []string{"b-t-f", "b-f-t-r", "b-a-", "b-r-", "h-g-i-g-o"} {
		if bytes.Contains(data, []byte(kind)) {
			return true
		}
	}
	return false
}

// identify records the client's device, and reports whether its uid has changed.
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

// identity returns the uid and callsign of the client's device. ok is false while it is unknown.
func (c *client) identity() (uid, callsign string, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	callsign = c.callsign
	if callsign == "" {
		callsign = c.self.Name
	}
	return c.uid, callsign, c.uid != ""
}

// is reports whether an event is a position with the device's own uid, whatever its details.
func (c *client) is(e *cot.Event) bool {
	uid, _, _ := c.identity()
	return uid == e.UID && strings.HasPrefix(e.Type, "a-")
}

// joinTeam records the team named in the device's own position.
func (c *client) joinTeam(e *cot.Event) {
	team := e.Find("__group").Attr("name")
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.UID == c.uid && team != c.colour && slices.Contains(teams, team) {
		c.colour = team
		signal(c.regroup)
	}
}

// team returns the colour of the device's team, or "" while it is unknown.
func (c *client) team() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.colour
}

// hushTime is the longest time for which map updates to an unidentified client are paused
// ("hushed"). ATAK sends a ping, which identifies the device, after 15 s without data from its
// server.
const hushTime = 20 * time.Second

// everyone is the uid used for a device that does not identify itself.
const everyone = "all"

// hush stops map updates to an unidentified client, to make it send a ping. A chat must be
// addressed to a device, and a device that reports no position may not identify itself otherwise.
func (c *client) hush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.uid == "" && c.hushed.IsZero() {
		c.hushed = time.Now()
		c.clients.wakeSession()
	}
}

func (c *client) isHushed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.hushed.IsZero()
}

// show queues a map update. A hushed client gets the whole map afterwards instead.
func (c *client) show(e cot.Event) {
	if !c.deferIfHushed() {
		c.send(e)
	}
}

// deferIfHushed reports whether the client is hushed, and if so records that it missed an event.
func (c *client) deferIfHushed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.missed = c.missed || !c.hushed.IsZero()
	return !c.hushed.IsZero()
}

// named ends a client's hush and sends it everything that was waiting for its device's identity.
func (us *userSession) named(ctx context.Context, c *client) {
	c.mu.Lock()
	missed, lacksMap := c.missed, c.lacksMap
	c.hushed = time.Time{}
	c.missed = false
	c.lacksMap = false
	c.mu.Unlock()
	if c.bind() || lacksMap {
		c.greeting.await()
		us.refresh(ctx, c)
	} else {
		us.showOwn(ctx, "", c)
		if missed {
			us.welcome(ctx, c)
		}
	}
	signal(c.regroup)
	us.board.Remind(screen{c})
}

// expireHushes gives up on devices that did not identify themselves within hushTime. Chats to
// such a client are then addressed to the placeholder uid "all".
func (us *userSession) expireHushes(ctx context.Context) {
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
