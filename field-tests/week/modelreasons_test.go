package week

import (
	"slices"

	"outrider/node/api/wire"
)

// why is what `message why` tells a user. It is empty if they lack the message or are logged out.
func (m *model) why(u *user, l *mail) (why wire.Why) {
	if id := u.copies[l.mark].ID; id != "" && u.token != "" {
		u.get("/v1/messages/"+id+"/why", &why)
	}
	return why
}

// explains tells whether `message why` has one of these codes.
func (m *model) explains(u *user, l *mail, codes ...string) bool {
	why := m.why(u, l)
	said := append(why.FactsSaid, why.SummarySaid)
	if why.NextSaid != nil {
		said = append(said, *why.NextSaid)
	}
	return slices.ContainsFunc(said, func(s wire.Sentence) bool { return slices.Contains(codes, s.Code) })
}

// The codes by which `message why` names a cause.
var (
	noSpace = []string{"file_no_space"}
	damage  = []string{"file_damaged", "file_lost"}
)

// checkReason: both ends know why a file does not arrive.
func (m *model) checkReason(f *findings, l *mail) {
	for _, u := range l.to {
		if !l.large() || l.stored[u] > 0 || !u.present() || l.over() || !l.repeatable() || !m.entitled(l, u) || !m.inTouch(l.by, u, textLoad) {
			continue
		}
		var cause []string
		switch {
		case l.damaged[l.by] && m.reaches(l.by, u, fileLoad):
			cause = damage
		case l.damaged[l.by]:
		case u.full() && slices.ContainsFunc(m.users, func(o *user) bool { return m.reaches(l.by, o, fileLoad) && m.adjacent(u.host, o.host, fileLoad) }):
			cause = noSpace
			m.checkSpaceWarning(f, u)
		}
		for _, end := range []*user{l.by, u} {
			if cause != nil && !m.explains(end, l, cause...) {
				f.add("unexplained: %s lacks %s, and %s is not told %q", u.name, l.mark, end.name, cause[0])
			}
		}
	}
}

func (m *model) checkSpaceWarning(f *findings, u *user) {
	var status wire.Status
	m.must(u.operate("GET /v1/status", nil, &status))
	if !slices.ContainsFunc(status.Warnings, func(w wire.Warning) bool { return w.Code == wire.FilesWaitDisk }) {
		f.add("unexplained: the status of %s does not say that files wait for space", u.name)
	}
}

// checkBackhauls: each gateway knows whether it reaches the core.
func (m *model) checkBackhauls(f *findings) {
	for _, h := range m.hosts {
		a := m.geo.accessOf(byCore, h)
		if a == absent || h.running() == nil || !m.usable(h) {
			continue
		}
		var status wire.Core
		m.must(h.operate("GET /v1/core", nil, &status))
		if want := a == working; status.Up != want {
			f.add("backhaul: %s says that the core is up: %v (%s), want %v", h.name, status.Up, status.Code, want)
		}
	}
}
