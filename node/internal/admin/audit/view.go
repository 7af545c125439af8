package audit

import (
	"cmp"
	"maps"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/warden"
)

// Page returns up to limit entries of all admins before a position, 0 being the end, the
// newest first. It returns nil where the node's own log is all there is.
func (s *Service) Page(before int64, limit int) (*wire.AdminRecord, error) {
	all, self := s.currentAdmins(), s.d.Home.ID()
	if len(all) < 2 || !s.d.Home.IsAdmin() {
		return nil, nil
	}
	names := map[identity.NodeID]string{}
	for _, a := range s.d.Roster.Admins() {
		for _, node := range a.Boards {
			names[node] = cmp.Or(s.d.NameOf(a.Cert.Key.ID()))
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.load(); err != nil {
		return nil, err
	}
	s.replica.meet(all)
	own, damaged, err := s.replica.unshared()
	recent := map[entryKey]warden.Entry{}
	for _, e := range own {
		recent[entryKey{self, e.End, e.At.Unix()}] = e.Entry
	}
	keys := slices.AppendSeq(slices.Collect(maps.Keys(recent)), maps.Keys(s.replica.entries))
	slices.SortFunc(keys, func(a, b entryKey) int {
		return cmp.Or(cmp.Compare(a.at, b.at), a.origin.Compare(b.origin), cmp.Compare(a.end, b.end))
	})
	out := &wire.AdminRecord{Acts: []wire.NotedAct{}, Incomplete: len(s.replica.ahead()) > 0}
	for _, p := range s.replica.peers {
		out.Incomplete = out.Incomplete || p.have == nil
	}
	keys = slices.Compact(keys)
	if before <= 0 || before > int64(len(keys)) {
		before, out.Damaged = int64(len(keys)), damaged
	}
	out.Before = max(0, before-int64(limit))
	for _, k := range slices.Backward(keys[out.Before:before]) {
		e, ok := recent[k]
		if !ok {
			e = s.replica.entries[k]
		}
		act := wire.NotedAct{At: wire.At(e.At), Via: e.Via, From: e.From, Act: e.Act, About: e.About, Changes: e.Changes, Refused: e.Refused}
		if k.origin != self {
			act.Admin, act.Node = cmp.Or(names[k.origin], k.origin.String()), k.origin.String()
		}
		out.Acts = append(out.Acts, act)
	}
	return out, err
}
