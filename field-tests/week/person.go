package week

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
)

// A person is a simulated user, who sends and reads messages through the API of their own node.
// Results are recorded in the world's ledger.
type person struct {
	w     *world
	name  string
	id    identity.UserID
	board *board

	token       string     // session token
	sessionRun  *nodeRun   // the run of the node that issued token
	pending     []*message // sent without a definite answer; to be retried
	sent        []*message // acknowledged by the node
	revoked     bool       // the user was revoked
	nodeRevoked bool       // the user's node was revoked
}

// callLimit is how long a person waits for an answer, in virtual time.
const callLimit = 2 * time.Minute

// request makes an API call in the person's session, and logs in first if there is none.
func (p *person) request(c apiCall, out any) error {
	l := p.board.running()
	if l == nil {
		return errOff
	}
	if p.sessionRun != l || p.token == "" {
		if err := p.login(l); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), callLimit)
	defer cancel()
	c.token = p.token
	err := l.socket.request(ctx, c, out)
	if wire.Is(err, "no_session", "locked") {
		p.token = ""
	}
	return err
}

var errOff = errors.New("the board is off")

// login opens a session. A refusal is a violation, unless it is temporary or the disk is full.
func (p *person) login(l *nodeRun) error {
	ctx, cancel := context.WithTimeout(context.Background(), callLimit)
	defer cancel()
	var s struct{ Token string }
	err := l.socket.request(ctx, apiCall{method: "POST", path: "/v1/session", body: wire.Login{User: p.id.String(), Password: userPassword}}, &s)
	if err != nil {
		var r *wire.Error
		full := p.board.free.Load() == 0 && wire.Is(err, "store_full")
		if errors.As(err, &r) && !full && !wire.Is(err, "busy", "too_many_attempts") {
			p.w.fail("%s cannot log in: %v", p.name, err)
		}
		return err
	}
	p.sessionRun, p.token = l, s.Token
	return nil
}

func (p *person) logout() {
	if p.token == "" || p.sessionRun != p.board.running() {
		return
	}
	_ = p.request(apiCall{method: "DELETE", path: "/v1/session"}, nil) // a crash at this moment also ends the session
	p.token = ""
}

// write retries the pending messages and then sends m, unless the node is off.
func (p *person) write(m *message) {
	p.retryPending()
	if p.board.running() == nil {
		return
	}
	m.written = time.Now()
	p.post(m)
}

// retryPending sends the pending messages again, with their original idempotency keys.
func (p *person) retryPending() {
	left := p.pending
	p.pending = nil
	for _, m := range left {
		p.post(m)
	}
}

// post sends m and records whether the node accepted it, refused it or gave no definite answer.
func (p *person) post(m *message) {
	var sent wire.Message
	err := p.request(m.sendCall(), &sent)
	var r *wire.Error
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case err == nil:
		m.id = sent.ID
		p.sent = append(p.sent, m)
		p.w.trace("%s wrote %v", p.name, m)
	case errors.As(err, &r) && r.Status < 500 && !wire.Is(err, "no_session", "locked", "too_many_requests", "too_many_attempts"):
		m.refused = err
		p.w.trace("%s may not write %v: %v", p.name, m, err)
	default:
		p.pending = append(p.pending, m)
		p.w.trace("%s wrote %v, no answer yet: %v", p.name, m, err)
	}
}

// sendCall returns the request that sends the message.
func (m *message) sendCall() apiCall {
	c := apiCall{method: "POST", path: "/v1/messages", idempotencyKey: fmt.Sprintf("%x", m.label)}
	body := map[string]any{"to": m.to.id.String(), "precedence": m.precedence}
	if m.ttl > 0 {
		body["ttl_s"] = int(m.ttl / time.Second)
	}
	switch m.kind {
	case text:
		body["text"] = m.text()
		if m.burn > 0 {
			body["burn_s"] = int(m.burn / time.Second)
		}
	case position:
		c.path = "/v1/locations"
		body["lat"], body["lon"] = latitude, longitude
		body["note"] = m.label
	case file:
		q := url.Values{"to": {m.to.id.String()}, "name": {m.label}, "precedence": {m.precedence}}
		if m.ttl > 0 {
			q.Set("ttl_s", fmt.Sprint(int(m.ttl/time.Second)))
		}
		c.path, c.body = "/v1/files?"+q.Encode(), m.body
		return c
	}
	c.body = body
	return c
}

// recall deletes a sent message for everyone. pick counts back from the latest, which is 0.
func (p *person) recall(pick int) {
	if pick >= len(p.sent) {
		return
	}
	m := p.sent[len(p.sent)-1-pick]
	if err := p.request(apiCall{method: "POST", path: "/v1/messages/" + m.id + "/recall"}, nil); err == nil {
		m.mu.Lock()
		m.recalled = true
		m.mu.Unlock()
		p.w.trace("%s took back %v", p.name, m)
	}
}

// readMessages retries pending messages, reads all conversations, and records the state of each
// sent and received message.
func (p *person) readMessages() {
	p.retryPending()
	mine, theirs := map[string]*wire.Message{}, map[*message]bool{}
	err := p.forEachMessage(func(v wire.Message) error {
		if v.Outgoing {
			mine[v.ID] = &v
			return nil
		}
		theirs[p.w.ledger.find(v)] = true
		return p.read(v)
	})
	if err != nil {
		p.w.trace("%s could not look: %v", p.name, err)
		return
	}
	for _, m := range p.sent {
		m.recordSenderView(mine[m.id])
	}
	for _, m := range p.w.ledger.to(p) {
		m.mu.Lock()
		m.kept = theirs[m]
		m.mu.Unlock()
	}
}

// forEachMessage pages through all of the person's conversations.
func (p *person) forEachMessage(each func(wire.Message) error) error {
	var convs wire.Conversations
	if err := p.request(apiCall{method: "GET", path: "/v1/conversations"}, &convs); err != nil {
		return err
	}
	for _, c := range convs.Conversations {
		before := ""
		for more := true; more; {
			var page wire.MessagePage
			if err := p.request(apiCall{method: "GET", path: "/v1/conversations/" + c.ID + "/messages?limit=200" + before}, &page); err != nil {
				return err
			}
			for _, v := range page.Messages {
				if err := each(v); err != nil {
					return err
				}
			}
			more = page.More && len(page.Messages) > 0
			if more {
				before = "&before=" + page.Messages[0].ID
			}
		}
	}
	return nil
}

// read records a received message, verifies a file's content, and marks the message as read.
func (p *person) read(v wire.Message) error {
	m := p.w.ledger.find(v)
	if m == nil {
		return nil // its content is gone: it was recalled or burned
	}
	if m.to != p {
		p.w.fail("%s reads what is for %s: %v", p.name, m.to.name, m)
		return nil
	}
	m.mu.Lock()
	known := !m.read.IsZero()
	m.seen[v.ID] = true
	m.mu.Unlock()
	if v.File != nil && !known {
		if !v.File.Complete {
			return nil
		}
		var body []byte
		if err := p.request(apiCall{method: "GET", path: "/v1/files/" + v.ID}, &body); err != nil {
			return err
		}
		if !sameContent(body, m.body) {
			p.w.fail("%s got another file than was sent: %v", p.name, m)
		}
	}
	if !known {
		m.mu.Lock()
		m.read = time.Now()
		m.mu.Unlock()
		p.w.trace("%s read %v", p.name, m)
	}
	if v.Unread {
		return p.request(apiCall{method: "POST", path: "/v1/messages/" + v.ID + "/read"}, nil)
	}
	return nil
}
