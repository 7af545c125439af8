package mission

import (
	"cmp"
	"context"
	"net/http"
)

// parentKey is the only key in a mission's space "links". Its item is the guid of the parent
// mission, as a JSON string. A child inherits nothing from its parent.
const parentKey = "parent"

// parent returns the guid of the parent mission, or "".
func (m mission) parent(ctx context.Context) (string, error) {
	r, err := lookup[string](ctx, m, links, parentKey)
	return r.decoded, err
}

func (c call) setParent() error {
	parent, _, err := c.s.authorize(c.ctx, c.args[0], "", reader)
	if err != nil {
		return err
	}
	all, err := c.s.missions(c.ctx)
	if err != nil {
		return err
	}
	parents := map[string]string{}
	for _, m := range all {
		parents[m.guid()], err = m.parent(c.ctx)
		if err != nil {
			return err
		}
	}
	if isWithin(parents, parent.guid(), c.guid()) {
		return refuse(http.StatusBadRequest, "a mission cannot be below itself: choose another parent")
	}
	return c.put(c.ctx, links, parentKey, parent.guid())
}

// isWithin reports whether id is ancestor or lies below it. parents may have cycles.
func isWithin(parents map[string]string, id, ancestor string) bool {
	for steps := 0; id != "" && steps <= len(parents); steps++ {
		if id == ancestor {
			return true
		}
		id = parents[id]
	}
	return false
}

func (c call) showParent() error {
	guid, err := c.parent(c.ctx)
	if err != nil || guid == "" {
		return cmp.Or(err, refuse(http.StatusNotFound, "the mission has no parent"))
	}
	if err := c.authorize(guid, reader); err != nil {
		return err
	}
	v, err := c.view()
	if err != nil {
		return err
	}
	return c.ok("Mission", v)
}

func (c call) listChildren() error {
	return c.listWhere(func(m mission) (bool, error) {
		parent, err := m.parent(c.ctx)
		return parent == c.guid(), err
	})
}
