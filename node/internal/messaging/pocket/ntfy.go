package pocket

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coder/websocket"

	"outrider/node/api/wire"
	"outrider/node/internal/base/sleep"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/lang"
)

const (
	maxTopics       = 8 // the app joins all its topics of one server in one request
	streamsPerTopic = 2
	lookEvery       = time.Second      // at most, so that a burst of changes is read once
	keepaliveEvery  = 45 * time.Second // the app gives up after 77 s
)

// An ntfyEvent is one line or frame of ntfy's subscribe protocol.
type ntfyEvent struct {
	ID       string `json:"id"`
	Time     int64  `json:"time"`
	Event    string `json:"event"`
	Topic    string `json:"topic"`
	Title    string `json:"title,omitempty"` // without one, the app shows the secret topic
	Message  string `json:"message,omitempty"`
	Priority int    `json:"priority,omitempty"`
	Click    string `json:"click,omitempty"`
}

var priorities = map[string]int{"EMERGENCY": 5, "FLASH": 5, "IMMEDIATE": 4, "CALL": 4, "PAUSED": 4, "ENDED": 4, "UNCONFIRMED": 4, "ALL_CLEAR": 3, "MESSAGE": 3}

// A topic is a token that a request subscribes to.
type topic struct {
	token, id, language string

	after  string    // the id of the last alert sent
	notice string    // PAUSED or ENDED, once the phone has been told
	paused time.Time // when the notice became PAUSED

	stable  time.Duration   // how long it needs no check unless a change is announced
	session <-chan struct{} // closed when the token's session ends
}

// topics refuses a request without a valid topic. A revoked one must not cut off its successor.
func (s *Service) topics(r *httpd.Request) (list []*topic, refusal error) {
	tokens := strings.Split(r.PathValue("topics"), ",")
	if len(tokens) > maxTopics {
		return nil, httpd.BadRequest("subscribe to at most %d topics", maxTopics)
	}
	for _, token := range tokens {
		c, err := s.admit(r, "ntfy", token)
		refusal = err
		if c.id != "" {
			list = append(list, &topic{token: token, id: c.id, language: c.argument})
		}
	}
	if len(list) == 0 {
		return nil, refusal
	}
	// Any other value gets all that still waits. The app drops ids that it has seen.
	if since := r.URL.Query().Get("since"); len(list) == 1 && strings.HasPrefix(since, s.alerts.run) {
		list[0].after = since
	}
	return list, nil
}

func (s *Service) ntfyAuth(r *httpd.Request) (any, error) {
	_, err := s.topics(r)
	return map[string]bool{"success": true}, err
}

func (s *Service) ntfyJSON(w http.ResponseWriter, r *httpd.Request) error {
	topics, err := s.topics(r)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/x-ndjson; charset=utf-8")
	rc := http.NewResponseController(w)
	s.subscribe(r.Context(), r, topics, func(e ntfyEvent) error {
		_ = rc.SetWriteDeadline(time.Now().Add(r.Pause))
		_, err := w.Write(append(httpd.Encode(e), '\n'))
		return cmp.Or(err, rc.Flush())
	})
	return nil
}

func (s *Service) ntfySocket(w http.ResponseWriter, r *httpd.Request) error {
	topics, err := s.topics(r)
	if err != nil {
		return err
	}
	conn, err := websocket.Accept(w, r.Request, nil)
	if err != nil {
		return nil // Accept has responded
	}
	defer conn.CloseNow()
	ctx := conn.CloseRead(r.Context())
	s.subscribe(ctx, r, topics, func(e ntfyEvent) error {
		ctx, cancel := context.WithTimeout(ctx, r.Pause)
		defer cancel()
		return conn.Write(ctx, websocket.MessageText, httpd.Encode(e))
	})
	return nil
}

