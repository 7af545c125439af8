package fieldreport

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/position"
	"outrider/offline/policy"
)

// ListRoutes returns the endpoint that needs only a user's messages.
func ListRoutes() (t httpd.Table) {
	t.Handle("GET /v1/reports", httpd.Users, httpd.Compressed(list)).Describe(httpd.Doc{
		Summary: "List reports", Query: "before", Response: wire.Found{},
		Text: "Returns up to 200 `messages` that have a `report`, newest first. If there may be older ones, pass `next` as `before`.",
	})
	return t
}

// Routes returns the endpoints for filling in forms. rules returns a user's policy, and here the
// node's position, if its receiver has a fresh fix.
func Routes(rules func(identity.UserID) policy.Switches, here func() (chat.Location, bool)) (t httpd.Table) {
	s := service{rules, here}
	t.Handle("GET /v1/reports/forms", httpd.Users, httpd.Compressed(s.forms)).Describe(httpd.Doc{
		Summary: "List report forms", Response: wire.ReportForms{},
		Text: "Returns the built-in `forms` and those of the user's policy, the user's `callsign`, and the conversation of `everybody`. " +
			"A field's `kind` is `text`, `choice` (`smoke`), `choices` (`hoist, ventilator`) or `counts` (`2 urgent, 1 routine`).",
	})
	t.Handle("POST /v1/reports", httpd.Active, s.send, httpd.PerItem("location"), httpd.PerItem("guests"), httpd.PerItem("other-networks"), httpd.PerItem("max-lifetime")).Describe(httpd.Doc{
		Summary: "Send a report", Request: wire.NewReport{}, Response: wire.Message{}, Status: 201, Idempotent: true,
		Text: "Sends the `form` as a text. `to` or `in` names the recipients as for a text, and `in` may be " +
			"`everybody`. `precedence` defaults to the form's. `fields` has the answers by label, in any case, each of at most 300 characters. " +
			"A brevity code can replace an option's name. `ask` names the recipients who must act, in place of those of the policy. " +
			"`contact` addresses it to a person at a TAK server, as an ordinary text to their gateway.\n\n" +
			"`Time` and `Callsign` are filled in if they are missing. So is `Location`, if the node's receiver has a fix and the user is a " +
			"member who may share positions.",
	})
	return t
}

type service struct {
	rules func(identity.UserID) policy.Switches
	here  func() (chat.Location, bool)
}

func list(r *httpd.Request) (any, error) {
	q, err := r.Query("before")
	if err != nil {
		return nil, err
	}
	words := titleSuffix + " " + locationLabel + ": " + timeLabel + ":"
	found, next, err := r.Session.Talk().Find().Search(r.Context(), chat.Search{Query: words, Before: q["before"], Except: r.Hidden, Limit: chat.MaxPage})
	found = slices.DeleteFunc(found, func(m chat.Message) bool { return parse(m.Text) == nil })
	return wire.Found{Messages: r.MessageList(found).Messages, Next: next}, err
}

func (s service) callsign(r *httpd.Request) string {
	name := r.Session.Self().Name
	return cmp.Or(s.rules(r.User).Callsign(name), name)
}

func (s service) forms(r *httpd.Request) (any, error) {
	everybody, err := r.Session.Talk().Items().Everybody(r.Context())
	return wire.ReportForms{Forms: available(s.rules(r.User)), Callsign: s.callsign(r), Everybody: everybody.String()}, err
}

func (s service) defaults(r *httpd.Request, f form) answers {
	a := answers{callsignLabel: s.callsign(r), timeLabel: dateTimeGroup(r.Date())}
	at, hasFix := s.here()
	if !hasFix || r.Policy.NoLocation != "" || r.Require(httpd.Insiders) != nil {
		return a
	}
	grid, err := position.MGRS(at.Lat, at.Lon)
	if err == nil && f.Name == salute.Name {
		grid += " (" + observerNote + ")"
	}
	a[locationLabel] = grid
	return a
}

func (s service) send(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.NewReport
	if err := r.Decode(&in); err != nil {
		return err
	}
	all := available(s.rules(r.User))
	i := slices.IndexFunc(all, func(f form) bool { return strings.EqualFold(f.Name, in.Form) })
	if i < 0 {
		return invalid("choose one of the forms %s", listOf(all, func(f form) string { return f.Name }))
	}
	f := all[i]
	a, err := fill(f, in.Fields, s.defaults(r, f))
	if err != nil {
		return err
	}
	in.Precedence = cmp.Or(in.Precedence, f.Precedence)
	if in.In == wire.Everybody {
		everybody, err := r.Session.Talk().Items().Everybody(r.Context())
		if err != nil {
			return err
		}
		in.In = everybody.String()
	}
	to, precedence, ttl, err := httpd.Addressed(r, in.Draft)
	if err != nil {
		return err
	}
	named, err := mustActLine(r, to, in.Ask)
	if err != nil {
		return err
	}
	once, err := r.IdempotencyKey()
	if err != nil {
		return err
	}
	d := chat.Draft{
		To: to, Text: format(f, a) + named, Precedence: precedence, TTL: ttl, Once: once, Request: fmt.Sprintf("%s %q", f.Name, in.Fields) + named,
		Ask:     IsUrgent(f.Name, precedence) || named != "" || namesRecipient(r, to, f.MustAct), // earlier releases can only acknowledge
		Relayed: true,                                                                            // a grid that the node has filled in must not cross a room's unencrypted bridge
	}
	if in.Contact != "" {
		if err := s.addressToContact(&d, r.User, in.Contact); err != nil {
			return err
		}
	}
	m, err := r.Session.Send(r.Context(), d)
	return httpd.Created(w, r, m, err)
}

// addressToContact makes a report a text for a person at a TAK server.
func (s service) addressToContact(d *chat.Draft, user identity.UserID, callsign string) error {
	gateways := strings.Split(s.rules(user).TAKGateways, ",")
	if d.To.Kind != identity.Direct || !slices.Contains(gateways, d.To.User().String()) {
		return invalid("send a report for a contact to a gateway user whom your policy names; nothing was sent")
	}
	if callsign != oneLine(callsign) || strings.ContainsAny(callsign, "[]") {
		return invalid("give the contact's callsign without brackets; nothing was sent")
	}
	d.Text = "[" + callsign + "] " + d.Text
	d.Request += " to " + callsign
	d.Ask = false // the contact's receipts confirm it, and a gateway acknowledges nothing
	return nil
}
