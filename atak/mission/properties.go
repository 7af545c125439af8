package mission

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"outrider/atak/cot"
	"outrider/atak/internal/marti"
)

// A definition is the part of a request to create or change a mission that is not in its parameters.
type definition struct {
	keywords      []string // nil leaves them unchanged
	needsPassword bool
	hasPackage    bool // the body is a data package, and has not been read
}

// missionJSON is a mission in the body of a request, without its texts.
type missionJSON struct {
	Groups, Group, Keywords        []string
	InviteOnly                     *bool
	Password                       string
	PasswordProtected              bool
	Expiration                     *int64
	DefaultRole                    *struct{ Type string }
	MapLayers, Feeds, ExternalData []json.RawMessage
}

// readDefinition reads the body, which is a mission in JSON, a form, a data package or empty, and
// merges its properties into the call's parameters. Content-Type alone does not decide: JSON that
// a script sends as a form must still restrict the mission.
func (c call) readDefinition() (d definition, err error) {
	body := bufio.NewReader(c.r.Body)
	kind := strings.ToLower(c.r.Header.Get("Content-Type"))
	if magic, _ := body.Peek(2); string(magic) == "PK" {
		c.r.Body = io.NopCloser(body)
		return definition{hasPackage: true}, nil
	}
	b, err := marti.ReadBody(body)
	b = bytes.TrimSpace(bytes.TrimPrefix(b, []byte("\ufeff")))
	switch {
	case err != nil || len(b) == 0:
	case b[0] != '{' && strings.Contains(kind, "x-www-form-urlencoded"):
		c.query.AddForm(b)
	default:
		d, err = c.mergeJSON(b)
	}
	return d, cmp.Or(err, marti.Check("PUT "+marti.Mission, c.query))
}

// mergeJSON copies a mission's properties from JSON to the call's parameters. The body overrides the
// URL, as on TAK Server, except that it may not lift a restriction.
func (c call) mergeJSON(b []byte) (d definition, err error) {
	var in missionJSON
	var fields object
	if json.Unmarshal(b, &in) != nil || json.Unmarshal(b, &fields) != nil {
		return d, refuse(http.StatusBadRequest, "the body is not a mission in JSON, a form or a data package")
	}
	if len(in.MapLayers)+len(in.Feeds)+len(in.ExternalData) > 0 {
		return d, refuse(http.StatusBadRequest, "missions have no mapLayers, feeds or externalData here: send the request without them")
	}
	if err := c.mergeRestrictions(in); err != nil {
		return d, err
	}
	for _, name := range texts {
		text, ok := fields[name].(string)
		if ok {
			c.query.Set(name, text)
		} else if fields[name] != nil {
			return d, refuse(http.StatusBadRequest, "%s is a string", name)
		}
	}
	if in.Expiration != nil {
		c.query.Set("expiration", fmt.Sprint(*in.Expiration))
	}
	if in.DefaultRole != nil {
		c.query.Set("defaultRole", cmp.Or(in.DefaultRole.Type, "none"))
	}
	return definition{keywords: in.Keywords, needsPassword: in.PasswordProtected}, checkKeywords(in.Keywords)
}

func (c call) mergeRestrictions(in missionJSON) error {
	if in.Groups != nil || in.Group != nil {
		groups, inURL := append(in.Groups, in.Group...), c.query.Groups()
		restricted := len(inURL) > 0 && !slices.Contains(inURL, marti.Everybody)
		if len(groups) == 0 && len(inURL) > 0 {
			groups = inURL
		}
		if len(groups) == 0 || slices.Contains(groups, "") || restricted && !slices.Equal(groups, inURL) {
			return refuse(http.StatusBadRequest, "the body names no group, or another than the URL: name the mission's group once")
		}
		c.query.Set("group")
		c.query.Set("groups", groups...)
	}
	if in.InviteOnly != nil {
		c.query.Set("inviteOnly", fmt.Sprint(*in.InviteOnly || c.query.Bool("inviteOnly", false)))
	}
	if in.Password != "" {
		c.query.Set("password", in.Password)
	}
	return nil
}

