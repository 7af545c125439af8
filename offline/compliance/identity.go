package compliance

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"

	"outrider/mesh/identity"
)

// MessageID returns the message_id of a message. It is derived from values that all recipients
// know, so every archive computes the same id: the epoch (the period of one conversation key),
// the sending device, and the message's index.
func MessageID(network identity.NetworkID, epoch [8]byte, device identity.DeviceID, index uint32) string {
	h := identity.Hash(identity.LabelArchiveMessage, network[:], epoch[:], device[:], binary.BigEndian.AppendUint32(nil, index))
	return hex.EncodeToString(h[:16])
}

// DirectGroup returns the vgroupid (conversation id) of a direct conversation.
func DirectGroup(network identity.NetworkID, conversation [16]byte) string {
	h := identity.Hash(identity.LabelArchiveGroup, network[:], conversation[:])
	return hex.EncodeToString(h[:])
}

// RoomGroup returns the vgroupid of a secure room (letter 'S') or a group ('G'). The letter
// replaces the first hex digit.
func RoomGroup(letter byte, network identity.NetworkID, conversation [16]byte) string {
	return string(letter) + DirectGroup(network, conversation)[1:]
}

// GUID returns the id of a file transfer, a UUID derived from the message's id.
func GUID(messageID string) string {
	h := sha256.Sum256([]byte("file " + messageID))
	h[6], h[8] = h[6]&0x0f|0x80, h[8]&0x3f|0x80 // version 8, variant of RFC 9562
	s := hex.EncodeToString(h[:16])
	return s[:8] + "-" + s[8:12] + "-" + s[12:16] + "-" + s[16:20] + "-" + s[20:]
}

// StartID derives the message_id of a call's start record from that of its end record. Both
// records come from a single message.
func StartID(endID string) string {
	h := sha256.Sum256([]byte("call start " + endID))
	return hex.EncodeToString(h[:16])
}

// ParticipantHash returns the hash that identifies a user in a call's start record.
func ParticipantHash(network identity.NetworkID, name string) string {
	h := sha256.New()
	h.Write(network[:])
	h.Write([]byte{0})
	h.Write([]byte(name))
	return hex.EncodeToString(h.Sum(nil))
}

// Participants maps the participant hashes of a call's start record to user names. It returns
// nil for other records.
func (r *Record) Participants() map[string]string {
	if c := r.Call; c != nil && c.Status == CallStarting && len(c.Participants) == 2 && r.Sender != "" && r.Receiver != "" {
		return map[string]string{c.Participants[0]: r.Sender, c.Participants[1]: r.Receiver}
	}
	return nil
}
