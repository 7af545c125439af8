package stranger

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/fxamacker/cbor/v2"
)

// ENVELOPE.md 13: a member of rooms reads its mail.

// Types of content.
const (
	typeText = 1
	typeNews = 12
)

// A post is a text that was said in a room.
type post struct {
	text    string
	author  ID
	sent    uint64
	readers []ID // the users of its epoch's roster, in order, each once
	counts  bool // its author is a member who may write
}

// A heard room is what a device knows of one.
type heard struct {
	*Room
	log   *RoomLog
	posts []post // by the time they were sent
}

// readMail opens all that a node holds for a device, anew each time, and
// returns its rooms. What does not open is for others.
func (n *node) readMail(d device) (map[ID]*heard, error) {
	d.keys, d.epochs = map[string][]byte{}, map[string]*epoch{}
	var signers []Signer
	users := map[string]ID{} // by device
	n.each(3, func(_ header, b bundle) {
		o, err := n.openObject(b.payload)
		if s, ok := n.signerOf(o); err == nil && ok {
			id := string(deviceID(s.Key[:]))
			signers, d.keys[id], users[id] = append(signers, s), s.Key[:], s.User
		}
	})
	n.each(2, func(h header, b bundle) { _, _ = d.openWrap(h.Tag, b.header, b.payload) })

	rooms := map[ID]*heard{}
	var faults error
	n.each(1, func(h header, b bundle) {
		c, err := d.openMessage(h.Tag, b.header, b.payload)
		if err != nil || c.epoch.room == nil {
			return
		}
		id := ID(c.epoch.room)
		if rooms[id] == nil {
			rooms[id] = &heard{log: NewRoomLog([32]byte(d.network), id, signers)}
		}
		faults = errors.Join(faults, rooms[id].take(c, users[string(c.device)]))
	})
	for id, r := range rooms {
		if r.Room = r.log.Judge(Facts{}); r.Room == nil {
			delete(rooms, id) // its messages wait for its first operation
			continue
		}
		for i, p := range r.posts {
			role := r.Members[p.author]
			r.posts[i].counts = role >= roleModerator || role == roleMember && !r.ModeratorsOnly
		}
		slices.SortFunc(r.posts, func(a, b post) int { return cmp.Compare(a.sent, b.sent) })
	}
	return rooms, faults
}

// each goes through the bundles of a kind that are held.
func (n *node) each(kind uint64, do func(header, bundle)) {
	for _, b := range n.held {
		var h header
		if cbor.Unmarshal(b.header, &h) == nil && h.Kind == kind {
			do(h, b)
		}
	}
}

// take notes a message of one of the room's epochs.
func (r *heard) take(c *content, author ID) error {
	switch {
	case c.Packing != 0:
		return fmt.Errorf("%w: a packed body", errUnsupported)
	case c.Type == typeText:
		var body struct {
			Text string `cbor:"1,keyasint"`
		}
		if err := strict.Unmarshal(c.Body, &body); err != nil {
			return fmt.Errorf("%w: text: %v", errMalformed, err)
		}
		readers := slices.Compact(slices.SortedFunc(slices.Values(c.epoch.users), compareIDs))
		r.posts = append(r.posts, post{text: body.Text, author: author, sent: c.Sent, readers: readers})
	case c.Type == typeNews:
		var news struct {
			Room       []byte   `cbor:"1,keyasint"`
			Operations [][]byte `cbor:"2,keyasint"`
		}
		if err := strict.Unmarshal(c.Body, &news); err != nil || !bytes.Equal(news.Room, c.epoch.room) {
			return fmt.Errorf("%w: news: %v", errMalformed, err)
		}
		for _, raw := range news.Operations {
			if err := r.log.Add(raw); err != nil && !errors.Is(err, errUnknownSender) {
				return err
			}
		}
	}
	return nil
}
