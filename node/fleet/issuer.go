package fleet

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"outrider/mesh"
	"outrider/mesh/identity"
	"outrider/mesh/steer"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/config"
	"outrider/node/fleet/note"
	"outrider/node/home"
	"outrider/node/internal/httpapi/apierr"
	"outrider/store"
)

func invalid(format string, args ...any) error {
	return &chat.Plain{Text: fmt.Sprintf(format, args...), Is: chat.ErrInvalid}
}

func notFound(text string) error { return &chat.Plain{Text: text, Is: chat.ErrNotFound} }

// classifyError wraps errors about a full store in chat.ErrFull, for the API.
func classifyError(err error) error {
	if errors.Is(err, mesh.ErrFull) || errors.Is(err, mesh.ErrStoreFull) || errors.Is(err, store.ErrFull) {
		return fmt.Errorf("%w: %v", chat.ErrFull, err)
	}
	return err
}

// roleErrors has, for each kind of order, the error text for an admin without the role.
var roleErrors = map[note.Kind]string{
	note.Ask:      "this needs an admin key",
	note.Name:     "naming a node needs the admin role policy or full",
	note.Settings: "changing settings remotely needs the admin role policy or full",
	note.Package:  "only a full admin may sign a program",
	note.Word:     "only a full admin may start, stop or undo an update",
	note.Require:  "only a full admin may require a second signature",
	note.Approve:  "only a full admin may approve a program",
	note.Waive:    "only a full admin may waive the second signature",
}

// An issuer signs and publishes an admin's orders.
type issuer struct {
	env    *env
	ledger *ledger

	imported atomic.Uint64 // the number of the last settings order that was imported on this node from a config link

	mu     sync.Mutex // serialises orders; taken before the ledger's lock
	drafts []draft    // programs that were uploaded and are not signed yet
}

// issue signs an order and sends it. After checking the admin's role, it calls fill to set the
// fields that are specific to the kind of order.
func (is *issuer) issue(ctx context.Context, q wire.NodesCall, kind note.Kind, fill func(*note.Order) error) error {
	o := note.Order{Kind: kind, WatchS: q.WatchS, WithinS: q.WithinS}
	if time.Duration(max(q.WatchS, q.WithinS))*time.Second > note.MaxTrial {
		return invalid("a trial takes 24 hours at most")
	}
	if q.Node != "" && kind == note.Ask || kind == note.Name || kind == note.Settings {
		id, err := is.ledger.find(q.Node)
		if err != nil {
			return err
		}
		o.Node = id[:]
	}
	admin, err := is.env.Admin(ctx, []byte(q.AdminPassword))
	if err != nil {
		return err
	}
	o.Signer = admin.Cert
	if !note.May(admin.Cert, kind) {
		return &chat.Plain{Text: roleErrors[kind], Is: chat.ErrRole}
	}
	if !is.env.trusted(o) {
		return &chat.Plain{Text: "the admin key of this node was removed, or its certificate has expired", Is: chat.ErrRole}
	}
	is.mu.Lock()
	defer is.mu.Unlock()
	if err := fill(&o); err != nil {
		return classifyError(err)
	}
	raw, err := is.sign(o, admin)
	if err != nil {
		return err
	}
	return classifyError(is.publish(ctx, raw))
}

func (is *issuer) sign(o note.Order, admin home.Signer) ([]byte, error) {
	o.Made = is.env.Clock.Now().Unix()
	o.Number = is.ledger.nextNumber(o)
	raw, err := o.Sign(is.env.Roster.Root().ID(), admin.Key, admin.Cert)
	if errors.Is(err, note.ErrMalformed) {
		return nil, invalid("this is too much for one command: split it into several")
	}
	if err == nil {
		_, err = note.ReadOrder(is.env.Roster.Root(), raw) // fail here, not on every node
	}
	return raw, err
}