// fill copies the request's parameters to a mission's properties. Properties that the request
// does not give stay unchanged.
func (c call) fill(h *head, in string, d definition) (err error) {
	if h.Texts == nil {
		h.Texts = map[string]string{}
	}
	for _, name := range texts {
		if v := c.query.All(name); v != nil {
			h.Texts[name] = strings.Join(v, ";")
		}
	}
	h.InviteOnly = c.query.Bool("inviteOnly", h.InviteOnly)
	if v := c.param("password"); v != "" {
		h.Password = hashOf(in, h.Name, v)
	}
	if d.needsPassword && h.Password == nil {
		return refuse(http.StatusBadRequest, "passwordProtected needs the parameter password")
	}
	if c.param("expiration") != "" {
		h.Ends, err = c.expiration()
	}
	if err != nil {
		return err
	}
	h.DefaultRole, err = roleOf(cmp.Or(c.param("defaultRole"), string(h.DefaultRole)))
	return err
}

func (c call) expiration() (int64, error) {
	ends := c.query.Int("expiration")
	return ends, marti.Meta{Expires: ends}.Check(c.s.Now())
}

// room returns the id of the room for a new mission.
func (c call) room() (string, error) {
	groups, err := marti.GroupsOf(c.ctx, c.s.Host)
	if err == nil {
		groups, err = marti.Audience(groups, c.query.Groups())
	}
	if err != nil {
		return "", err
	}
	if len(groups) > 1 {
		return "", refuse(http.StatusBadRequest, "a mission is for one group: choose one of your rooms")
	}
	return groups[0].In, nil
}

func (c call) create(name string) error {
	if err := checkName("a mission's name", name); err != nil {
		return err
	}
	if slices.Contains([]string{"all", "guid", "logs", "invitations"}, name) {
		return refuse(http.StatusBadRequest, "%q is reserved by the API: choose another name", name)
	}
	d, err := c.readDefinition()
	if err != nil {
		return err
	}
	in, err := c.room()
	if err != nil {
		return err
	}
	h := head{Name: name, Creator: c.creator()}
	if err := c.fill(&h, in, d); err != nil {
		return err
	}
	events, files, err := c.contentsOf(d)
	if err != nil {
		return err
	}
	c.mission, err = c.s.make(c.ctx, in, h)
	if err != nil {
		return err
	}
	c.userRole = owner
	if checkName("", c.param("creatorUid")) == nil {
		if err := c.put(c.ctx, devices, c.s.Self().UID+" "+c.creator(), subscription{}); err != nil {
			return err
		}
	}
	if err := c.addDefined(d, events, files); err != nil {
		return err
	}
	return c.show(http.StatusCreated)
}

// contentsOf unpacks the request's data package, if it has one.
func (c call) contentsOf(d definition) ([]cot.Event, []File, error) {
	if !d.hasPackage {
		return nil, nil, nil
	}
	return c.s.Unpack(c.w, c.r)
}

func (c call) addDefined(d definition, events []cot.Event, files []File) error {
	if d.keywords != nil {
		if err := c.replaceKeywords(d.keywords); err != nil {
			return err
		}
	}
	return c.add(events, files)
}

func (c call) update() error {
	d, err := c.readDefinition()
	if err != nil {
		return err
	}
	if c.query.Bool("allowDupe", false) {
		return refuse(http.StatusConflict, "a mission of that name exists, and there cannot be a second: choose another name")
	}
	if err := cmp.Or(c.checkSameRoom(), c.fill(&c.head, c.roomID(), d)); err != nil {
		return err
	}
	events, files, err := c.contentsOf(d)
	if err == nil {
		err = c.save(c.ctx)
	}
	if err != nil {
		return err
	}
	return c.respondAfter(c.addDefined(d, events, files))
}

// checkSameRoom refuses a request that would move the mission to another room.
func (c call) checkSameRoom() error {
	group, err := c.group(c.ctx)
	if named := c.query.Groups(); err != nil || len(named) == 0 || slices.Equal(named, []string{group}) {
		return err
	}
	if in, err := c.room(); in != c.roomID() {
		return cmp.Or(err, refuse(http.StatusConflict, "a mission of that name is in another of your groups, and stays there: choose another name"))
	}
	return nil
}

func (c call) setPassword() error {
	if c.r.Method == http.MethodPut && c.query.All("password") == nil {
		return refuse(http.StatusBadRequest, "give the parameter password in the URL, or use DELETE to remove the password")
	}
	c.Password = nil
	if c.r.Method == http.MethodPut && c.param("password") != "" {
		c.Password = hashOf(c.roomID(), c.Name, c.param("password"))
	}
	return c.save(c.ctx)
}

func (c call) setExpiration() (err error) {
	c.Ends, err = c.expiration()
	if err != nil {
		return err
	}
	return c.save(c.ctx)
}
