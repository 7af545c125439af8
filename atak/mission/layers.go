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
	Name   string `json:"name"`
	Type   string `json:"type"`
	Parent string `json:"parent,omitempty"` // uid of the enclosing layer; empty at the top level
}

func (l layer) view(uid string) object {
	v := object{"uid": uid, "name": l.Name, "type": l.Type}
	if l.Parent != "" {
		v["parentUid"] = l.Parent
	}
	return v
}

// listLayers responds with the tree of layers. A layer whose parent was deleted moves to the top level.
func (c call) listLayers() error {
	list, err := liveRecords[layer](c.ctx, c.s, c.roomID(), c.space(layers))
	if err != nil {
		return err
	}
	all, err := c.marks(c.ctx, false)
	if err != nil {
		return err
	}
	known := map[string]bool{}
	below := map[string][]record[layer]{}
	uids := map[string][]object{}
	for _, r := range list {
		known[r.Key] = true
	}
	for _, r := range list {
		if !known[r.decoded.Parent] {
			r.decoded.Parent = ""
		}
		below[r.decoded.Parent] = append(below[r.decoded.Parent], r)
	}
	for _, k := range all {
		uids[k.decoded.Layer] = append(uids[k.decoded.Layer], k.view())
	}
	var tree func(parent string) []object
	tree = func(parent string) []object {
		out, level := []object{}, below[parent]
		delete(below, parent)
		for _, r := range level {
			v := r.decoded.view(r.Key)
			v["mission_layers"], v["uids"] = tree(r.Key), orEmpty(uids[r.Key])
			out = append(out, v)
		}
		return out
	}
	return c.ok("MissionLayer", tree(""))
}

func (c call) addLayer() error {
	l, uid := layer{c.param("name"), c.param("type"), c.param("parentUid")}, cmp.Or(c.param("uid"), rand.Text())
	if err := cmp.Or(checkName("a layer's name", l.Name), checkName("its uid", uid)); err != nil {
		return err
	}
	if !slices.Contains([]string{"GROUP", "UID", "CONTENTS", "MAPLAYER", "ITEM"}, l.Type) || l.Parent == uid {
		return refuse(http.StatusBadRequest, "a layer's type is GROUP, UID, CONTENTS, MAPLAYER or ITEM, and its parent is another")
	}
	if err := c.put(c.ctx, layers, uid, l); err != nil {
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
		if r.Key == c.args[0] {
			return c.put(c.ctx, layers, r.Key, r.decoded)
		}
	}
	return refuse(http.StatusNotFound, "the mission has no such layer")
}

func (c call) removeLayers() error {
	uids := c.values("uid")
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
