package compliance

import (
	"encoding/binary"
	"hash/fnv"
	"strings"

	"outrider/offline/typed"
)

// A Glimpse is what the index has of a record: enough to pass over most without reading them.
type Glimpse struct {
	N            uint64
	Time         int64 // microseconds since 1970
	ID, About    Key
	Conversation Key
	Audience     Key
	People       [4]Key // names and ids of sender and receiver
	ChangesRoom  bool
	Words        []byte // Record.Words

	offset int64 // of its line
	length uint32
}

// A Key stands for a name or an id, and now and then for another one too. 0 is none.
type Key uint32

// IDKey is the key of an id.
func IDKey(id string) Key { return hashKey(strings.ToLower(id)) }

// NameKey is the key of a name.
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
	at, _ := r.When() // what has no time is found by no period
	return Glimpse{
		N: x.N, Time: at.UnixMicro(), ID: IDKey(r.MessageID), About: IDKey(r.About()), Conversation: IDKey(r.VGroupID), Audience: IDKey(x.Audience),
		People:      [4]Key{NameKey(r.Sender), NameKey(r.Receiver), IDKey(x.From), IDKey(x.To)},
		ChangesRoom: r.ChangesRoom(), Words: []byte(r.Words()), offset: offset, length: uint32(length),
	}
}

const (
	glimpseHead = 65             // bytes before the words
	maxWords    = 12 * MaxRecord // one sign can stand for a sentence
)

var little = binary.LittleEndian

func (g *Glimpse) append(b []byte) []byte {
	b = little.AppendUint32(little.AppendUint32(b, uint32(len(g.Words))), g.length)
	for _, v := range [...]uint64{uint64(g.offset), g.N, uint64(g.Time)} {
		b = little.AppendUint64(b, v)
	}
	for _, k := range [...]Key{g.ID, g.About, g.Conversation, g.Audience, g.People[0], g.People[1], g.People[2], g.People[3]} {
		b = little.AppendUint32(b, uint32(k))
	}
	room := byte(0)
	if g.ChangesRoom {
		room = 1
	}
	return append(append(b, room), g.Words...)
}

// read takes the first glimpse of b and returns its size: 0 if b ends before it does, -1 if it is none.
func (g *Glimpse) read(b []byte) int {
	if len(b) < glimpseHead {
		return 0
	}
	words := little.Uint32(b)
	g.length, g.offset = little.Uint32(b[4:]), int64(little.Uint64(b[8:]))
	if words > maxWords || g.length > MaxRecord || g.offset < 0 || b[64] > 1 {
		return -1
	}
	size := glimpseHead + int(words)
	if len(b) < size {
		return 0
	}
	key := func(i int) Key { return Key(little.Uint32(b[32+4*i:])) }
	g.N, g.Time = little.Uint64(b[16:]), int64(little.Uint64(b[24:]))
	g.ID, g.About, g.Conversation, g.Audience = key(0), key(1), key(2), key(3)
	g.People = [4]Key{key(4), key(5), key(6), key(7)}
	g.ChangesRoom, g.Words = b[64] == 1, b[glimpseHead:size]
	return size
}
