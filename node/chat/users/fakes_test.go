package users

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/prekey"
	"outrider/mesh/envelope/secret"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// The agent.
type agent struct{ n *node }

func (a agent) Submit(_ context.Context, b bundle.Bundle, _ []identity.NodeID) error {
	return a.n.locked(func() error {
		if a.n.full {
			return fmt.Errorf("test: %w", chat.ErrFull)
		}
		if a.n.accept(b, b.Hop.AgeDuration(), false) && a.n.submitted != nil {
			*a.n.submitted = append(*a.n.submitted, b)
		}
		return nil
	})
}

func (a agent) Purge(_ context.Context, r bundle.PurgeRecord) error {
	return a.n.locked(func() error {
		if !r.Valid() {
			return errors.New("test: purge key does not fit")
		}
		a.n.applyPurge(r)
		return nil
	})
}

// What is held under a new tag is delivered a moment later, as by the real one:
// what arrives meanwhile comes first.
func (a agent) Watch(add, remove []identity.Tag) {
	a.n.mu.Lock()
	defer a.n.mu.Unlock()
	var found []chat.Arrived
	for _, t := range remove {
		delete(a.n.watched, t)
	}
	for _, t := range add {
		a.n.watched[t] = true
	}
	for _, id := range bySeq(a.n.held) {
		h := a.n.held[id]
		if !h.consumed && slices.Contains(add, h.b.Header.Tag) {
			found = append(found, chat.Arrived{ID: id, Tag: h.b.Header.Tag, Kind: h.b.Header.Kind, Precedence: h.b.Header.Precedence})
		}
	}
	if len(found) == 0 {
		return
	}
	svc := a.n.svc
	time.AfterFunc(time.Millisecond, func() { // a sleeping goroutine would fail a test that ends meanwhile
		a.n.mu.Lock()
		defer a.n.mu.Unlock()
		for _, ev := range found {
			if a.n.svc == svc {
				a.n.tell(ev)
			}
		}
	})
}

// WatchArchive is what the agent does for a compliance reader.
func (a agent) WatchArchive(tags []identity.Tag) {
	a.n.mu.Lock()
	defer a.n.mu.Unlock()
	for _, t := range tags {
		a.n.keepers[t] = true
	}
}

func (a agent) Consumed(_ context.Context, ids []bundle.ID) error {
	return a.n.locked(func() error {
		for _, id := range ids {
			if h := a.n.held[id]; h != nil {
				h.consumed = true
			}
		}
		return nil
	})
}

func (a agent) Load(_ context.Context, id bundle.ID) (bundle.Bundle, error) {
	a.n.mu.Lock()
	defer a.n.mu.Unlock()
	if a.n.crashed {
		return bundle.Bundle{}, errCrash
	}
	h := a.n.held[id]
	if h == nil {
		return bundle.Bundle{}, fmt.Errorf("test: %w", chat.ErrNotFound)
	}
	b := h.b
	b.Hop = b.Hop.Older(h.age + time.Since(h.at) - h.lacks - b.Hop.AgeDuration())
	return b, nil
}

func (a agent) Unaged(id bundle.ID) bool {
	a.n.mu.Lock()
	defer a.n.mu.Unlock()
	h := a.n.held[id]
	return h != nil && h.lacks > 0
}

func (a agent) Explain(_ context.Context, id bundle.ID) chat.Explanation {
	if hook := a.n.onExplain.Load(); hook != nil {
		(*hook)()
	}
	a.n.mu.Lock()
	defer a.n.mu.Unlock()
	_, purged := a.n.purges[id]
	ex := a.n.waits
	ex.Purged = purged
	if h := a.n.held[id]; h != nil {
		ex.Held, ex.AtReader, ex.Age = true, h.atReader, h.age+time.Since(h.at)
		for _, c := range h.carriers {
			ex.Carriers = append(ex.Carriers, c.id)
		}
	}
	return ex
}

