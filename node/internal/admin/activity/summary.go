package activity

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
)

// maxReport bounds what the statistics add to a node's report, in bytes.
const maxReport = 1024

// active counts the users of the last day, week and month.
type active [3]uint32

func (a active) plus(b active) active { return active{a[0] + b[0], a[1] + b[1], a[2] + b[2]} }

// after drops the periods that have passed in so many days. A clock may be a day ahead.
func (a active) after(days int32) active {
	for i, period := range []int32{1, week, month} {
		if days >= period || days < -1 {
			a[i] = 0
		}
	}
	return a
}

// A summary is a node's statistics without any user.
type summary struct {
	Date      int32             `cbor:"1,keyasint"`
	Days      []day             `cbor:"2,keyasint,omitempty"`
	All       active            `cbor:"3,keyasint"`
	Platforms map[string]active `cbor:"4,keyasint,omitempty"`
	Groups    map[string]active `cbor:"5,keyasint,omitempty"`
}

// Report encodes the last month for other nodes. Groups are left out if they do not fit.
func (c *Counters) Report() []byte {
	s := c.summary()
	s.Days = s.Days[max(0, len(s.Days)-month):]
	raw, _ := identity.Marshal(s) // nil on an error: the node reports without statistics
	if len(raw) > maxReport {
		s.Groups = nil
		raw, _ = identity.Marshal(s)
	}
	return raw
}

// A Node is another node as its last report shows it.
type Node struct {
	Version string
	Report  []byte // from its [Counters.Report], or nil
}

// Merge adds up this node's statistics and those of the others.
func Merge(now time.Time, own *Counters, version string, others []Node) wire.Usage {
	out := wire.Usage{Nodes: 1 + len(others), Versions: map[string]int{version: 1}, Active: []wire.ActiveUsers{}, Days: []wire.UsageDay{}}
	users, days := map[[2]string]active{}, map[int32]wire.UsageDay{}
	add := func(s summary, version string) {
		out.Counted++
		for by, rows := range map[string]map[string]active{"all": {"": s.All}, "version": {version: s.All}, "platform": s.Platforms, "group": s.Groups} {
			for name, a := range rows {
				key := [2]string{by, name}
				users[key] = users[key].plus(a.after(dateOf(now) - s.Date))
			}
		}
		for _, d := range s.Days {
			sum := days[d.Date]
			days[d.Date] = wire.UsageDay{
				Date: time.Unix(int64(d.Date)*secondsPerDay, 0).UTC().Format(time.DateOnly), Registered: max(sum.Registered, int(d.Registered)),
				Active: sum.Active + int(d.Active), Messages: sum.Messages + int(d.Messages), Files: sum.Files + int(d.Files), Calls: sum.Calls + int(d.Calls),
			}
		}
	}
	if own != nil {
		add(own.summary(), version)
	}
	for _, n := range others {
		out.Versions[cmp.Or(n.Version, "unknown")]++
		var s summary
		if len(n.Report) <= maxReport && identity.UnmarshalOpen(n.Report, &s) == nil {
			add(s, n.Version)
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(users), func(a, b [2]string) int { return slices.Compare(a[:], b[:]) }) {
		a := users[key]
		out.Active = append(out.Active, wire.ActiveUsers{By: key[0], Name: key[1], Day: int(a[0]), Week: int(a[1]), Month: int(a[2])})
	}
	for _, date := range slices.Sorted(maps.Keys(days)) {
		out.Days = append(out.Days, days[date])
	}
	return out
}
