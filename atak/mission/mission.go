package mission

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// Limits of a mission, beside those of items.
const (
	MaxName     = 255      // bytes of a name, a keyword or a uid
	MaxKeywords = 64       // set in one request
	MaxContents = 500      // added or removed in one request
	maxBody     = 64 << 10 // bytes of a request's JSON
)

// A Service is the missions of one user.
type Service struct{ Host }

// The spaces of all missions, by guid, and the parts of each.
const (
	heads = "mission/head"
	ends  = "mission/end"

	marks    = "marks"
	logs     = "log"
	layers   = "layers"
	keywords = "keywords"
	roles    = "roles"
	devices  = "devices"
)

// A head is what is said of a mission when it is made.
type head struct {
	Name        string            `json:"name"`
	Creator     string            `json:"creator,omitempty"`
	Created     time.Time         `json:"created"`
	DefaultRole role              `json:"role,omitempty"`
	InviteOnly  bool              `json:"invite,omitempty"`
	Password    []byte            `json:"password,omitempty"` // see hashOf
	Ends        int64             `json:"ends,omitempty"`     // s since 1970
	Texts       map[string]string `json:"texts,omitempty"`    // by the names in texts
}

// texts are the parameters that are kept and given back as they are.
var texts = []string{"description", "chatRoom", "baseLayer", "bbox", "boundingPolygon", "path", "classification", "tool"}

type mission struct {
	head
	s    Service
	item Item // of the head
}

func (m mission) in() string               { return m.item.In }
func (m mission) guid() string             { return m.item.Key }
func (m mission) space(part string) string { return "mission/" + m.guid() + "/" + part }
func (m mission) drawer() Drawer           { return Drawer{m.s, m.in(), drawers + m.guid()} }
func (m mission) tool() string             { return cmp.Or(m.Texts["tool"], "public") }

func (m mission) put(ctx context.Context, part, key string, v any, rest ...byte) error {
	return write(ctx, m.s, m.in(), m.space(part), key, v, rest...)
}

func (m mission) erase(ctx context.Context, part, key string) error {
	return erase(ctx, m.s, m.in(), m.space(part), key)
}

// guidOf is the same wherever the nth mission of a name is made in a room.
func guidOf(in, name string, n int) string {
	h := sha256.Sum256(fmt.Appendf(nil, "mission %q %q %d", in, name, n))
	h[6], h[8] = h[6]&0x0f|0x80, h[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", h[:4], h[4:6], h[6:8], h[8:10], h[10:16])
}

// A place names a mission wherever it is heard of.
type place struct{ in, guid string }

func (s Service) ended(ctx context.Context) (map[place]bool, error) {
	items, err := s.Items(ctx, ends)
	over := map[place]bool{}
	for _, it := range items {
		over[place{it.In, it.Key}] = !it.gone()
	}
	return over, err
}

// missions returns those that stand, by name.
func (s Service) missions(ctx context.Context) (out []mission, err error) {
	over, err := s.ended(ctx)
	if err != nil {
		return nil, err
	}
	items, err := s.Items(ctx, heads)
	for _, it := range items {
		r, ok := read[head](it)
		if ok && !it.gone() && isGUID(it.Key) && !over[place{it.In, it.Key}] && (r.is.Ends <= 0 || s.Now().Unix() < r.is.Ends) {
			out = append(out, mission{r.is, s, it})
		}
	}
	slices.SortFunc(out, func(a, b mission) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.guid(), b.guid())) })
	return out, err
}

func isGUID(s string) bool { return len(s) == 36 && strings.Trim(s, "0123456789abcdef-") == "" }

var errNoMission = refuse(http.StatusNotFound, "there is no such mission in your rooms, or it has not come to this node yet")

// find takes a name or a guid. Anybody can add the user to a room that has a mission of
// the same name, so of several only one counts that the user has subscribed to.
func (s Service) find(ctx context.Context, word string) (mission, error) {
	all, err := s.missions(ctx)
	if err != nil {
		return mission{}, err
	}
	found := slices.DeleteFunc(all, func(m mission) bool { return m.Name != word && m.guid() != word })
	switch len(found) {
	case 0:
		return mission{}, errNoMission
	case 1:
		return found[0], nil
	}
	var own []mission
	for _, m := range found {
		uids, err := m.ownDevices(ctx)
		if err != nil {
			return mission{}, err
		}
		if len(uids) > 0 {
			own = append(own, m)
		}
	}
	if len(own) != 1 {
		return mission{}, refuse(http.StatusConflict, "%d of your rooms have a mission of that name: subscribe to one of them by its guid", len(found))
	}
	return own[0], nil
}

// make writes a new mission and makes the user its owner.
func (s Service) make(ctx context.Context, in string, h head) (mission, error) {
	over, err := s.ended(ctx)
	if err != nil {
		return mission{}, err
	}
	for p, is := range over { // those that ended while the user was away
		if is {
			if err := s.tidy(ctx, p); err != nil {
				return mission{}, err
			}
		}
	}
	m := mission{h, s, Item{In: in, Author: s.Self(), Changed: s.Now()}}
	for n := 0; m.guid() == "" || over[place{in, m.guid()}]; n++ {
		m.item.Key = guidOf(in, h.Name, n)
	}
	if err := m.put(ctx, roles, s.Self().UID, grant{Role: owner}); err != nil {
		return m, err
	}
	return m, m.save(ctx)
}

func (m mission) save(ctx context.Context) error {
	return write(ctx, m.s, m.in(), heads, m.guid(), m.head)
}

// An end says that a mission was deleted. It has a space of its own so that no change
// from beyond a split can take its place.
type end struct {
	Name    string `json:"name"`
	Tool    string `json:"tool"`
	Creator string `json:"creator,omitempty"`
}

func (m mission) end(ctx context.Context, creator string) error {
	if err := write(ctx, m.s, m.in(), ends, m.guid(), end{m.Name, m.tool(), creator}); err != nil {
		return err
	}
	return m.s.Put(ctx, Item{In: m.in(), Space: heads, Key: m.guid()})
}

// tidy deletes what the user has written in a mission that has ended. Each author does
// that, so nothing is deleted twice, and it counts against nobody's limit of items.
func (s Service) tidy(ctx context.Context, p place) error {
	m := mission{s: s, item: Item{In: p.in, Key: p.guid}}
	for _, space := range []string{heads, m.drawer().space, m.space(marks), m.space(logs), m.space(layers), m.space(keywords), m.space(roles), m.space(devices)} {
		items, err := s.Items(ctx, space)
		if err != nil {
			return err
		}
		for _, it := range items {
			if it.In != p.in || it.gone() || it.Author.UID != s.Self().UID || space == heads && it.Key != p.guid {
				continue
			}
			if err := s.Put(ctx, Item{In: it.In, Space: space, Key: it.Key}); err != nil {
				return err
			}
		}
	}
	return nil
}

// renew writes the head, the roles and the user's subscriptions again once half of their
// time is over, so that a mission lasts for as long as somebody works in it.
func (m mission) renew(ctx context.Context) error {
	items := []Item{m.item}
	for _, part := range []string{roles, devices} {
		more, err := m.s.Items(ctx, m.space(part))
		if err != nil {
			return err
		}
		items = append(items, more...)
	}
	for _, it := range items {
		old := !it.Expires.IsZero() && m.s.Now().Sub(it.Changed) > it.Expires.Sub(it.Changed)/2
		if old && it.In == m.in() && !it.gone() && (it.Space != m.space(devices) || it.Author.UID == m.s.Self().UID) {
			if err := m.s.Put(ctx, it); err != nil {
				return err
			}
		}
	}
	return nil
}
