package week

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"outrider/node/api/wire"
	"outrider/offline/compliance"
)

// look reads all that a logged-in user's node has for them. Their phone fetches it, unless it is away.
func (m *model) look(u *user) {
	if u.token == "" {
		return
	}
	if u == m.users[archiver] {
		m.readArchive(u)
		return
	}
	var (
		session wire.Session
		notices wire.Archive
		drawer  wire.Drawer
	)
	if u.revocation != nil { // only a login tells
		m.must(u.operate("POST /v1/session", wire.Login{User: u.uid(), Password: userPassword}, &session))
		m.must(u.request(session.Token, "DELETE /v1/session", nil, nil))
	}
	u.get("/v1/archive", &notices)
	before := u.view
	clear(u.copies)
	u.view = view{revoked: session.Revoked != wire.Time{}, messages: map[string]wire.Message{}}
	u.view.expired = m.newKeyExpired(u)
	for _, r := range notices.Refused {
		switch {
		case r.Code == "unsent" && len(u.newKeys) > 0:
			u.unsent[slices.Max(u.newKeys)] = r.Count
		case r.Code == "incomplete" && len(u.newKeys)+len(u.restores) > 0:
			u.warned = m.now
		case r.Code == "unknown_key":
			u.view.unknownKey = true
		case r.Code == "unsent" || r.Code == "incomplete":
			m.fail("false alarm: %s is told %s", u.name, r.Code)
		}
		for _, p := range r.From {
			u.view.heldBack = append(u.view.heldBack, p.ID)
		}
	}
	for _, v := range u.allMessages() {
		m.see(u, v)
	}
	m.noteErased(u, before)
	m.lookAtRoom(u)
	if u.view.hasMember(u) && m.done["save"] > 0 {
		u.get("/v1/drawer?in="+m.room, &drawer)
	}
	for _, e := range drawer.Entries {
		if e.File != nil && e.File.Complete {
			u.view.saved = append(u.view.saved, e.Name)
		}
	}
	slices.Sort(u.view.saved)
}

func (u *user) allMessages() (all []wire.Message) {
	var convs wire.Conversations
	u.get("/v1/conversations", &convs)
	for _, c := range convs.Conversations {
		var page wire.MessagePage
		u.get("/v1/conversations/"+c.ID+"/messages?limit=200", &page)
		all = append(all, page.Messages...)
	}
	return all
}

func markOf(v wire.Message) string {
	if v.File != nil {
		return v.File.Name
	}
	return v.Words()
}

func (m *model) lookAtRoom(u *user) {
	u.view.room = wire.Room{}
	if m.room == "" {
		return
	}
	if err := u.ask("GET /v1/rooms/"+m.room, nil, &u.view.room); err != nil && !wire.Is(err, "not_found") {
		m.fail("api: %s cannot read the room: %v", u.name, err)
	}
}

func (m *model) see(u *user, v wire.Message) {
	if v.Location != nil {
		u.view.located = append(u.view.located, v.From.ID)
	}
	mark := markOf(v)
	i := slices.IndexFunc(m.mail, func(l *mail) bool { return l.mark == mark || l.by == u && l.id == v.ID })
	if i < 0 {
		u.view.others = append(u.view.others, mark)
		return
	}
	l := m.mail[i]
	u.copies[l.mark] = v
	m.checkShown(l, u)
	switch {
	case l.by == u:
		m.noteStatus(l, v)
	case v.File != nil && !v.File.Complete:
		return
	case v.File != nil && u.present() && l.shown[u] == 0 && !m.open(u, l, v.ID):
		return
	default:
		m.receive(u, l, v)
	}
	u.view.messages[l.mark] = v
}

// present tells whether a person's phone can use their node.
func (u *user) present() bool { return u.token != "" && !u.away && !u.belowFloor() }

// receive does what the web app does with a message. People open only those that burn.
func (m *model) receive(u *user, l *mail, v wire.Message) {
	l.stored[u] = cmp.Or(l.stored[u], m.now)
	if !u.present() {
		return
	}
	l.shown[u] = cmp.Or(l.shown[u], m.now)
	if v.FetchID != "" && !u.view.revoked {
		m.must(u.ask("POST /v1/fetched", wire.Fetched{IDs: []string{v.FetchID}}, nil))
	}
	if l.burns && v.Unread {
		m.must(u.ask("POST /v1/messages/"+v.ID+"/read", nil, nil))
	}
}

// noteStatus records what a sender sees of their message.
func (m *model) noteStatus(l *mail, v wire.Message) {
	l.last = v
	for _, u := range l.to {
		status := l.statusOf(u)
		if isDelivered(status.State) {
			l.confirmed[u] = cmp.Or(l.confirmed[u], m.now)
		}
		if status.Fetched || status.State == "read" {
			l.knownShown[u] = cmp.Or(l.knownShown[u], m.now)
		}
	}
}

// noteErased records the messages that have vanished since the last look, and had a reason to.
func (m *model) noteErased(u *user, before view) {
	for _, l := range m.mail {
		burned := l.burns && l.shown[u] > 0
		if l.by != u && before.has(l) && !u.view.has(l) && (burned || l.over()) {
			l.erased[u] = m.now
		}
	}
}

func (v view) has(l *mail) bool {
	_, ok := v.messages[l.mark]
	return ok
}

// open reads a file that is shown as complete. Only damage to the user's own disk may prevent that.
func (m *model) open(u *user, l *mail, id string) bool {
	var body []byte
	switch err := u.ask("GET /v1/files/"+id, nil, &body); {
	case l.damaged[u] && wire.Is(err, damage...):
		return false
	case err != nil:
		m.fail("api: %s cannot read the file %s: %v", u.name, l.mark, err)
	case !bytes.Equal(body, l.body):
		m.fail("corrupt: %s reads %.40q in %s", u.name, body, l.mark)
	}
	return true
}

// readArchive reads the records that the archiver would write. It also
// takes them from the queue, because only then does the node state what is proven complete.
func (m *model) readArchive(u *user) {
	if m.archived == nil {
		return
	}
	var q wire.ArchiveQueue
	u.get("/v1/archive/queue?limit=100", &q)
	m.awaitedFiles = q.Files
	done := wire.ArchiveDone{Head: wire.ArchiveEnd{N: q.Head.N + 1, Hash: strings.Repeat("01", 32)}}
	for _, e := range q.Entries {
		done.IDs = append(done.IDs, e.ID)
		for _, r := range m.records(e.Records) {
			m.archived[r.Said()] = true
		}
	}
	if len(done.IDs) > 0 {
		m.must(u.ask("POST /v1/archive/done", done, nil))
	}
}

func (m *model) records(lines []json.RawMessage) []compliance.Record {
	out := make([]compliance.Record, len(lines))
	for i, line := range lines {
		if err := json.Unmarshal(line, &out[i]); err != nil {
			m.fail("api: %v", err)
		}
	}
	return out
}

// logbook returns the events that the archiver would record about the network.
func (m *model) logbook() []compliance.Record {
	var book wire.Logbook
	m.users[archiver].get("/v1/archive/logbook?network=1", &book)
	return m.records(book.Network)
}

// proofsIn returns what the archive says of each node, by its id.
func proofsIn(logbook []compliance.Record) map[string]compliance.NodeProof {
	proofs := map[string]compliance.NodeProof{}
	for _, r := range logbook {
		if e := r.X().Event; e != nil && e.Kind == compliance.EventNode {
			proofs[e.Subject] = compliance.NodeProofOf(*e)
		}
	}
	return proofs
}
