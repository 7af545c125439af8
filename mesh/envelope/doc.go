// Package envelope implements end-to-end encryption. It guarantees that only the devices
// in an epoch's roster can read a message, that every message is authenticated as coming
// from the device it names, and that a message key is erased after use.
//
// An epoch is a secret shared by a set of devices. It is delivered to each of
// them in a wrap (HPKE, hybrid KEM) that hides everything, sender and roster
// included, from the nodes that carry it:
//
//	wrap     KEM ciphertext (1,120 B) || nonce (12) || AES-256-GCM( frame ) || tag (16)
//	frame    operation, roster, wrapped secret, path to the signed root of all wraps, signature; padded
//
// From the secret every device of the roster gets two ratchet chains, one for messages and
// one for live positions. A message is one step of one chain:
//
//	payload  masked slot and index (6 B) || nonce (12) || AES-256-GCM( inner ) || tag (16)
//	inner    length of fields (2 B) || fields (CBOR) || Ed25519 signature (64) || zeros
//
// The bundle header is additional data of both and is signed in both, so no
// payload can be put under another header.
//
// A Keyring holds one device's epochs and chains. The packages around it:
//
//	secret    storage and erasure of its secrets
//	prekey    the keys with which others start epochs with the device
//	content   message bodies
//	fileseal  file encryption
//
// ENVELOPE.md specifies the formats.
package envelope