func (a agent) Arrival(id bundle.ID) uint64 {
	a.n.mu.Lock()
	defer a.n.mu.Unlock()
	if h := a.n.held[id]; h != nil {
		return uint64(h.seq)
	}
	return 0
}

func (a agent) Arrivals() (atStart, now uint64, ok bool) {
	a.n.mu.Lock()
	defer a.n.mu.Unlock()
	return uint64(a.n.seqAtStart), uint64(a.n.seq), true
}

func (a agent) Stored() <-chan struct{} { return a.n.stored }

func (a agent) Contacts() chat.Contacts {
	a.n.upkeeps.Add(1)
	a.n.mu.Lock()
	defer a.n.mu.Unlock()
	return chat.Contacts{Neighbours: a.n.neighbours}
}

// The store.
type fakeStore struct {
	// shelves has kv once more by shelfOf, if a test sets it that changes kv only by commits.
	shelves map[string]map[string][]byte

	reads   int  // rows and values that were read
	damages byte // how often it was damaged
	rows    map[string]chat.Row
	kv      map[string][]byte // bucket \x00 key

	groups       []chat.SecurityGroup
	adminRevoked bool
}

// shelfOf is the bucket of a key, its user and, in the bucket of chat, its kind.
func shelfOf(bucket, key string) string {
	return bucket + "\x00" + key[:min(len(key), shelfKey(bucket))]
}

func shelfKey(bucket string) int {
	if bucket == history.BucketChat {
		return 17
	}
	return 16
}

func newFakeStore() *fakeStore {
	return &fakeStore{rows: make(map[string]chat.Row), kv: make(map[string][]byte)}
}

type storeOf struct{ n *node }

func rowKeyOf(u identity.UserID, m chat.MessageID) string { return string(u[:]) + string(m[:]) }

// indexBytes is what the real store would count.
func indexBytes(ops []chat.Op) (size int) {
	for _, op := range ops {
		size += 64
		switch op := op.(type) {
		case chat.PutRow:
			size += len(op.Row.Data)
		case chat.PutKV:
			size += len(op.Bucket) + len(op.Key) + len(op.Value)
		}
	}
	return size
}

func (s storeOf) Epoch() [8]byte { return [8]byte{1, s.n.store.damages} }

func (s storeOf) Commit(_ context.Context, ops ...chat.Op) error {
	return s.n.locked(func() error {
		if s.n.failing != nil {
			return s.n.failing
		}
		if len(ops) > 1024 {
			return fmt.Errorf("test: %d ops in one commit", len(ops))
		}
		if size := indexBytes(ops); size > 256<<10 {
			return fmt.Errorf("test: commit of %d bytes of index", size)
		}
		st := s.n.store
		for _, op := range ops {
			switch op := op.(type) {
			case chat.PutRow:
				op.Row.Data = bytes.Clone(op.Row.Data)
				st.rows[rowKeyOf(op.Row.User, op.Row.Msg)] = op.Row
			case chat.DeleteRow:
				delete(st.rows, rowKeyOf(op.User, op.Msg))
			case chat.PutKV:
				if len(op.Value) > 64<<10 {
					return errors.New("test: value is too large")
				}
				st.kv[op.Bucket+"\x00"+op.Key] = bytes.Clone(op.Value)
				if shelf := shelfOf(op.Bucket, op.Key); st.shelves != nil {
					if st.shelves[shelf] == nil {
						st.shelves[shelf] = map[string][]byte{}
					}
					st.shelves[shelf][op.Bucket+"\x00"+op.Key] = st.kv[op.Bucket+"\x00"+op.Key]
				}
			case chat.DeleteKV:
				delete(st.shelves[shelfOf(op.Bucket, op.Key)], op.Bucket+"\x00"+op.Key)
				delete(st.kv, op.Bucket+"\x00"+op.Key)
			}
		}
		return nil
	})
}

