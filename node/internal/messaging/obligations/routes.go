package obligations

import (
	"cmp"
	"context"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/messaging/emergency"
)

// Routes returns the endpoints of this package.
func (s Service) Routes() (t httpd.Table) {
	t.Handle("GET /v1/obligations", httpd.Users, httpd.JSON(s.list)).Describe(httpd.Doc{
		Summary: "List emergencies, open orders and unconfirmed urgent messages", Response: wire.Obligations{},
		Text: "Returns up to 200 `obligations`, the most pressing first; `more` counts the rest. The `kind` `emergency` has the " +
			"map object in `emergency`, and `answers`. An `order` has a `message` that the user has not acknowledged, which may be a report. " +
			"A `report` asks the user only to take it. An obligation about a report or an emergency has its state in `report`. " +
			"`unconfirmed` has an own FLASH or IMMEDIATE `message`, and is `overdue` from `due` on. Its `missing` lists " +
			"recipients with a `reason`: `no_keys`, `no_contact`, `underway`, `at_node`, `unread`, `unacknowledged`, " +
			"`outdated`, `expired` or `failed`. `ended` lists the emergencies whose end arrived in the last 10 minutes, and " +
			"`expired` each SOS and MEDEVAC that expired unanswered in the last hour. " +
			"Just after a login, `partial` means that older entries may be missing: ask again.",
	})
	t.Handle("POST /v1/obligations/{id}/answer", httpd.Active, httpd.JSON(s.answer), httpd.Objects).Describe(httpd.Doc{
		Summary: "Answer an emergency", Request: wire.NewEmergencyAnswer{},
		Text: "`answer` is `coming`, `message` or `call`. The first two also send `text` as a direct message, which TAK clients " +
			"and earlier releases show. For `coming` it defaults to \"On my way\". `call` only records that the client has " +
			"started a call. An `Idempotency-Key` applies to the text.",
	})
	t.Handle("POST /v1/obligations/{id}/alerted", httpd.Active, s.onMessage((*users.Session).NoteAlerted)).Describe(httpd.Doc{
		Summary: "Record that an overdue message has alerted its sender",
		Text:    "Sets `alerted`, so that a client does not sound again after a reload or a restart.",
	})
	t.Handle("POST /v1/obligations/{id}/dismiss", httpd.Active, s.onMessage((*users.Session).DismissUnconfirmed)).Describe(httpd.Doc{
		Summary: "Stop waiting for the confirmation of an own message",
		Text:    "Its delivery goes on. Emergencies and orders cannot be dismissed.",
	})
	return t
}

func (s Service) list(r *httpd.Request) (any, error) {
	out, err := s.List(r.Context(), r.Caller)
	out.More = max(0, len(out.Obligations)-chat.MaxPage)
	out.Obligations = out.Obligations[:len(out.Obligations)-out.More]
	return out, err
}

func (s Service) onMessage(act func(*users.Session, context.Context, chat.MessageID) error) httpd.Handler {
	return httpd.JSON(func(r *httpd.Request) (any, error) {
		if err := r.Decode(nil); err != nil {
			return nil, err
		}
		id, err := chat.ParseMessageID(r.PathValue("id"))
		if err != nil {
			return nil, err
		}
		session, ok := s.Session(r.User)
		if !ok {
			return nil, chat.ErrLocked
		}
		return nil, act(session, r.Context(), id)
	})
}

func (s Service) answer(r *httpd.Request) (any, error) {
	var in wire.NewEmergencyAnswer
	if err := r.Decode(&in); err != nil {
		return nil, err
	}
	text := chat.Draft{Text: in.Text, Precedence: bundle.Immediate, Once: r.Header.Get("Idempotency-Key")}
	switch {
	case !slices.Contains(emergency.AnswerKinds, in.Answer):
		return nil, httpd.BadRequest("answer must be coming, message or call")
	case in.Answer == "message" && in.Text == "":
		return nil, httpd.BadRequest("give the text of the message")
	case in.Answer == "coming":
		text.Text = cmp.Or(in.Text, "On my way")
		text.Precedence = bundle.Priority // a person in distress should not have to tap an alert for each helper
	}
	target, err := s.othersEmergency(r.Context(), r.User, r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	if text.Text != "" {
		text.To = identity.With(target.Author.ID)
		if _, err := r.Session.Send(r.Context(), text); err != nil {
			return nil, err
		}
	}
	return nil, emergency.Answer(r.Context(), r.Session.Talk().Items(), target, in.Answer)
}

func (s Service) othersEmergency(ctx context.Context, user identity.UserID, id string) (chat.Item, error) {
	session, ok := s.Session(user)
	if !ok {
		return chat.Item{}, chat.ErrLocked
	}
	ctx, _ = users.AllowPartial(ctx, session) // an emergency that was listed is indexed
	items, err := session.PersonalItems(ctx)
	if err != nil {
		return chat.Item{}, err
	}
	for _, i := range active(items) {
		if emergency.ID(i) == id && !i.Author.Self {
			return i, nil
		}
	}
	return chat.Item{}, &chat.Plain{Text: "no emergency of another user has that id; it may have ended", Is: chat.ErrNotFound}
}
