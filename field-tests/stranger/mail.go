package stranger

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/fxamacker/cbor/v2"
)

// This file decrypts the room messages that a node holds for a device (ENVELOPE.md, section 13).

// Content types. News carries operations that change a room's members or settings.
const (
	typeText = 1
	typeNews = 12
)

// A post is a text message in a room.
type post struct {
	text    string
	author  ID
	sent    uint64
	readers []ID // the users who had its key, sorted and without duplicates
	counts  bool // its author is a member who may write
}

// A receivedRoom is a device's view of one room: its state, its operations and its posts.
type receivedRoom struct {
	*Room
	log   *RoomLog
	posts []post // by the time they were sent
}

// readMail decrypts, from scratch, all bundles that the node holds for a device, and returns
// the device's rooms. Bundles that do not decrypt are for other devices and are ignored.
func (n *node) readMail(d device) (map[ID]*receivedRoom, error) {
	d.keys, d.epochs = map[string][]byte{}, map[string]*epoch{}
	var signers []Signer
	users := map[string]ID{} // by device
	n.each(3, func(_ header, b bundle) {
		o, err := n.openObject(b.payload)
		if s, ok := n.signerOf(o); err == nil && ok {
			id := string(deviceID(s.Key[:]))
			signers = append(signers, s)
			d.keys[id] = s.Key[:]
			users[id] = s.User
		}
	})
	n.each(2, func(h header, b bundle) { _, _ = d.openWrap(h.Tag, b.header, b.payload) })

	rooms := map[ID]*receivedRoom{}
	var faults error
	n.each(1, func(h header, b bundle) {
		c, err := d.openMessage(h.Tag, b.header, b.payload)
		if err != nil || c.epoch.room == nil {
			return
		}
		id := ID(c.epoch.room)
		if rooms[id] == nil {
			rooms[id] = &receivedRoom{log: NewRoomLog([32]byte(d.network), id, signers)}
		}
		faults = errors.Join(faults, rooms[id].add(c, users[string(c.device)]))
	})
	for id, r := range rooms {
		r.Room = r.log.Judge(Facts{})
		if r.Room == nil {
			delete(rooms, id) // the operation that created it has not arrived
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

// each calls do for every held bundle of a kind: 1 for messages, 2 for keys, 3 for control objects.
func (n *node) each(kind uint64, do func(header, bundle)) {
	for _, b := range n.held {
		var h header
		if cbor.Unmarshal(b.header, &h) == nil && h.Kind == kind {
			do(h, b)
		}
	}
}

// add records a decrypted text or news message.
func (r *receivedRoom) add(c *content, author ID) error {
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