func (s storeOf) Row(u identity.UserID, m chat.MessageID) (chat.Row, error) {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	s.n.store.reads++
	r, ok := s.n.store.rows[rowKeyOf(u, m)]
	if !ok {
		return chat.Row{}, fmt.Errorf("test: %w", chat.ErrNotFound)
	}
	return r, nil
}

func (s storeOf) Rows(u identity.UserID, c chat.ConversationID, before uint64, n int) (out []chat.Row, err error) {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	for _, r := range s.n.store.rows {
		if r.User == u && r.Conv == c && r.Order < before {
			out = append(out, r)
		}
	}
	slices.SortFunc(out, func(a, b chat.Row) int { return cmp.Compare(b.Order, a.Order) })
	s.n.store.reads += min(n, len(out))
	return out[:min(n, len(out))], nil
}

func (s storeOf) Get(bucket, key string) ([]byte, error) {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	s.n.store.reads++
	v, ok := s.n.store.kv[bucket+"\x00"+key]
	if !ok {
		return nil, fmt.Errorf("test: %w", chat.ErrNotFound)
	}
	return bytes.Clone(v), nil
}

func (s storeOf) List(bucket, prefix string) iter.Seq2[chat.Pair, error] {
	return func(yield func(chat.Pair, error) bool) {
		s.n.mu.Lock()
		var found []chat.Pair
		begin := bucket + "\x00" + prefix
		kv := s.n.store.kv
		if s.n.store.shelves != nil && len(prefix) >= shelfKey(bucket) {
			kv = s.n.store.shelves[shelfOf(bucket, prefix)]
		}
		for k, v := range kv {
			if strings.HasPrefix(k, begin) {
				found = append(found, chat.Pair{Key: k[len(bucket)+1:], Value: v})
			}
		}
		s.n.store.reads += len(found)
		s.n.mu.Unlock()
		slices.SortFunc(found, func(a, b chat.Pair) int { return strings.Compare(a.Key, b.Key) })
		for _, p := range found {
			if !yield(p, nil) {
				return
			}
		}
	}
}

// The vault: what was committed survives a crash.
type vaultDisk struct {
	mu     sync.Mutex
	disk   map[[16]byte][]byte
	staged map[[16]byte][]byte
	broken error
	good   int // commits before it is broken
}

func (v *vaultDisk) drop() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.staged = make(map[[16]byte][]byte)
}

type vaultOf struct {
	n *node
	v *vaultDisk
}

func (v vaultOf) Put(id [16]byte, value []byte) error {
	if len(value) > 96 {
		return errors.New("test: secret is too large")
	}
	v.v.mu.Lock()
	defer v.v.mu.Unlock()
	v.v.staged[id] = bytes.Clone(value)
	return nil
}

func (v vaultOf) Get(id [16]byte) ([]byte, error) {
	v.v.mu.Lock()
	defer v.v.mu.Unlock()
	b, ok := v.v.staged[id]
	if !ok {
		b = v.v.disk[id]
	}
	if b == nil {
		return nil, fmt.Errorf("test: %w", secret.ErrNone)
	}
	return bytes.Clone(b), nil
}

func (v vaultOf) Shred(id [16]byte) error {
	v.v.mu.Lock()
	defer v.v.mu.Unlock()
	v.v.staged[id] = nil
	return nil
}

func (v vaultOf) Commit() error {
	return v.n.locked(func() error {
		v.v.mu.Lock()
		defer v.v.mu.Unlock()
		if v.v.good--; v.v.broken != nil && v.v.good < 0 {
			return v.v.broken
		}
		for id, b := range v.v.staged {
			if b == nil {
				delete(v.v.disk, id)
			} else {
				v.v.disk[id] = b
			}
		}
		clear(v.v.staged)
		return nil
	})
}

func (v vaultOf) Close() error { return nil }

type accounts struct{ n *node }