// subscribe sends events until the client is gone or all its topics have ended.
func (s *Service) subscribe(ctx context.Context, r *httpd.Request, topics []*topic, send func(ntfyEvent) error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	emit := func(events ...ntfyEvent) {
		for _, e := range events {
			if ctx.Err() != nil || send(e) != nil {
				cancel()
			}
		}
	}
	if slices.Contains([]string{"1", "yes", "true"}, r.URL.Query().Get("poll")) {
		emit(s.news(r, topics)...)
		return
	}
	defer s.streams.add(topics[0].id, cancel)()
	control := func(event string) ntfyEvent {
		return ntfyEvent{ID: randomID(), Time: s.alerts.now().Unix(), Event: event, Topic: r.PathValue("topics")}
	}
	changed := s.alerts.nextChange()
	emit(append([]ntfyEvent{control("open")}, s.news(r, topics)...)...)
	look, keepalive := nextLook(topics), time.Tick(keepaliveEvery)
	for slices.ContainsFunc(topics, func(t *topic) bool { return t.notice != "ENDED" }) {
		select {
		case <-changed:
			changed = nil
			look = time.After(sleep.Aligned(lookEvery))
		case <-look:
			changed = s.alerts.nextChange()
			emit(s.news(r, topics)...)
			look = nextLook(topics)
		case <-keepalive:
			emit(control("keepalive"))
		case <-ctx.Done():
			return
		}
	}
}

// nextLook fires when the first of the topics needs a check.
func nextLook(topics []*topic) <-chan time.Time {
	stable := rereadAfter
	for _, t := range topics {
		stable = min(stable, t.stable)
	}
	return time.After(sleep.Aligned(stable + lookEvery))
}

// follow arranges the next check of an admitted topic. A new session is checked again soon,
// because the end of its predecessor may still lock the user's keys.
func (s *Service) follow(ctx context.Context, t *topic, c client) {
	ended := c.Session.Ended()
	if ended == t.session {
		t.stable = s.alerts.stableFor(c.User)
		return
	}
	t.session = ended
	go func() {
		select {
		case <-ended:
			s.alerts.wake()
		case <-ctx.Done():
		}
	}()
}

func randomID() string { return strings.ToLower(rand.Text()[:12]) }

func (s *Service) news(r *httpd.Request, topics []*topic) (events []ntfyEvent) {
	page := "https://" + r.Host + "/"
	if r.TLS == nil {
		page = "http://" + r.Host + "/"
	}
	for _, t := range topics {
		for _, a := range s.unsent(r, t) {
			events = append(events, ntfyEvent{
				ID: a.ID, Time: a.at.Unix(), Event: "message", Topic: t.token, Click: page,
				Title: "Outrider", Message: lang.Of(t.language).Node.Plain("ntfy." + a.Kind), Priority: priorities[a.Kind],
			})
		}
	}
	return events
}

// unsent checks the token again, and says once when alerts stop.
func (s *Service) unsent(r *httpd.Request, t *topic) (list []alert) {
	t.stable = 0
	c, err := s.admit(r, "ntfy", t.token)
	if err == nil {
		list, err = s.alerts.of(r.Context(), c.Caller)
	}
	if err != nil {
		told := t.notice
		if told == "" {
			t.paused = time.Now()
		}
		t.notice = "PAUSED"
		t.stable = time.Since(t.paused) // an event ends a refusal; other failures are retried with backoff
		if c.id == "" {
			t.notice = "ENDED"
			t.stable = rereadAfter
		}
		if t.notice == told {
			return nil
		}
		return []alert{{wire.Alert{ID: randomID(), Kind: t.notice}, s.alerts.now()}}
	}
	t.notice = ""
	s.follow(r.Context(), t, c)
	list = slices.DeleteFunc(list, func(a alert) bool { return a.ID <= t.after })
	if len(list) > 0 {
		t.after = list[len(list)-1].ID
	}
	return list
}

// streams bounds the subscriptions of a token. The oldest gives way, since a phone that
// leaves the Wi-Fi does not close its connection.
type streams struct {
	mu   sync.Mutex
	open map[string][]*context.CancelFunc
}

func (s *streams) add(id string, cancel context.CancelFunc) (remove func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.open = map[string][]*context.CancelFunc{}
	}
	s.open[id] = append(s.open[id], &cancel)
	if len(s.open[id]) > streamsPerTopic {
		(*s.open[id][0])()
		s.open[id] = s.open[id][1:]
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.open[id] = slices.DeleteFunc(s.open[id], func(c *context.CancelFunc) bool { return c == &cancel })
		if len(s.open[id]) == 0 {
			delete(s.open, id)
		}
	}
}
