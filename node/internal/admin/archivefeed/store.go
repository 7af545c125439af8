package archivefeed

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/compliance"
)

// The bucket has these records as CBOR. Times are those of Agent.Elapsed unless they are dates.
const (
	bucket = "archive-feed"

	prefixStream      = "s" // + archive's device: streamRecord
	prefixEntry       = "e" // + archive's device, number (4 B): entryRecord
	prefixPage        = "p" // + archive's device, id of the list: pageRecord
	prefixPeer        = "n" // + archive user, node: peerRecord
	prefixDescription = "d" // + ID of the key that opens it, epoch: descriptionRecord
)

// A streamRecord numbers the messages of this node for one device of an archive user.
type streamRecord struct {
	User    identity.UserID    `cbor:"1,keyasint"`
	Key     identity.PublicKey `cbor:"2,keyasint"`
	Series  uint32             `cbor:"3,keyasint"`
	History uint64             `cbor:"4,keyasint"`           // see ledger.history
	From    time.Duration      `cbor:"5,keyasint"`           // when the period of the next list began
	Listed  uint32             `cbor:"6,keyasint,omitempty"` // first number that is on no list
	Next    uint32             `cbor:"7,keyasint,omitempty"` // of the next message
	Stopped bool               `cbor:"8,keyasint,omitempty"` // the device does not archive now, so messages are not numbered

	// UserKey has certified the device. It equals Key in a stream to the user's key, which runs
	// until a device of an absent archive user is known.
	UserKey identity.PublicKey `cbor:"9,keyasint,omitzero"`
	Expired []compliance.Run   `cbor:"10,keyasint,omitempty"` // given up, and the archive has not confirmed that it knows

	Heirs []identity.DeviceID `cbor:"11,keyasint,omitempty"` // the user's later streams that still lack this one's messages
}

func (r streamRecord) toUserKey() bool { return r.Key == r.UserKey }

// An entryRecord is a message that the archive has not confirmed.
type entryRecord struct {
	Bundle     []byte        `cbor:"1,keyasint"`
	At         time.Duration `cbor:"2,keyasint"`
	File       []byte        `cbor:"3,keyasint,omitempty"` // the payload of its blob bundle
	FileBundle bundle.ID     `cbor:"4,keyasint,omitzero"`

	Key         []byte `cbor:"5,keyasint,omitempty"` // its spare key, encrypted to the archive
	Description []byte `cbor:"6,keyasint,omitempty"` // names its descriptionRecord
	Absent      bool   `cbor:"7,keyasint,omitempty"` // the archive was absent, so it may lack the epoch's secret
	AnyDevice   bool   `cbor:"8,keyasint,omitempty"` // Key is encrypted to the user's key, not the device's

	// Unless AnyDevice is set, these are Key and Description for the user's key, in case the device is lost.
	UserSpare       []byte `cbor:"9,keyasint,omitempty"`
	UserDescription []byte `cbor:"10,keyasint,omitempty"`
}

// size is what the entry adds to pageRecord.Bytes.
func (r entryRecord) size() int { return len(r.Bundle) + len(r.Key) + len(r.UserSpare) }

// forAnotherDevice returns the entry for a device that is not in its epoch, or false if that could not open it.
func (r entryRecord) forAnotherDevice() (entryRecord, bool) {
	if !r.AnyDevice {
		r.Key, r.Description = r.UserSpare, r.UserDescription
		r.UserSpare, r.UserDescription = nil, nil
	}
	r.Absent, r.AnyDevice = true, true
	return r, r.Key != nil
}

// A descriptionRecord is the description of an epoch, encrypted to the archive.
type descriptionRecord struct {
	Sealed []byte        `cbor:"1,keyasint"`
	At     time.Duration `cbor:"2,keyasint"` // within a day of the epoch's last message
}

