package fleet

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"outrider/mesh"
	"outrider/mesh/identity"
	"outrider/mesh/steer"
	"outrider/node/api"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/config"
	"outrider/node/fleet/note"
	"outrider/node/home"
	"outrider/store"
)

func invalid(format string, args ...any) error {
	return &chat.Plain{Text: fmt.Sprintf(format, args...), Is: chat.ErrInvalid}
}

func notFound(text string) error { return &chat.Plain{Text: text, Is: chat.ErrNotFound} }

func sorted(err error) error {
	if errors.Is(err, mesh.ErrFull) || errors.Is(err, mesh.ErrStoreFull) || errors.Is(err, store.ErrFull) {
		return fmt.Errorf("%w: %v", chat.ErrFull, err)
	}
	return err
}

var needs = map[note.Kind]string{
	note.Ask:      "this needs an admin key",
	note.Name:     "naming a node needs the admin role policy or full",
	note.Settings: "changing settings remotely needs the admin role policy or full",
	note.Package:  "only a full admin may sign a program",
	note.Word:     "only a full admin may start, stop or undo an update",
	note.Require:  "only a full admin may require a second signature",
	note.Approve:  "only a full admin may approve a program",
	note.Waive:    "only a full admin may waive the second signature",
}

// give signs an order and sends it. fill completes it once the admin is known to have a say.
func (k *Desk) give(ctx context.Context, q wire.NodesCall, kind note.Kind, fill func(*note.Order) error) error {
	o := note.Order{Kind: kind, WatchS: q.WatchS, WithinS: q.WithinS}
	if time.Duration(max(q.WatchS, q.WithinS))*time.Second > note.MaxTrial {
		return invalid("a trial takes 24 hours at most")
	}
	if q.Node != "" && kind == note.Ask || kind == note.Name || kind == note.Settings {
		id, err := k.find(q.Node)
		if err != nil {
			return err
		}
		o.Node = id[:]
	}
	admin, err := k.d.Admin(ctx, []byte(q.AdminPassword))
	if err != nil {
		return err
	}
	if o.Signer = admin.Cert; !note.May(admin.Cert, kind) {
		return &chat.Plain{Text: needs[kind], Is: chat.ErrRole}
	}
	if !k.trusted(o) {
		return &chat.Plain{Text: "the admin key of this node was removed, or its certificate has expired", Is: chat.ErrRole}
	}
	k.giving.Lock()
	defer k.giving.Unlock()
	if err := fill(&o); err != nil {
		return sorted(err)
	}
	raw, err := k.sign(o, admin)
	if err != nil {
		return err
	}
	return sorted(k.publish(ctx, raw))
}

func (k *Desk) sign(o note.Order, admin home.Signer) ([]byte, error) {
	o.Made = k.d.Clock.Now().Unix()
	o.Number = uint64(max(1, o.Made))
	rivals := []slot{slotOf(o.Kind, o.Node)}
	if o.Kind == note.Approve || o.Kind == note.Waive {
		rivals[0] = slotFor(o)
	}
	if o.Kind == note.Package || o.Kind == note.Word { // reports name either by its number
		rivals = []slot{{kind: note.Package}, {kind: note.Word}}
	}
	k.mu.Lock()
	for _, at := range rivals {
		if old, ok := k.book.orders[at]; ok && k.holdsSlot(old) {
			o.Number = max(o.Number, old.Number+1)
		}
	}
	for _, l := range k.book.links { // they may have been applied elsewhere
		if slotFor(l.Order) == rivals[0] || l.Order.Confirms() && o.Confirms() {
			o.Number = max(o.Number, l.Order.Number+1)
		}
	}
	k.mu.Unlock()
	raw, err := o.Sign(k.d.Roster.Root().ID(), admin.Key, admin.Cert)
	if errors.Is(err, note.ErrMalformed) {
		return nil, invalid("this is too much for one command: split it into several")
	}
	if err == nil {
		_, err = note.ReadOrder(k.d.Roster.Root(), raw) // better here than at every node
	}
	return raw, err
}

func (k *Desk) publish(ctx context.Context, raw []byte) error {
	if err := k.send(ctx, raw, k.orderLife()); err != nil {
		return err
	}
	return errors.Join(k.takeOrder(raw), k.saveOrders())
}

// find returns the node that has a name, or whose id begins so.
func (k *Desk) find(who string) (id identity.NodeID, err error) {
	var given, others []identity.NodeID
	k.mu.Lock()
	defer k.mu.Unlock()
	for id := range k.members() {
		switch name, _ := k.nameOf(id); {
		case who != "" && strings.EqualFold(k.givenName(id), who): // before what a node calls itself
			given = append(given, id)
		case strings.EqualFold(name, who), len(who) >= 8 && strings.HasPrefix(id.String(), who):
			others = append(others, id)
		}
	}
	if len(given) == 0 {
		given = others
	}
	switch len(given) {
	case 0:
		return id, notFound("no node has that name or id; `outrider node list` lists them")
	case 1:
		return given[0], nil
	}
	return id, invalid("%d nodes have that name: name one by its id, which `outrider node list` shows", len(given))
}

// Ask has one node report, or all; all then go on reporting while the order lives.
func (k *Desk) Ask(ctx context.Context, q wire.NodesCall) error {
	return k.give(ctx, q, note.Ask, func(o *note.Order) error {
		if o.Node != nil {
			o.ReplyTo = k.self[:]
		}
		return nil
	})
}