func (a accounts) Users() (out []identity.UserID, err error) {
	a.n.w.mu.Lock()
	defer a.n.w.mu.Unlock()
	for _, d := range a.n.hosted {
		out = append(out, d.user.id)
	}
	return out, nil
}

func (a accounts) Keystore(u identity.UserID) ([]byte, error) {
	a.n.mu.Lock()
	defer a.n.mu.Unlock()
	if b := a.n.store.kv["keystore\x00"+string(u[:])]; b != nil {
		return b, nil
	}
	return nil, chat.ErrNotFound
}

func (a accounts) SaveKeystore(u identity.UserID, b []byte) error {
	return a.n.locked(func() error {
		a.n.store.kv["keystore\x00"+string(u[:])] = b
		return nil
	})
}

func (a accounts) OpenVault(u identity.UserID, kek [32]byte) (chat.Vault, error) {
	a.n.mu.Lock()
	defer a.n.mu.Unlock()
	v := a.n.vaults[u]
	if v == nil {
		v = &vaultDisk{disk: make(map[[16]byte][]byte), staged: make(map[[16]byte][]byte)}
		a.n.vaults[u] = v
	}
	v.drop()
	return vaultOf{a.n, v}, nil
}

// Blobs.
type fakeBlob struct {
	total  int
	leaves map[int][]byte
	limit  int  // how many leaves are given away, 0 = all
	proven bool // the store vouches for them
	reads  int
}

type blobsOf struct{ n *node }

type blobWriter struct {
	n       *node
	builder blob.Builder
	leaves  map[int][]byte
}

func (b blobsOf) NewWriter(context.Context) (chat.BlobWriter, error) {
	b.n.mu.Lock()
	defer b.n.mu.Unlock()
	if b.n.full {
		return nil, fmt.Errorf("test: %w", chat.ErrFull)
	}
	return &blobWriter{n: b.n, leaves: make(map[int][]byte)}, nil
}

func (w *blobWriter) WriteLeaf(l []byte) error {
	w.leaves[len(w.leaves)] = bytes.Clone(l)
	return w.builder.AddLeaf(l)
}

func (w *blobWriter) Finish(context.Context) (d blob.Descriptor, err error) {
	return d, w.n.locked(func() error {
		root, _ := w.builder.Finish()
		d = blob.Descriptor{Root: root, Length: w.builder.Length()}
		w.n.blobs[root] = &fakeBlob{total: len(w.leaves), leaves: w.leaves}
		return nil
	})
}

func (w *blobWriter) Abort() error { return nil }

func (b blobsOf) ReadLeaf(_ context.Context, root blob.Root, i int) ([]byte, error) {
	b.n.mu.Lock()
	defer b.n.mu.Unlock()
	if f := b.n.blobs[root]; f != nil && f.leaves[i] != nil {
		f.reads++
		return f.leaves[i], nil
	}
	return nil, fmt.Errorf("test: leaf %d: %w", i, chat.ErrNotFound)
}

func (b blobsOf) AppendLeaf(ctx context.Context, dst []byte, root blob.Root, i int) ([]byte, error) {
	leaf, err := b.ReadLeaf(ctx, root, i)
	return append(dst, leaf...), err
}

func (b blobsOf) Holds(d blob.Descriptor) bool {
	b.n.mu.Lock()
	defer b.n.mu.Unlock()
	return b.n.blobs[d.Root] != nil && b.n.blobs[d.Root].proven
}

func (b blobsOf) Progress(root blob.Root) (have, total int, err error) {
	b.n.mu.Lock()
	defer b.n.mu.Unlock()
	f := b.n.blobs[root]
	if f == nil {
		return 0, 0, chat.ErrNotFound
	}
	return len(f.leaves), f.total, nil
}

func (b blobsOf) Drop(_ context.Context, root blob.Root) error {
	return b.n.locked(func() error {
		delete(b.n.blobs, root)
		return nil
	})
}

