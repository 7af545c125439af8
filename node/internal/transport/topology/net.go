// Package topology knows which nets a unit has and which bridges join them, so that mail stays off
// the radio channels that have no reader behind them.
//
// A net is a shared channel or, taken together, all links of a node. A bridge is a node on several
// nets. Bridges announce their nets, and each node joins these announcements with its own
// observations into a [Map]. A [Tracker] keeps both up to date. The package does no I/O: package
// gateway carries the announcements. mesh/routing/DESIGN.md has the reasons.
package topology

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/routing"
)

// The limits of an announcement, which keep it small enough to flood.
const (
	maxNets    = 6
	maxMembers = 127 // of a channel
	maxLinked  = 64  // the others on a large LAN are unknown beyond the bridge
	maxNetName = 32
)

var errMalformed = errors.New("topology: malformed announcement")

// A Name is the start of a NodeID.
type Name = routing.Witness

// NameOf shortens a NodeID.
func NameOf(id identity.NodeID) Name { return Name(id[:]) }

func compareNames(a, b Name) int { return bytes.Compare(a[:], b[:]) }

// A Net is one medium as one node sees it. Its lists are sorted, and leave out that node.
type Net struct {
	Name    string // of the channel; empty for links
	RateBps uint32 // 0 for links, which carry everything
	Present []Name // in contact
	Absent  []Name // heard on it before: off, out of range or in radio silence
}

func (n *Net) isChannel() bool { return n.Name != "" }

func contains(names []Name, name Name) bool {
	_, found := slices.BinarySearchFunc(names, name, compareNames)
	return found
}

func containsAll(names, some []Name) bool {
	return !slices.ContainsFunc(some, func(name Name) bool { return !contains(names, name) })
}

// airtime is how long so many bytes take. It is 0 on links.
func (n *Net) airtime(size int) time.Duration {
	if !n.isChannel() {
		return 0
	}
	return time.Duration(size) * 8 * time.Second / time.Duration(max(n.RateBps, 1))
}

func equalNets(a, b []Net) bool {
	return slices.EqualFunc(a, b, func(a, b Net) bool {
		return a.Name == b.Name && a.RateBps == b.RateBps && slices.Equal(a.Present, b.Present) && slices.Equal(a.Absent, b.Absent)
	})
}

func netNamed(nets []Net, name string) *Net {
	for i := range nets {
		if nets[i].Name == name {
			return &nets[i]
		}
	}
	return nil
}

// An Announcement lists the nets of a bridge. One without nets withdraws the earlier ones.
type Announcement struct {
	Bridge identity.NodeID // its signer, which is not encoded
	Number int64           // rises with each announcement of a bridge
	Nets   []Net
	Made   time.Time // not encoded either
}

func (a Announcement) listsOnAChannel(name Name) bool {
	return slices.ContainsFunc(a.Nets, func(n Net) bool { return n.isChannel() && contains(n.Present, name) })
}

// Encode returns the wire form.
func (a Announcement) Encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(a.Number))
	for _, n := range a.Nets {
		b = append(b, byte(len(n.Name)), byte(len(n.Present)), byte(len(n.Absent)))
		b = binary.BigEndian.AppendUint32(b, n.RateBps)
		b = append(b, n.Name...)
		for _, name := range slices.Concat(n.Present, n.Absent) {
			b = append(b, name[:]...)
		}
	}
	return b
}

// Parse reverses Encode.
func Parse(b []byte) (a Announcement, err error) {
	const head, netHead = 8, 7
	if len(b) < head {
		return a, errMalformed
	}
	a.Number = int64(binary.BigEndian.Uint64(b))
	for b = b[head:]; len(b) > 0; {
		if len(b) < netHead || len(a.Nets) == maxNets {
			return Announcement{}, errMalformed
		}
		nameSize, present, absent := int(b[0]), int(b[1]), int(b[2])
		end := netHead + nameSize + len(Name{})*(present+absent)
		if len(b) < end || nameSize > maxNetName || present+absent > maxMembers {
			return Announcement{}, errMalformed
		}
		n := Net{Name: string(b[netHead : netHead+nameSize]), RateBps: binary.BigEndian.Uint32(b[3:])}
		var names []Name
		for name := range slices.Chunk(b[netHead+nameSize:end], len(Name{})) {
			names = append(names, Name(name))
		}
		n.Present, n.Absent = names[:present:present], names[present:]
		if !slices.IsSortedFunc(n.Present, compareNames) || !slices.IsSortedFunc(n.Absent, compareNames) {
			return Announcement{}, errMalformed
		}
		a.Nets = append(a.Nets, n)
		b = b[end:]
	}
	return a, nil
}

// announceable cuts nets to the limits of an announcement. Absent members are left out first.
func announceable(nets []Net) (out []Net) {
	for _, n := range nets[:min(len(nets), maxNets)] {
		most := maxMembers
		if !n.isChannel() {
			most = maxLinked
		}
		n.Present = n.Present[:min(len(n.Present), most)]
		n.Absent = n.Absent[:min(len(n.Absent), most-len(n.Present))]
		out = append(out, n)
	}
	return out
}
