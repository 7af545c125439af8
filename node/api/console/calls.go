package console

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode"

	"outrider/node/api/wire"
	"outrider/node/home"
	"outrider/node/warden"
	"outrider/offline/deeplink"
	"outrider/offline/invite"
	"outrider/offline/typed"
)

// A Call returns its answer; nil is none.
type Call func(w http.ResponseWriter, r *http.Request) (any, error)

// Entrance are the calls that judge by themselves who makes them.
func (c *Console) Entrance() map[string]Call {
	return map[string]Call{"POST " + sessionPath: c.login, "GET " + sessionPath: c.current, "DELETE " + sessionPath: c.logout}
}

// Calls are those for the operator, and so for an admin's session.
func (c *Console) Calls() map[string]Call {
	return map[string]Call{
		"GET /v1/admin/record":          c.record,
		"GET /v1/admin/second":          c.second,
		"POST /v1/admin/second/begin":   c.withKey(typedAgain, c.beginSecond),
		"POST /v1/admin/second/confirm": c.withKey(bySession, c.confirmSecond),
		"POST /v1/admin/second/end":     c.withKey(typedAgain, func(wire.AdminAct, home.Signer) (any, error) { return nil, c.warden.EndSecond() }),
		"GET /v1/admin/locks":           func(http.ResponseWriter, *http.Request) (any, error) { return c.locks.list(c.Now()), nil },
		"POST /v1/admin/locks/end":      c.withKey(bySession, func(wire.AdminAct, home.Signer) (any, error) { c.locks.end(); return nil, nil }),
		"GET /v1/admin/tokens":          c.tokens,
		"POST /v1/admin/tokens":         c.withKey(bySession, c.newToken),
		"POST /v1/admin/tokens/revoke":  c.withKey(bySession, c.revokeToken),
		"POST /v1/admin/signout":        c.signOut,
		"POST /v1/admin/revocations":    c.revokeMany,
		"POST /v1/admin/qr":             c.drawLink,
		"POST /v1/admin/list":           c.readList,
	}
}

const (
	maxWho   = 256
	maxLabel = 64
)

func (c *Console) body(r *http.Request) (in wire.AdminAct, err error) {
	if err := c.door.Body(r, &in); err != nil {
		return in, err
	}
	if len(in.AdminPassword) > maxPassword || len(in.Who) > maxWho {
		return in, invalid("a password has at most %d bytes, a name %d", maxPassword, maxWho)
	}
	if in.DryRun && r.URL.Path != "/v1/admin/revocations" {
		return in, invalid("this endpoint has no dry_run")
	}
	return in, nil
}

// What changes the way in is not done by a page that was left open.
const (
	bySession  = false
	typedAgain = true
)

// withKey makes a call for whoever can open the key. That it was left unlocked is not enough.
func (c *Console) withKey(again bool, do func(wire.AdminAct, home.Signer) (any, error)) Call {
	return func(_ http.ResponseWriter, r *http.Request) (any, error) {
		in, err := c.body(r)
		password := []byte(in.AdminPassword)
		switch {
		case err != nil:
			return nil, err
		case len(password) == 0:
			return nil, invalid("admin_password is needed")
		case again && warden.Typed(password) != nil:
			return nil, warden.ErrTypePassword
		}
		key, err := c.Office.Key(r.Context(), password)
		if err != nil {
			return nil, err
		}
		return do(in, key)
	}
}

func (c *Console) record(_ http.ResponseWriter, r *http.Request) (any, error) {
	number := func(name string, otherwise int64) int64 {
		text := r.URL.Query().Get(name)
		n, err := strconv.ParseInt(text, 10, 64)
		if text == "" {
			return otherwise
		} else if err != nil {
			return -1
		}
		return n
	}
	before, limit := number("before", 0), number("limit", 50)
	if before < 0 || limit < 1 || limit > 500 {
		return nil, invalid("limit is 1 to 500, and before what the last answer gave")
	}
	p, err := c.warden.Record(before, int(limit))
	out := wire.AdminRecord{Acts: []wire.NotedAct{}, Damaged: p.Damaged, Before: p.Before}
	for _, e := range p.Entries {
		out.Acts = append(out.Acts, wire.NotedAct{At: wire.At(e.At), Via: e.Via, From: e.From, Act: e.Act, About: e.About, Changes: e.Changes, Refused: e.Refused})
	}
	return out, err
}

func (c *Console) second(http.ResponseWriter, *http.Request) (any, error) {
	s, err := c.warden.Second()
	return wire.SecondFactor{On: s.On, PaperLeft: s.Paper, PaperOnly: s.PaperOnly}, err
}

