package compliance

import (
	"encoding/binary"
	"hash/fnv"
	"strings"

	"outrider/offline/typed"
)

// A Glimpse is the search index's entry for one record. It holds enough for a search to reject
// most records without reading the journal.
type Glimpse struct {
	N            uint64 // the record's sequence number
	Time         int64  // microseconds since 1970
	ID, About    Key    // the record's message_id, and Record.About
	Conversation Key
	Audience     Key    // id of the set of users for whom the message was encrypted
	People       [4]Key // names and ids of sender and receiver
	ChangesRoom  bool   // Record.ChangesRoom
	Words        []byte // Record.Words

	offset int64  // of the record's line in its journal file
	length uint32 // of that line, without the line feed
}

// A Key is a 32-bit hash of a name or an id. Keys can collide, so a match must be confirmed
// against the record. The empty string has the key 0.
type Key uint32

// IDKey returns the Key of an id, ignoring case.
func IDKey(id string) Key { return hashKey(strings.ToLower(id)) }

// NameKey returns the Key of a user name, normalised with typed.NameKey.
func NameKey(name string) Key { return hashKey(typed.NameKey(name)) }

func hashKey(s string) Key {
	if s == "" {
		return 0
	}
	h := fnv.New32a()
	h.Write([]byte(s))
	return Key(h.Sum32())
}

func glimpseOf(r *Record, offset int64, length int) Glimpse {
	x := r.X()
	at, _ := r.When() // a record without a valid time matches no time range
	return Glimpse{
		N: x.N, Time: at.UnixMicro(), ID: IDKey(r.MessageID), About: IDKey(r.About()), Conversation: IDKey(r.VGroupID), Audience: IDKey(x.Audience),
		People:      [4]Key{NameKey(r.Sender), NameKey(r.Receiver), IDKey(x.From), IDKey(x.To)},
		ChangesRoom: r.ChangesRoom(), Words: []byte(r.Words()), offset: offset, length: uint32(length),
	}
}

const (
	glimpseHeaderSize = 65             // bytes of an encoded Glimpse before Words
	maxWords          = 12 * MaxRecord // Unicode normalisation can expand one character into many
)

var littleEndian = binary.LittleEndian

// append appends the binary encoding of g to b.
func (g *Glimpse) append(b []byte) []byte {
	b = littleEndian.AppendUint32(littleEndian.AppendUint32(b, uint32(len(g.Words))), g.length)
	for _, v := range [...]uint64{uint64(g.offset), g.N, uint64(g.Time)} {
		b = littleEndian.AppendUint64(b, v)
	}
	for _, k := range [...]Key{g.ID, g.About, g.Conversation, g.Audience, g.People[0], g.People[1], g.People[2], g.People[3]} {
		b = littleEndian.AppendUint32(b, uint32(k))
	}
	room := byte(0)
	if g.ChangesRoom {
		room = 1
	}
	return append(append(b, room), g.Words...)
}

// read decodes the first Glimpse in b into g and returns its encoded size. It returns 0 if b is
// too short, and -1 if the data is invalid. g.Words aliases b.
func (g *Glimpse) read(b []byte) int {
	if len(b) < glimpseHeaderSize {
		return 0
	}
	words := littleEndian.Uint32(b)
	g.length, g.offset = littleEndian.Uint32(b[4:]), int64(littleEndian.Uint64(b[8:]))
	if words > maxWords || g.length > MaxRecord || g.offset < 0 || b[64] > 1 {
		return -1
	}
	size := glimpseHeaderSize + int(words)
	if len(b) < size {
		return 0
	}
	key := func(i int) Key { return Key(littleEndian.Uint32(b[32+4*i:])) }
	g.N, g.Time = littleEndian.Uint64(b[16:]), int64(littleEndian.Uint64(b[24:]))
	g.ID = key(0)
	g.About = key(1)
	g.Conversation = key(2)
	g.Audience = key(3)
	g.People = [4]Key{key(4), key(5), key(6), key(7)}
	g.ChangesRoom, g.Words = b[64] == 1, b[glimpseHeaderSize:size]
	return size
}
