package mission

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"slices"
	"time"

	"outrider/atak/internal/marti"
)

// A placement says where a mark or a file is in its mission. A mark's is part of its item, and a
// file's is an item in the space "placements" under the file's hash.
type placement struct {
	Layer    string   `json:"l,omitempty"` // uid of the layer, if any
	Order    float64  `json:"o,omitempty"` // see orderOf
	Keywords []string `json:"k,omitempty"`
}

// orderOf returns the key by which siblings are sorted: the stored one, or else the item's time in
// Unix milliseconds, which puts new things last.
func orderOf(stored float64, changed time.Time) float64 {
	if stored == 0 || math.Abs(stored) > 1<<53 { // arithmetic on another node's huge key could overflow
		return float64(changed.UnixMilli())
	}
	return stored
}

// Distances between the sort keys of siblings.
const (
	orderStep    = 1.0
	minOrderStep = 1.0 / 1024 // float64 resolves a quarter of this at today's Unix milliseconds
)

// The kinds of tree nodes, named after the JSON lists of a layer.
const (
	layerNode = "mission_layers"
	markNode  = "uids"
	fileNode  = "contents"
)

// A treeNode is a layer, a mark or a file.
type treeNode struct {
	placement
	uid, kind string
	view      object
	save      func(placement) error
}

// A tree holds all nodes of a mission, sorted by Order.
type tree []treeNode

// tree reads the mission's layers, marks and files. A node is at the top level if its layer was
// deleted, or if moves on both sides of a partition put it below itself.
func (m mission) tree(ctx context.Context) (t tree, err error) {
	for _, read := range []func(context.Context) (tree, error){m.layerNodes, m.markNodes, m.fileNodes} {
		nodes, err := read(ctx)
		if err != nil {
			return nil, err
		}
		t = append(t, nodes...)
	}
	parents := t.parents()
	for i, n := range t {
		if _, exists := parents[n.Layer]; !exists || n.kind == layerNode && isWithin(parents, n.Layer, n.uid) {
			t[i].Layer = ""
		}
	}
	slices.SortStableFunc(t, func(a, b treeNode) int { return cmp.Compare(a.Order, b.Order) })
	return t, nil
}

func (m mission) layerNodes(ctx context.Context) (t tree, err error) {
	list, err := liveRecords[layer](ctx, m.s, m.roomID(), m.space(layers))
	for _, r := range list {
		l := r.decoded
		at := placement{Layer: l.Parent, Order: orderOf(l.Order, r.Changed)}
		t = append(t, treeNode{at, r.Key, layerNode, l.view(r.Key), func(to placement) error {
			return m.put(ctx, layers, r.Key, layer{l.Name, l.Type, to.Layer, to.Order})
		}})
	}
	return t, err
}

func (m mission) markNodes(ctx context.Context) (t tree, err error) {
	list, err := m.marks(ctx, false)
	for _, k := range list {
		at := k.decoded.placement
		at.Order = orderOf(at.Order, k.Changed)
		t = append(t, treeNode{at, k.Key, markNode, k.view(), func(to placement) error {
			return m.put(ctx, marks, k.Key, markMeta{k.decoded.Creator, to}, k.rest...)
		}})
	}
	return t, err
}

func (m mission) fileNodes(ctx context.Context) (t tree, err error) {
	files, err := m.files(ctx)
	if err != nil {
		return nil, err
	}
	placed, err := byKey[placement](ctx, m, placements)
	for _, f := range files {
		at := placed[f.Hash].decoded
		at.Order = orderOf(at.Order, f.Added)
		view := object{"data": f.resource(), "timestamp": marti.Time(f.Added), "creatorUid": f.creator(), "keywords": orEmpty(at.Keywords)}
		t = append(t, treeNode{at, f.Hash, fileNode, view, func(to placement) error { return m.put(ctx, placements, f.Hash, to) }})
	}
	return t, err
}

// parents maps each layer to the layer that holds it.
func (t tree) parents() map[string]string {
	parents := map[string]string{}
	for _, n := range t {
		if n.kind == layerNode {
			parents[n.uid] = n.Layer
		}
	}
	return parents
}

func (t tree) index(uid string) int {
	return slices.IndexFunc(t, func(n treeNode) bool { return n.uid == uid })
}

func (t tree) where(keep func(treeNode) bool) (out tree) {
	for _, n := range t {
		if keep(n) {
			out = append(out, n)
		}
	}
	return out
}

var errNoNode = refuse(http.StatusNotFound, "the mission has no such layer, marker or file at that place")

// checkPlace refuses a place unless its layer exists and holds the node "after". Both may be empty.
func (t tree) checkPlace(layer, after string) error {
	_, exists := t.parents()[layer]
	if i := t.index(after); layer != "" && !exists || after != "" && (i < 0 || t[i].Layer != layer) {
		return errNoNode
	}
	return nil
}

// move puts nodes into a layer, behind the node "after", or first if that is empty. It rewrites other
// nodes only if their sort keys leave no gap.
func (t tree) move(uids []string, layer, after string) error {
	if err := t.checkPlace(layer, after); err != nil {
		return err
	}
	var moved tree
	parents := t.parents()
	for _, uid := range uids {
		i := t.index(uid)
		if i < 0 {
			return errNoNode
		}
		if uid == after || t[i].kind == layerNode && isWithin(parents, layer, uid) {
			return errBelowItself
		}
		moved = append(moved, t[i])
	}
	siblings := t.where(func(n treeNode) bool { return n.Layer == layer && !slices.Contains(uids, n.uid) })
	if len(moved) == 0 {
		return nil
	}
	at := siblings.index(after) + 1
	order, step := moved[0].Order, minOrderStep
	switch {
	case len(siblings) == 0:
	case at == 0:
		order, step = siblings[0].Order-float64(len(moved)+1)*orderStep, orderStep
	default:
		order = siblings[at-1].Order
		for _, next := range siblings[at:] {
			if gap := (next.Order - order) / float64(len(moved)+1); gap >= minOrderStep {
				step = gap
				break
			}
			moved = append(moved, next)
		}
	}
	for _, n := range moved {
		order += step
		if err := n.save(placement{layer, order, n.Keywords}); err != nil {
			return err
		}
	}
	return nil
}

var errBelowItself = refuse(http.StatusBadRequest, "nothing can be placed in or behind itself: choose another place")

// place is like tree.move on the current tree, but puts the nodes last if after is empty.
func (m mission) place(ctx context.Context, uids []string, layer, after string) error {
	t, err := m.tree(ctx)
	if err != nil {
		return err
	}
	siblings := t.where(func(n treeNode) bool { return n.Layer == layer && !slices.Contains(uids, n.uid) })
	if after == "" && len(siblings) > 0 {
		after = siblings[len(siblings)-1].uid
	}
	return t.move(uids, layer, after)
}

// views returns the JSON of the nodes of one kind.
func (t tree) views(kind string) []object {
	views := []object{}
	for _, n := range t {
		if n.kind == kind {
			views = append(views, n.view)
		}
	}
	return views
}

// nest adds the contents of each layer to its view, and returns the top level.
func (t tree) nest() tree {
	below := map[string]tree{}
	for _, n := range t {
		below[n.Layer] = append(below[n.Layer], n)
	}
	for _, n := range t {
		if n.kind != layerNode || n.uid == "" {
			continue
		}
		if n.Layer == "" {
			delete(n.view, "parentUid")
		}
		for _, kind := range []string{layerNode, markNode, fileNode} {
			n.view[kind] = below[n.uid].views(kind)
		}
	}
	return below[""]
}
