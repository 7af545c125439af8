package envelope_test

import (
	"bytes"
	"fmt"
	"iter"
	"maps"
	"strings"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/prekey"
	"outrider/mesh/envelope/secret"
	"outrider/mesh/identity"
)

// Alice encrypts a text for Bob, who is offline. She needs only his published prekey.
func Example() {
	devices := directory{}
	alice, _ := devices.enrol(identity.UserID{1})
	bob, bobPublic := devices.enrol(identity.UserID{2})

	// An epoch's secret travels in one wrap for each recipient device.
	epoch, wraps, err := alice.StartEpoch([]envelope.Recipient{bobPublic}, envelope.EpochOptions{
		Header: func(tag identity.Tag, purge envelope.PurgeKey) ([]byte, error) {
			return bundleHeader(bundle.KindEpoch, tag, purge)
		},
	})
	panicOn(err)

	// The encryption also authenticates the bundle's header.
	draft, err := alice.Draft(epoch)
	panicOn(err)
	header, err := bundleHeader(bundle.KindMessage, draft.Tag(), draft.PurgeKey())
	panicOn(err)
	body, err := content.Text{Text: "bridge is open"}.Encode()
	panicOn(err)
	payload, err := draft.Seal(header, envelope.Inner{Type: content.TypeText, Sent: uint64(time.Now().UnixMilli()), Body: body})
	panicOn(err)

	// Later, both bundles reach Bob.
	_, err = bob.OpenEpoch(wraps[0].Tag, wraps[0].Header, wraps[0].Payload)
	panicOn(err)
	panicOn(bob.Commit())
	message, err := bob.Open(draft.Tag(), header, payload)
	panicOn(err)
	text, err := content.ParseText(message.Inner.Body)
	panicOn(err)
	fmt.Println(text.Text)

	// Accept uses up the message key. Call it once the message is stored.
	panicOn(bob.Accept(message))
	_, err = bob.Open(draft.Tag(), header, payload)
	fmt.Println("replay rejected:", err != nil)
	// Output:
	// bridge is open
	// replay rejected: true
}

func bundleHeader(kind bundle.Kind, tag identity.Tag, purge envelope.PurgeKey) ([]byte, error) {
	h, err := bundle.Header{
		Version: 1, Kind: kind, Tag: tag, Lifetime: time.Hour, Commitment: bundle.PurgeKey(purge).Commit(tag),
	}.Encode()
	return h.Raw(), err
}

// directory stands in for the verified certificates of offline/roster.
type directory map[identity.DeviceID]envelope.Device

func (d directory) Device(id identity.DeviceID) (envelope.Device, bool) {
	device, ok := d[id]
	return device, ok
}

// enrol creates a device, and returns its keyring and what it publishes.
func (d directory) enrol(user identity.UserID) (*envelope.Keyring, envelope.Recipient) {
	key, err := identity.NewPrivateKey()
	panicOn(err)
	id, started := key.Public().DeviceID(), time.Now()
	d[id] = envelope.Device{User: user, Key: key.Public()}

	keyring, err := envelope.NewKeyring(memoryVault{}, memoryRecords{}, envelope.Self{
		Network: identity.NetworkID{1}, TagKeys: [][32]byte{{1}},
		User: user, Device: id, Key: key, NotAfter: started.AddDate(0, 0, 90),
		Lookup: d, Kinds: identity.FirstKinds,
		Elapsed: func() time.Duration { return time.Since(started) },
	}, time.Now)
	panicOn(err)

	published, err := keyring.Prekeys()
	panicOn(err)
	prekeys := make([]identity.PrekeyBundle, len(published))
	for i, raw := range published {
		prekeys[i], err = identity.ParsePrekey(raw)
		panicOn(err)
	}
	best := prekey.Choose(prekeys, time.Now(), envelope.DefaultMaxDelay, true)
	return keyring, envelope.Recipient{User: user, Device: id, DeviceKey: key.Public(), Prekey: best}
}

// memoryVault and memoryRecords stand in for store/vault and store. Real ones must be durable.
type (
	memoryVault   map[[16]byte][]byte
	memoryRecords map[string][]byte
)

func (v memoryVault) Put(id [16]byte, value []byte) error { v[id] = bytes.Clone(value); return nil }
func (v memoryVault) Shred(id [16]byte) error             { delete(v, id); return nil }
func (v memoryVault) Commit() error                       { return nil }

func (v memoryVault) Get(id [16]byte) ([]byte, error) {
	if v[id] == nil {
		return nil, secret.ErrNone
	}
	return bytes.Clone(v[id]), nil
}

func (r memoryRecords) PutRecord(key string, value []byte) error {
	r[key] = bytes.Clone(value)
	return nil
}

func (r memoryRecords) Records(prefix string) iter.Seq2[string, []byte] {
	found := maps.Clone(r)
	maps.DeleteFunc(found, func(key string, value []byte) bool { return value == nil || !strings.HasPrefix(key, prefix) })
	return maps.All(found)
}

func panicOn(err error) {
	if err != nil {
		panic(err)
	}
}
