package mission

import (
	"cmp"
	"crypto/rand"
	"net/http"
	"slices"
)

// A layer is a folder of a mission's marks (map objects). It is stored as a replicated item
// whose key is the layer's uid.
type layer struct {
	Name   string  `json:"name"`
	Type   string  `json:"type"`
	Parent string  `json:"parent,omitempty"` // uid of the enclosing layer; empty at the top level
	Order  float64 `json:"order,omitempty"`  // see orderOf
}

func (l layer) view(uid string) object {
	v := object{"uid": uid, "name": l.Name, "type": l.Type}
	if l.Parent != "" {
		v["parentUid"] = l.Parent
	}
	return v
}

func (c call) listLayers() error {
	t, err := c.tree(c.ctx)
	if err != nil {
		return err
	}
	return c.ok("MissionLayer", t.nest().views(layerNode))
}

func (c call) showLayer() error {
	t, err := c.tree(c.ctx)
	t.nest()
	t = t.where(func(n treeNode) bool { return n.kind == layerNode && n.uid == c.args[0] })
	if len(t) == 0 {
		return cmp.Or(err, errNoNode)
	}
	return c.ok("MissionLayer", t[0].view)
}

// moveToLayer serves PUT layers/parent, which also moves marks and files.
func (c call) moveToLayer() error {
	uids := c.query.List("layerUid")
	if len(uids) == 0 || len(uids) > MaxContents {
		return refuse(http.StatusBadRequest, "layerUid names 1 to %d things to move", MaxContents)
	}
	t, err := c.tree(c.ctx)
	if err != nil {
		return err
	}
	return t.move(uids, c.param("parentUid"), c.param("afterUid"))
}

// reorder moves a node within its layer.
func (c call) reorder() error {
	t, err := c.tree(c.ctx)
	i := t.index(c.args[0])
	if i < 0 {
		return cmp.Or(err, errNoNode)
	}
	return t.move(c.args, t[i].Layer, c.param("afterUid"))
}

func (c call) addLayer() error {
	l, uid := layer{Name: c.param("name"), Type: c.param("type"), Parent: c.param("parentUid")}, cmp.Or(c.param("uid"), rand.Text())
	if err := cmp.Or(checkName("a layer's name", l.Name), checkName("its uid", uid)); err != nil {
		return err
	}
	if !slices.Contains([]string{"GROUP", "UID", "CONTENTS", "MAPLAYER", "ITEM"}, l.Type) || l.Parent == uid {
		return refuse(http.StatusBadRequest, "a layer's type is GROUP, UID, CONTENTS, MAPLAYER or ITEM, and its parent is another")
	}
	t, err := c.tree(c.ctx)
	after := c.param("afterUid")
	switch {
	case err != nil:
		return err
	case after == uid || isWithin(t.parents(), l.Parent, uid):
		return errBelowItself
	case after != "" && t.checkPlace(l.Parent, after) != nil:
		return errNoNode
	}
	err = c.put(c.ctx, layers, uid, l)
	if err == nil && after != "" {
		err = c.place(c.ctx, []string{uid}, l.Parent, after)
	}
	if err != nil {
		return err
	}
	return c.ok("MissionLayer", l.view(uid))
}

func (c call) renameLayer() error {
	list, err := liveRecords[layer](c.ctx, c.s, c.roomID(), c.space(layers))
	if err = cmp.Or(err, checkName("a layer's name", c.param("name"))); err != nil {
		return err
	}
	for _, r := range list {
		r.decoded.Name = c.param("name")
		r.decoded.Order = orderOf(r.decoded.Order, r.Changed)
		if r.Key == c.args[0] {
			return c.put(c.ctx, layers, r.Key, r.decoded)
		}
	}
	return refuse(http.StatusNotFound, "the mission has no such layer")
}

func (c call) removeLayers() error {
	uids := c.query.List("uid")
	if len(uids) > MaxContents {
		return errMany
	}
	for _, uid := range uids {
		if err := c.erase(c.ctx, layers, uid); err != nil {
			return err
		}
	}
	return nil
}