func (is *issuer) publish(ctx context.Context, raw []byte) error {
	if err := is.env.send(ctx, raw, is.env.orderLife()); err != nil {
		return err
	}
	return errors.Join(is.ledger.addOrder(raw), is.ledger.saveOrders())
}

// Ask requests a report from one node or from all. After a request to all, nodes keep reporting
// for the order's lifetime.
func (is *issuer) Ask(ctx context.Context, q wire.NodesCall) error {
	return is.issue(ctx, q, note.Ask, func(o *note.Order) error {
		if o.Node != nil {
			o.ReplyTo = is.env.self[:]
		}
		return nil
	})
}

// Name gives a node a name.
func (is *issuer) Name(ctx context.Context, q wire.NodesCall) error {
	if !note.GoodName(q.Name) {
		return invalid("a node's name is one line of %d bytes at most, with no space at its ends", note.MaxName)
	}
	return is.issue(ctx, q, note.Name, func(o *note.Order) error {
		if q.Name != "" && is.ledger.nameTaken(q.Name, identity.NodeID(o.Node)) {
			return &chat.Plain{Text: "another node has that name", Is: apierr.ErrConflict}
		}
		o.Name = q.Name
		return nil
	})
}

// Push changes a node's settings remotely.
func (is *issuer) Push(ctx context.Context, q wire.NodesCall) error {
	set, err := settingChanges(q)
	if err != nil {
		return err
	}
	return is.issue(ctx, q, note.Settings, func(o *note.Order) error {
		o.Set = set
		is.ledger.includeUnconfirmed(o)
		return nil
	})
}

// settingChanges returns the settings that q changes. It validates them as far as is possible
// without the node's settings file.
func settingChanges(q wire.NodesCall) (map[string]string, error) {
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

// Offer signs uploaded programs (see HandIn) as an update package, and distributes them, as
// deltas where it has the earlier binaries.
func (is *issuer) Offer(ctx context.Context, q wire.NodesCall) error {
	way, err := steer.ParseWay(q.Way)
	if err != nil {
		return invalid("%v", err)
	}
	if !note.GoodVersion(q.Version) {
		return invalid("the version is written as `outrider version` of the new program prints it, such as 1.2.3")
	}
	var old note.Order
	err = is.issue(ctx, q, note.Package, func(o *note.Order) (err error) {
		if o.Programs, err = is.drafted(q.Programs, q.Version); err != nil {
			return err
		}
		if err := is.env.checkRelease(q); err != nil {
			return err
		}
		old, o.Version = is.ledger.latest(note.Package), q.Version
		if err := is.ledger.checkUseful(*o); err != nil {
			return err
		}
		bases, err := is.bases(*o, old, q.From)
		if err != nil {
			return err
		}
		if !q.Whole && way != steer.OnlyByStick { // a fallback would cost the courier a second trip
			is.env.addDeltas(ctx, o, bases)
		}
		return is.spreadPackage(ctx, *o, way)
	})
	if err != nil {
		return err
	}
	is.withdraw(ctx, old)
	is.discardDrafts(q.From)
	if len(is.ledger.latest(note.Package).Deltas) > 0 {
		is.askForVersions(ctx, q.AdminPassword)
	}
	return nil
}

// Start orders the rollout of the newest package, to some nodes or all.
func (is *issuer) Start(ctx context.Context, q wire.NodesCall) error {
	return is.issue(ctx, q, note.Word, func(o *note.Order) (err error) {
		if o.Nodes, err = is.ledger.findAll(q.Nodes); err != nil {
			return err
		}
		pack, approved, err := is.ledger.packageOf(q.Version)
		if err == nil && !approved {
			err = errUnapproved
		}
		o.Package, o.Last = pack.ID(), is.env.self[:]
		return err
	})
}

// Stop cancels the rollout. A trial that has begun continues.
func (is *issuer) Stop(ctx context.Context, q wire.NodesCall) error {
	return is.issue(ctx, q, note.Word, func(*note.Order) error { return nil })
}
