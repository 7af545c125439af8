package rooms

import "outrider/mesh/identity"

// Writable returns the rooms for which this user may make a key. Those with true need one even
// before their first message: the default rooms, to which emergencies and orders go. The built-in
// room counts only if it is the room for everybody, or may carry TAK positions.
func Writable(rs *Rooms) map[identity.Conversation]bool {
	if rs.mayAct() != nil {
		return nil
	}
	out := map[identity.Conversation]bool{}
	for _, r := range rs.replicas {
		if rs.MayWrite(r.in()) == nil && !rs.CatchingUp(r.in()) {
			out[r.in()] = false
		}
	}
	builtIn, forEverybody := BuiltIn(rs.Cfg), Everybody(rs)
	servesTAK := rs.Cfg.ServesTAK != nil && rs.Cfg.ServesTAK()
	for _, d := range rs.defaults.all() {
		if d.isOpenTo(rs.User) {
			out[d.in()] = d.in() != builtIn || d.in() == forEverybody || servesTAK
		}
	}
	return out
}