// A pageRecord is a list that the archive has not confirmed, and what was sent for it.
type pageRecord struct {
	List  []byte        `cbor:"1,keyasint"` // its bundle
	At    time.Duration `cbor:"2,keyasint"`
	First uint32        `cbor:"3,keyasint"`
	Count int           `cbor:"4,keyasint"`
	Bytes int           `cbor:"5,keyasint"` // of its entries
	// Carriers has, for each message, the last note with its copy; zero for none.
	Carriers []bundle.ID `cbor:"6,keyasint,omitempty"`
	// Files has, by the index of the message, the last blob bundle that announced its file to the archive.
	Files    map[int]fileCopy `cbor:"7,keyasint,omitempty"`
	Answered bool             `cbor:"8,keyasint,omitempty"` // the archive has requested copies
	// KeyCarriers is Carriers for the copies with spare keys.
	KeyCarriers []bundle.ID `cbor:"9,keyasint,omitempty"`
}

// A fileCopy is a blob bundle for the archive, with what it takes to purge it.
type fileCopy struct {
	_   struct{} `cbor:",toarray"`
	ID  bundle.ID
	Key [len(bundle.PurgeKey{})]byte
}

// A peerRecord is what an archive user's device has proven of one node.
type peerRecord struct {
	Tag  identity.Tag     `cbor:"1,keyasint"` // watched also while the user is locked
	Runs []compliance.Run `cbor:"2,keyasint,omitempty"`
	Gone time.Duration    `cbor:"3,keyasint,omitempty"` // since when the node sends no lists, for want of a certificate or a policy

	Expired []compliance.Run `cbor:"4,keyasint,omitempty"` // messages whose copies the node has given up
	UserTag identity.Tag     `cbor:"5,keyasint,omitzero"`  // Tag of the node's stream to the user's key
}

// tags returns the tags that are known.
func (r peerRecord) tags() []identity.Tag {
	return slices.DeleteFunc([]identity.Tag{r.Tag, r.UserTag}, func(t identity.Tag) bool { return t == identity.Tag{} })
}

func streamKey(d identity.DeviceID) string { return prefixStream + string(d[:]) }

func entryKey(d identity.DeviceID, number uint32) string {
	return prefixEntry + string(binary.BigEndian.AppendUint32(d[:], number))
}

// pinKey names the pin that keeps an entry's file after a recall. It is empty if there is no file.
func (r entryRecord) pinKey(d identity.DeviceID, number uint32) string {
	file, err := blob.ParseDescriptor(r.File)
	if err != nil {
		return ""
	}
	return string(file.Root[:]) + entryKey(d, number)
}

func pageKey(d identity.DeviceID, list bundle.ID) string {
	return prefixPage + string(d[:]) + string(list[:])
}

func peerKey(u identity.UserID, node identity.NodeID) string {
	return prefixPeer + string(u[:]) + string(node[:])
}

// put encodes a record. The records have no field that can fail to encode.
func put(key string, record any) chat.Op {
	value, _ := identity.Marshal(record)
	return chat.PutKV{Bucket: bucket, Key: key, Value: value}
}

func del(key string) chat.Op { return chat.DeleteKV{Bucket: bucket, Key: key} }

// commitAll writes more ops than one commit takes, in order.
func commitAll(ctx context.Context, s chat.Store, ops []chat.Op) error {
	const perCommit = 512
	for part := range slices.Chunk(ops, perCommit) {
		if err := s.Commit(ctx, part...); err != nil {
			return err
		}
	}
	return nil
}

// each reads the records with a prefix, and passes the rest of each key. It skips those that do not decode.
func each[R any](s chat.Store, prefix string, do func(rest []byte, r R)) error {
	for p, err := range s.List(bucket, prefix) {
		if err != nil {
			return fmt.Errorf("archivefeed: read records: %w", err)
		}
		var r R
		if identity.UnmarshalOpen(p.Value, &r) == nil {
			do([]byte(p.Key[len(prefix):]), r)
		}
	}
	return nil
}

// hasRecords reports whether something is left from a time when an archive user was named.
func hasRecords(s chat.Store) bool {
	for _, prefix := range []string{prefixStream, prefixPeer, prefixDescription} {
		for range s.List(bucket, prefix) {
			return true
		}
	}
	return false
}
