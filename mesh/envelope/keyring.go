package envelope

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"outrider/mesh/envelope/prekey"
	"outrider/mesh/envelope/secret"
	"outrider/mesh/identity"
)

// Self is the device a keyring belongs to.
type Self struct {
	Network  identity.NetworkID
	TagKeys  [][32]byte // of the network's secrets, newest first; at least one
	User     identity.UserID
	Device   identity.DeviceID
	Key      identity.PrivateKey
	NotAfter time.Time     // end of the device certificate, and of the last-resort prekey
	MaxDelay time.Duration // the network's maximum delay D; 0 means DefaultMaxDelay
	// NoLastResort: the network has no long-lived prekeys.
	NoLastResort bool
	Padding      Padding
	Lookup       Lookup
	// Kinds are the kinds of content that this program understands. They are
	// published with each prekey.
	Kinds identity.Kinds
	// Node is the node that hosts the device, to be stated with each prekey; zero: none is stated.
	Node identity.NodeID
	// Elapsed is the time that the device has lived through: it goes on over
	// restarts, and no setting of a clock moves it. Secrets age by it.
	Elapsed func() time.Duration
	// Permit says whether an epoch that somebody else started may be used: its
	// roster against what the network's policy demands (compliance readers).
	// The error is OpenEpoch's, and nothing has changed then. It is called with
	// the keyring locked and must not call back. nil permits everything.
	Permit func(members []Member, sent uint64) error
	// Group judges epochs of groups; without it there are direct conversations only.
	Group GroupFunc
	// Border judges which networks are in an epoch; without it there is this one only.
	Border BorderFunc
	// ByRadio tells whether messages among some members may cross a packet radio: their epochs
	// are replaced less often. It must not call back or keep members; nil: never.
	ByRadio func(members []Member) bool
}

// A Device is what the network's certificates say of a device.
type Device struct {
	User identity.UserID
	Key  identity.PublicKey
}

// A Lookup finds devices by the certificates known so far. It is called with
// the keyring locked and must not call back.
type Lookup interface {
	// Device returns false for a device whose certificate is not known, or
	// not good for sending.
	Device(identity.DeviceID) (Device, bool)
}

// LookupFunc makes a function a Lookup.
type LookupFunc func(identity.DeviceID) (Device, bool)

// Device calls f.
func (f LookupFunc) Device(d identity.DeviceID) (Device, bool) { return f(d) }

// A Keyring holds one device's prekeys, epochs and chains. It is safe for
// concurrent use.
//
// What is opened is not used up until it is accepted: the caller makes an
// opened message durable, calls Accept, then Commit, and only then tells the
// agent that the bundle is consumed. A crash anywhere between opens the
// message again, and after Accept and Commit never.
//
// One lock is held over all parts: to open or start an epoch, to start over and
// to sweep change several of them, in an order that a crash may end anywhere.
type Keyring struct {
	mu sync.Mutex
	*base
	epochs  *epochTable // held here, with their chains
	gaps    *gapTable   // messages of theirs that are missing or not accepted
	prekeys *prekey.Own // with which others start epochs
	replies replyKeys   // that others gave this device

	expected map[identity.Tag]expected // by the tags of their openings

	described map[EpochID]*epoch // known without their secrets; see AddDescription
}

// base is what the parts of a keyring have in common: the device, where its
// secrets and records lie, and its age.
type base struct {
	box  strongbox
	rec  secret.Records
	self Self
	now  func() time.Time
	age  *secret.Age
}