func (c *Console) beginSecond(wire.AdminAct, home.Signer) (any, error) {
	secret, link, err := c.warden.BeginSecond(c.Home.Network().Name)
	return wire.NewSecond{Secret: secret, Link: link}, err
}

func (c *Console) confirmSecond(in wire.AdminAct, _ home.Signer) (any, error) {
	paper, err := c.warden.ConfirmSecond(in.Code, in.Time.Time)
	if errors.Is(err, warden.ErrNotBegun) {
		err = refuse(http.StatusConflict, "wrong_state", err.Error(), "")
	}
	return wire.NewSecond{Paper: paper}, err
}

func (c *Console) tokens(http.ResponseWriter, *http.Request) (any, error) {
	list, err := c.warden.Tokens()
	out := wire.AdminTokens{Tokens: []wire.AdminToken{}}
	for _, t := range list {
		out.Tokens = append(out.Tokens, wire.AdminToken{Label: t.Label, Made: wire.At(time.Unix(t.Made, 0))})
	}
	return out, err
}

func (c *Console) newToken(in wire.AdminAct, by home.Signer) (any, error) {
	if in.Label == "" || len(in.Label) > maxLabel || strings.ContainsFunc(in.Label, func(r rune) bool { return !unicode.IsGraphic(r) }) {
		return nil, invalid("label must be a line of 1 to %d bytes", maxLabel)
	}
	token, err := c.warden.NewToken(in.Label, by.Cert)
	if errors.Is(err, warden.ErrTokenLabel) || errors.Is(err, warden.ErrTokens) {
		err = refuse(http.StatusConflict, "wrong_state", err.Error(), "")
	}
	return wire.AdminToken{Label: in.Label, Token: token}, err
}

func (c *Console) revokeToken(in wire.AdminAct, _ home.Signer) (any, error) {
	err := c.warden.RevokeToken(in.Label)
	if errors.Is(err, warden.ErrNoToken) {
		err = refuse(http.StatusNotFound, "not_found", err.Error(), "")
	}
	return nil, err
}

func (c *Console) signOut(_ http.ResponseWriter, r *http.Request) (any, error) {
	in, err := c.body(r)
	if err != nil {
		return nil, err
	}
	return c.Office.SignOut(r.Context(), in.Who, []byte(in.AdminPassword))
}

func (c *Console) revokeMany(_ http.ResponseWriter, r *http.Request) (any, error) {
	in, err := c.body(r)
	switch {
	case err != nil:
		return nil, err
	case in.Kind != "user" && in.Kind != "node":
		return nil, invalid("kind must be user or node")
	case len(in.Names) == 0 || len(in.Names) > invite.MaxPeople:
		return nil, invalid("names has 1 to %d names or ids", invite.MaxPeople)
	case !in.DryRun && !in.ForEver:
		return nil, invalid("revocation is permanent: set for_ever, or dry_run to see who is meant")
	}
	return c.Office.RevokeMany(r.Context(), in)
}

// drawLink gives the page the QR code that the command prints.
func (c *Console) drawLink(_ http.ResponseWriter, r *http.Request) (any, error) {
	in, err := c.body(r)
	if err != nil {
		return nil, err
	}
	code, err := deeplink.QR(in.Link)
	if err != nil {
		return nil, invalid("this link fits no QR code")
	}
	var out wire.DrawnLink
	for y := range code.Size {
		row := bytes.Repeat([]byte{'0'}, code.Size)
		for x := range row {
			if code.Black(x, y) {
				row[x] = '1'
			}
		}
		out.Rows = append(out.Rows, string(row))
	}
	return out, nil
}

// readList reads a spreadsheet's file for the page, as the command does for itself.
func (c *Console) readList(_ http.ResponseWriter, r *http.Request) (any, error) {
	in, err := c.body(r)
	if err != nil {
		return nil, err
	}
	list, err := invite.Read(in.File, func(name string) error {
		if err := home.CheckName(name); err != nil {
			return fmt.Errorf("%.40q: %s", name, strings.TrimPrefix(err.Error(), "home: "))
		}
		return nil
	})
	if err != nil {
		return nil, invalid("%v", err)
	}
	roll, err := c.People(r.Context())
	known := map[string][]wire.Listed{}
	for _, p := range roll.People {
		known[typed.NameKey(p.Name)] = append(known[typed.NameKey(p.Name)], p)
	}
	var out wire.ReadList
	for _, p := range list {
		out.Rows = append(out.Rows, wire.ListRow{Line: p.Line, Name: p.Name, Groups: p.Groups, Guest: p.Guest, Known: known[typed.NameKey(p.Name)]})
	}
	return out, err
}