func (r rulesOf) Groups() []chat.SecurityGroup {
	r.n.mu.Lock()
	defer r.n.mu.Unlock()
	return slices.Clone(r.n.store.groups)
}

// The roster: everybody, but for those whose certificates this node lacks.
type roster struct{ n *node }

func (n *node) hide(u *user) { n.w.change(func() { n.hidden[u.id] = true }) }

func (n *node) show(u *user) {
	n.w.change(func() { delete(n.hidden, u.id) })
	n.rosterChanged()
}

func (n *node) rosterChanged() {
	n.mu.Lock()
	defer n.mu.Unlock()
	close(n.changed)
	n.changed = make(chan struct{})
}

func (r roster) see(u *user) bool { return u != nil && !r.n.hidden[u.id] && !u.revoked }

func (r roster) Users() (out []chat.User) {
	r.n.looked.Add(1)
	time.Sleep(time.Duration(r.n.lookTakes.Load()))
	r.n.w.mu.Lock()
	defer r.n.w.mu.Unlock()
	for _, u := range r.n.w.users {
		if r.see(u) {
			out = append(out, chat.User{ID: u.id, Name: u.name, Key: u.key.Public(), Frozen: u.frozen})
		}
	}
	return out
}

func (r roster) User(id identity.UserID) (chat.User, bool) {
	r.n.w.mu.Lock()
	defer r.n.w.mu.Unlock()
	u := r.n.w.users[id]
	if !r.see(u) {
		return chat.User{}, false
	}
	return chat.User{ID: u.id, Name: u.name, Key: u.key.Public(), Frozen: u.frozen, Ended: u.ended, Guest: u.guest}, true
}

func (r roster) Invited() (out []chat.User) {
	r.n.w.mu.Lock()
	defer r.n.w.mu.Unlock()
	for id, name := range r.n.w.invited {
		out = append(out, chat.User{ID: id, Name: name})
	}
	return out
}

// Heard: everybody's profile is everywhere, before their certificate.
func (r roster) Heard(id identity.UserID) (name string, known bool) {
	r.n.w.mu.Lock()
	defer r.n.w.mu.Unlock()
	if u := r.n.w.users[id]; u != nil {
		return u.name, true
	}
	name, known = r.n.w.invited[id]
	return name, known
}

func (r roster) Revoked(id identity.UserID) bool {
	r.n.w.mu.Lock()
	defer r.n.w.mu.Unlock()
	u := r.n.w.users[id]
	return u != nil && u.revoked
}

func (r roster) KeyRevoked(key identity.PublicKey) bool {
	r.n.w.mu.Lock()
	defer r.n.w.mu.Unlock()
	for _, u := range r.n.w.users {
		if u.revoked && u.key.Public() == key {
			return true
		}
	}
	return false
}

func (r roster) RevokedAt(id identity.UserID) time.Time {
	r.n.w.mu.Lock()
	defer r.n.w.mu.Unlock()
	return r.n.w.users[id].revokedAt
}

func (r roster) Devices(id identity.UserID) (out []chat.Device) {
	r.n.w.mu.Lock()
	defer r.n.w.mu.Unlock()
	u := r.n.w.users[id]
	if !r.see(u) || u.ended || u.frozen {
		return nil
	}
	for _, d := range u.devices {
		if !d.dead {
			out = append(out, r.view(d))
		}
	}
	return out
}

func (r roster) view(d *device) chat.Device {
	if d.user == r.n.keyless {
		return chat.Device{ID: d.id, User: d.user.id, Key: d.keys.Device.Public(), Chain: d.keys.Chain}
	}
	return chat.Device{
		ID: d.id, User: d.user.id, Key: d.keys.Device.Public(), Prekeys: slices.Clone(r.n.w.prekeys[d.id]), Chain: d.keys.Chain, Node: d.stated,
		PacketRadio: d.kinds.Has(uint64(content.KindPacketRadio)), Kinds: r.kindsOf(d),
	}
}