// NewKeyring loads the keyring of a device, which may be empty. The clock is
// the node's hlc.
func NewKeyring(v secret.Vault, r secret.Records, self Self, clock func() time.Time) (*Keyring, error) {
	switch {
	case self.Key.IsZero() || self.Key.Public().DeviceID() != self.Device:
		return nil, errors.New("envelope: keyring: the device key is not that of the device")
	case len(self.TagKeys) == 0:
		return nil, errors.New("envelope: keyring: no tag key")
	case self.Lookup == nil || self.Elapsed == nil:
		return nil, errors.New("envelope: keyring: no lookup, or no time")
	case self.Kinds == identity.Kinds{}:
		return nil, errors.New("envelope: keyring: no kinds of content")
	}
	if self.MaxDelay <= 0 {
		self.MaxDelay = DefaultMaxDelay
	}
	age, err := secret.LoadAge(r, self.Elapsed(), self.MaxDelay)
	if err != nil {
		return nil, err
	}
	b := &base{box: strongbox{secret.NewBox(v, self.Key)}, rec: r, self: self, now: clock, age: age}
	gaps := &gapTable{base: b, stale: map[*chains]bool{}}
	k := &Keyring{
		base: b, gaps: gaps, replies: replyKeys{}, expected: map[identity.Tag]expected{},
		epochs: &epochTable{
			base: b, gaps: gaps, byID: map[EpochID]*epoch{}, later: map[EpochID]bool{}, tags: map[identity.Tag]*epoch{},
			conversations: map[ConversationID][]*epoch{}, once: map[EpochID]bool{},
		},
	}
	k.prekeys, err = prekey.Load(b.box.Box, r, age, prekey.Device{
		Network: self.Network, TagKeys: self.TagKeys, ID: self.Device, Key: self.Key, NotAfter: self.NotAfter, MaxDelay: self.MaxDelay,
		NoLastResort: self.NoLastResort, Kinds: self.Kinds, Node: self.Node,
	}, clock)
	if err = errors.Join(err, k.epochs.load()); err != nil {
		return nil, err
	}
	k.loadDescribed()
	if b.box.FellBack() {
		if err := k.epochs.recover(); err != nil {
			return nil, err
		}
	}
	return k, nil
}

// lock locks the keyring and lets it age.
func (k *Keyring) lock() {
	k.mu.Lock()
	k.age.Tick(k.self.Elapsed())
}

// SetTagKeys replaces the network's tag keys, newest first.
func (k *Keyring) SetTagKeys(keys [][32]byte) {
	k.lock()
	defer k.mu.Unlock()
	if len(keys) > 0 {
		k.self.TagKeys = slices.Clone(keys)
		k.prekeys.SetTagKeys(k.self.TagKeys)
	}
}

// SetKinds replaces Self.Kinds, and reports whether Publications has to tell a change.
func (k *Keyring) SetKinds(kinds identity.Kinds) (changed bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.prekeys.SetKinds(kinds)
}

// Tags returns all tags to watch for this device, in ascending order: inbox
// tags of the newest prekeys, the last resort and reply keys, for each tag
// key; those of all days of all epochs; and those of openings that are missing.
func (k *Keyring) Tags() []identity.Tag {
	k.lock()
	defer k.mu.Unlock()
	tags := slices.AppendSeq(slices.Collect(k.prekeys.Tags()), maps.Keys(k.expected))
	for t := range k.epochs.tags {
		tags = append(tags, t)
	}
	slices.SortFunc(tags, identity.Tag.Compare)
	return tags
}

// Commit makes what was opened as an epoch, accepted or swept durable. The
// vault may be committed by others at any time; that does no harm.
func (k *Keyring) Commit() error {
	k.lock()
	versions := k.gaps.versions()
	k.mu.Unlock()
	if err := k.box.Commit(); err != nil {
		return err
	}
	k.lock()
	defer k.mu.Unlock()
	return k.gaps.putRecords(versions)
}

// Prekeys returns the signed prekey bundles to publish (prekey.Own.Current). Call it
// at start and once an hour.
func (k *Keyring) Prekeys() ([][]byte, error) {
	k.lock()
	defer k.mu.Unlock()
	return k.prekeys.Current()
}

// Publications returns what Prekeys returns, with the kinds of content that this
// device understands. After a change of version there is a new prekey to tell them.
func (k *Keyring) Publications() ([]prekey.Publication, error) {
	k.lock()
	defer k.mu.Unlock()
	return k.prekeys.Publications()
}

// Publication adds the kinds of content to one of this device's prekey bundles.
func (k *Keyring) Publication(bundle []byte) (prekey.Publication, error) {
	k.lock()
	defer k.mu.Unlock()
	return k.prekeys.Publication(bundle)
}

// NextPrekey is the number that this device's next prekey gets.
func (k *Keyring) NextPrekey() uint32 {
	k.lock()
	defer k.mu.Unlock()
	return k.prekeys.Next()
}

// Known tells the keyring what others know of its device: the end of its
// certificate, and the last resort that they have, if any.
func (k *Keyring) Known(notAfter time.Time, last *identity.PrekeyBundle) {
	k.lock()
	defer k.mu.Unlock()
	k.prekeys.Known(notAfter, last)
}

// Farewell is what a device publishes when it finds that another one goes on for it
// (prekey.Own.Farewell).
func (k *Keyring) Farewell() ([]byte, error) {
	k.lock()
	defer k.mu.Unlock()
	return k.prekeys.Farewell()
}