// Name names a node.
func (k *Desk) Name(ctx context.Context, q wire.NodesCall) error {
	if !note.GoodName(q.Name) {
		return invalid("a node's name is one line of %d bytes at most, with no space at its ends", note.MaxName)
	}
	return k.give(ctx, q, note.Name, func(o *note.Order) error {
		k.mu.Lock()
		defer k.mu.Unlock()
		for id := range k.members() {
			if q.Name != "" && strings.EqualFold(k.givenName(id), q.Name) && id != identity.NodeID(o.Node) {
				return &chat.Plain{Text: "another node has that name", Is: api.ErrConflict}
			}
		}
		o.Name = q.Name
		return nil
	})
}

// Push changes settings of a node.
func (k *Desk) Push(ctx context.Context, q wire.NodesCall) error {
	set, err := changes(q)
	if err != nil {
		return err
	}
	return k.give(ctx, q, note.Settings, func(o *note.Order) error {
		k.mu.Lock()
		defer k.mu.Unlock()
		o.Set = set
		k.includeUnconfirmed(o)
		return nil
	})
}

// includeUnconfirmed adds the last order's settings to the order that takes its place,
// unless the node has reported on them. The lock is held.
func (k *Desk) includeUnconfirmed(o *note.Order) {
	last, ok := k.order(note.Settings, o.Node)
	if !ok || k.book.reports[identity.NodeID(o.Node)].Settings.Order == last.Number {
		return
	}
	if _, reset := o.Set[coreSection]; o.Core == nil && !reset && note.May(o.Signer, note.Package) {
		o.Core = last.Core
	}
	set := map[string]string{}
	maps.Copy(set, last.Set)
	maps.Copy(set, o.Set)
	o.Set = set
}

// changes checks what can be checked without the node's file.
func changes(q wire.NodesCall) (map[string]string, error) {
	set, all := map[string]string{}, config.Default()
	var err error
	for _, key := range q.Reset {
		if key == coreSection {
			set[key] = ""
			continue
		}
		if _, err = all.Push(key, all.Value(key)); err != nil {
			return nil, invalid("%s", strings.TrimPrefix(err.Error(), "config: "))
		}
		set[key] = ""
	}
	for _, key := range slices.Sorted(maps.Keys(q.Set)) {
		if all, err = all.Push(key, q.Set[key]); err != nil {
			return nil, invalid("%s", strings.TrimPrefix(err.Error(), "config: "))
		}
		set[key] = all.Value(key)
	}
	for _, e := range config.Errors(all.Validate()) {
		if set[e.Key] != "" && !e.Between() {
			return nil, invalid("%s", strings.TrimPrefix(e.Error(), "config: "))
		}
	}
	if all.Page.Lock() == 0 {
		return nil, invalid("page.lock_after: only the node's operator can switch the lock off")
	}
	if len(set) == 0 {
		return nil, invalid("name a setting and its value")
	}
	return set, nil
}

// Offer signs programs that were handed in as a package, and has them spread.
func (k *Desk) Offer(ctx context.Context, q wire.NodesCall) error {
	way, err := steer.ParseWay(q.Way)
	if err != nil {
		return invalid("%v", err)
	}
	if !note.GoodVersion(q.Version) {
		return invalid("the version is written as `outrider version` of the new program prints it, such as 1.2.3")
	}
	var old note.Order
	err = k.give(ctx, q, note.Package, func(o *note.Order) (err error) {
		if o.Programs, err = k.drafted(q.Programs, q.Version); err != nil {
			return err
		}
		k.mu.Lock()
		old = k.book.orders[slot{kind: note.Package}]
		o.Version = q.Version
		err = k.checkUseful(*o)
		k.mu.Unlock()
		if err != nil {
			return err
		}
		for _, p := range o.Programs {
			if way != steer.AnyWay {
				err = errors.Join(err, k.d.Agent.Steer(ctx, p.Root, steer.Change{Way: &way}))
			}
			if err == nil {
				err = k.spreadProgram(ctx, p)
			}
		}
		return err
	})
	if err == nil {
		k.withdraw(ctx, old)
	}
	return err
}

// Start gives the word to run the newest package, to some nodes or all.
func (k *Desk) Start(ctx context.Context, q wire.NodesCall) error {
	return k.give(ctx, q, note.Word, func(o *note.Order) (err error) {
		if o.Nodes, err = k.findAll(q.Nodes); err != nil {
			return err
		}
		k.mu.Lock()
		defer k.mu.Unlock()
		pack, err := k.packageOf(q.Version)
		if err == nil && !k.approved(pack) {
			err = errUnapproved
		}
		o.Package, o.Last = pack.ID(), k.self[:]
		return err
	})
}

func (k *Desk) findAll(names []string) (ids [][]byte, err error) {
	if len(names) > note.MaxNodes {
		return nil, invalid("name %d nodes at most, or none for all", note.MaxNodes)
	}
	for _, who := range names {
		id, err := k.find(who)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id[:])
	}
	return ids, nil
}

// packageOf returns the newest package if it has a version. The lock is held.
func (k *Desk) packageOf(version string) (note.Order, error) {
	pack, ok := k.order(note.Package, nil)
	if !ok || pack.Version != version {
		return pack, notFound("the newest package is not of that version; `outrider update` shows it")
	}
	return pack, nil
}

// Stop takes the word back. A trial that has begun goes on.
func (k *Desk) Stop(ctx context.Context, q wire.NodesCall) error {
	return k.give(ctx, q, note.Word, func(*note.Order) error { return nil })
}