// deviceKinds are the kinds of content that are judged for each device.
var deviceKinds = []uint64{uint64(content.KindFetched), uint64(content.KindReports), uint64(content.TypeMark)}

// kindsOf returns those of release 1 until the device's prekeys are there, and then the deviceKinds.
func (r roster) kindsOf(d *device) (kinds identity.Kinds) {
	if d.user.old || len(r.n.w.prekeys[d.id]) == 0 {
		return identity.FirstKinds
	}
	for _, kind := range deviceKinds {
		if !d.user.lacks.Has(kind) && (!d.user.noFetched || kind != uint64(content.KindFetched)) {
			kinds = kinds.With(kind)
		}
	}
	return kinds
}

func (r roster) Authentic(c identity.Chain) bool { return c.Authenticate(r.n.w.root) == nil }

func (r roster) AdminChain(identity.KeyID) (identity.Chain, bool) {
	r.n.mu.Lock()
	defer r.n.mu.Unlock()
	return nil, r.n.store.adminRevoked
}

func (r roster) Understands(id identity.UserID, kind uint64) bool {
	known := len(r.Devices(id)) > 0
	r.n.w.mu.Lock()
	defer r.n.w.mu.Unlock()
	if known && slices.Contains(deviceKinds, kind) {
		return !slices.ContainsFunc(r.n.w.users[id].devices, func(d *device) bool { return !d.dead && !r.kindsOf(d).Has(kind) })
	}
	return known && !r.n.w.users[id].lacks.Has(kind) && (!r.n.w.users[id].old || identity.FirstKinds.Has(kind))
}

func (r roster) Device(id identity.DeviceID) (chat.Device, bool) {
	r.n.w.mu.Lock()
	defer r.n.w.mu.Unlock()
	if d := r.n.w.devices[id]; d != nil && !d.dead && r.see(d.user) && slices.Contains(d.user.devices, d) {
		return r.view(d), true
	}
	return chat.Device{}, false
}

func (r roster) NodesOf(u identity.UserID) []identity.NodeID {
	if id, known := r.n.homes.Load(u); known {
		return []identity.NodeID{id.(identity.NodeID)}
	}
	return nil
}

func (r roster) NodeName(id identity.NodeID) string {
	for _, n := range r.n.w.nodes {
		if n.id == id {
			return n.name
		}
	}
	return "a node"
}

func (r roster) Changed() <-chan struct{} {
	r.n.mu.Lock()
	defer r.n.mu.Unlock()
	return r.n.changed
}

func (r roster) PublishPrekeys(_ context.Context, d identity.DeviceID, published []prekey.Publication) error {
	return r.n.locked(func() error {
		if r.n.uncertified {
			return errors.New("test: the device's certificate is not here yet")
		}
		r.n.w.mu.Lock()
		defer r.n.w.mu.Unlock()
		// As the network does, it keeps the newest two and the newest last resort.
		var ps []identity.PrekeyBundle
		last := identity.PrekeyBundle{}
		all := slices.Clone(r.n.w.prekeys[d])
		for _, p := range published {
			all = append(all, p.Prekey)
			if of := r.n.w.devices[d]; of != nil {
				of.kinds = identity.Kinds(p.Kinds.Subject)
				of.stated = identity.NodeID{}
				if p.Node != nil {
					of.stated = r.n.id
				}
			}
		}
		for _, p := range all {
			switch {
			case p.Number > 0:
				ps = append(ps, p)
			case last.Raw() == nil || p.NotBefore.After(last.NotBefore):
				last = p
			}
		}
		slices.SortFunc(ps, func(a, b identity.PrekeyBundle) int { return cmp.Compare(b.Number, a.Number) })
		ps = slices.CompactFunc(ps, func(a, b identity.PrekeyBundle) bool { return a.Number == b.Number })
		r.n.w.prekeys[d] = append(ps[:min(2, len(ps))], last)
		return nil
	})
}
