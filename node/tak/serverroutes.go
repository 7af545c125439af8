package tak

import (
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
	"outrider/offline/typed"
)

// serverRoutes returns the routes of the connection to a TAK server.
func (s *Service) serverRoutes() (t httpd.Table) {
	t.Handle("GET /v1/atak/server", httpd.Admins, httpd.JSON(func(*httpd.Request) (any, error) { return s.serverStatus(), nil })).Describe(httpd.Doc{
		Summary: "Show the connection to a TAK server", Response: wire.TAKServer{},
		Text: "`address` is missing if the node has no connection. `answers` means that the server has accepted the connection, and `connected` " +
			"that it has also forwarded an event in the last four minutes. `members` counts the users whose policy names this gateway, " +
			"`online` those whom it has connected to the server, `contacts` the server's people, and `waiting` the " +
			"unconfirmed texts and files. `fault` says what does not work.",
	})
	t.Handle("POST /v1/atak/server", httpd.Admins, httpd.JSON(s.postServer)).Describe(httpd.Doc{
		Summary: "Connect to a TAK server", Request: wire.NewTAKServer{}, Response: wire.TAKServer{},
		Text: "Takes the gateway user's `name` and `password`, and `files` in base64: a connection package, or a trust store " +
			"with a client certificate. Without a certificate the node enrols with `login` and `login_password`. It turns " +
			"the TAK bridge on, and replaces an earlier connection. `400` if the files cannot be read or a certificate is " +
			"refused. An unreachable server is no error, except for enrolment.",
	})
	t.Handle("DELETE /v1/atak/server", httpd.Admins, httpd.JSON(func(*httpd.Request) (any, error) { return wire.TAKServer{}, s.disconnectServer() })).Describe(httpd.Doc{
		Summary: "Disconnect from the TAK server", Response: wire.TAKServer{},
	})
	t.Handle("GET /v1/atak/contacts", httpd.Active, httpd.JSON(s.contacts)).Describe(httpd.Doc{
		Summary: "List your contacts at a TAK server", Response: wire.TAKContacts{},
		Text: "To write to a contact, send the user `gateway` a text or a file whose name begins with `[CALLSIGN]`. End-to-end " +
			"encryption ends at the gateway. The list is empty without the policy option `tak-gateway`.",
	})
	return t
}

func (s *Service) postServer(r *httpd.Request) (any, error) {
	var in wire.NewTAKServer
	if err := r.Decode(&in); err != nil {
		return nil, err
	}
	err := checkTAKClient(wire.NewTAKClient{Name: in.Name, Password: in.Password, Host: in.Address})
	if err != nil {
		return nil, err
	}
	r.WithoutDeadline(func() { // a small machine takes long to generate a key
		err = r.Logins.Attempt(r, typed.NameKey(in.Name), "too many wrong passwords", func() error { return s.connectServer(r.Context(), in) })
	})
	return s.serverStatus(), err
}

func (s *Service) contacts(r *httpd.Request) (any, error) {
	session, ok := s.deps.Chat.Session(r.User)
	if !ok {
		return nil, chat.ErrLocked
	}
	list, err := remoteContacts(r.Context(), session, s.deps.gatewaysOf(r.User))
	out := wire.TAKContacts{Contacts: []wire.TAKContact{}}
	for _, c := range list {
		out.Contacts = append(out.Contacts, wire.TAKContact{Callsign: c.Callsign, Gateway: string(c.Gateway.ID)})
	}
	return out, err
}
