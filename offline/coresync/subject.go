package coresync

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// This file builds and parses the NATS subjects of the core. Each subject holds at most one
// message. CORE.md specifies them in section 2.

// boxSubject returns the subject of a bundle (an encrypted message) in the mailbox whose
// address is tag.
func boxSubject(tag identity.Tag, id bundle.ID) string {
	return "or.b." + hex.EncodeToString(tag[:]) + "." + id.String()
}

// retrySubject returns the subject for a bundle whose own subject is occupied by other data.
// The random suffix keeps an attacker from occupying this one too.
func retrySubject(tag identity.Tag, id bundle.ID, random uint64) string {
	return fmt.Sprintf("%s.r.%016x", boxSubject(tag, id), random)
}

// purgeSubject returns the subject of a purge record, the proof that a bundle may be deleted.
// It contains a hash of the record's key, so that only a holder of the key can occupy it.
func purgeSubject(r bundle.PurgeRecord) string { return sparePurgeSubject(r, 0) }

// A file chunk or purge record has maxCopies alternative subjects. The first has number 0. Each
// further (spare) subject is used only if the core's disk has damaged the message on the
// previous one.
const (
	maxCopies   = 4
	spareStride = 100_000_000 // above any chunk's index
)

func sparePurgeSubject(r bundle.PurgeRecord, spare int) string {
	input := append([]byte("outrider/v1/core-purge\x00"), r.Key[:]...)
	if spare > 0 {
		input = append(input, byte(spare))
	}
	sum := sha256.Sum256(input)
	return boxSubject(r.Header.Tag, r.ID()) + ".p." + hex.EncodeToString(sum[:8])
}

func isPurgeSubject(subject string, r bundle.PurgeRecord) bool {
	for spare := range maxCopies {
		if subject == sparePurgeSubject(r, spare) {
			return true
		}
	}
	return false
}

// chunkNumber returns the number that identifies one copy of a chunk in subjects and requests.
// For the first copy, it is the chunk's index.
func chunkNumber(index, spare int) int { return index + spare*spareStride }

func validChunkNumber(n uint32) bool { return n%spareStride < maxChunks && n/spareStride < maxCopies }

func chunkSubject(node string, root blob.Root, index int) string {
	return "or.f." + node + "." + root.String() + "." + strconv.Itoa(index)
}

// pieceSubject returns the subject of one piece of a chunk that is uploaded in pieces. Filters
// for chunks do not match it, so the chunk is listed only when its own subject is written,
// after all pieces.
func pieceSubject(node string, root blob.Root, index, piece int) string {
	return fmt.Sprintf("or.f.%s.%s-%d.%d", node, root, index, piece)
}

func manifestSubject(node string, root blob.Root) string {
	return "or.f." + node + "." + root.String() + ".m"
}

// serviceSubject returns the subject of a node's requests to the mailbox service.
func serviceSubject(node string) string { return "or.desk." + node }

func inboxPrefix(node string) string { return "_INBOX_" + node }

// consumerOf returns the name of the JetStream consumer that delivers a node's mail.
func consumerOf(node string) string { return node }

// boxFilters matches all items of a mailbox, and purgeFilters only its purge records.
func boxFilters(tag identity.Tag) string   { return "or.b." + hex.EncodeToString(tag[:]) + ".>" }
func purgeFilters(tag identity.Tag) string { return "or.b." + hex.EncodeToString(tag[:]) + ".*.p.*" }

// A boxName is the parsed subject of a bundle or purge record in the stream BOX.
type boxName struct {
	tag    identity.Tag
	id     bundle.ID
	purge  bool
	suffix string // 16 hex digits in a purgeSubject or retrySubject; otherwise empty
}

// nameBytes is the size of a name in a list: kind, tag, id, suffix.
const nameBytes = 1 + tagBytes + len(bundle.ID{}) + 8

// pack encodes a name for a list, in nameBytes bytes. The kind is 0 for a bundle, 'r' for one
// on a retrySubject, and 'p' for a purge record.
func (n boxName) pack() []byte {
	kind := byte(0)
	suffix := make([]byte, 8)
	if n.suffix != "" {
		kind = 'r'
		if n.purge {
			kind = 'p'
		}
		_, _ = hex.Decode(suffix, []byte(n.suffix)) // parseBox has validated it
	}
	out := append([]byte{kind}, n.tag[:]...)
	return append(append(out, n.id[:]...), suffix...)
}

// unpackName decodes the result of pack, and returns the subject that it stands for.
func unpackName(raw []byte) (subject string, id bundle.ID, purge bool, err error) {
	if len(raw) != nameBytes {
		return "", id, false, fmt.Errorf("coresync: a name of %d bytes: %w", len(raw), ErrMalformed)
	}
	tag := identity.Tag(raw[1:][:tagBytes])
	copy(id[:], raw[1+tagBytes:])
	subject, suffix := boxSubject(tag, id), hex.EncodeToString(raw[nameBytes-8:])
	switch raw[0] {
	case 0:
		return subject, id, false, nil
	case 'r', 'p':
		return subject + "." + string(raw[0]) + "." + suffix, id, raw[0] == 'p', nil
	}
	return "", id, false, fmt.Errorf("coresync: a name of unknown kind: %w", ErrMalformed)
}

// parseBox parses a subject of the stream BOX. It accepts only the canonical, lower-case form.
func parseBox(subject string) (n boxName, err error) {
	parts := strings.Split(subject, ".")
	if len(parts) != 4 && len(parts) != 6 || parts[0] != "or" || parts[1] != "b" || len(parts[2]) != 2*tagBytes {
		return n, fmt.Errorf("coresync: a message on a subject of unknown form: %w", ErrMalformed)
	}
	raw, err := hex.DecodeString(parts[2])
	if err != nil {
		return n, fmt.Errorf("coresync: a message on a subject without a tag: %w", ErrMalformed)
	}
	n.tag = identity.Tag(raw)
	if n.id, err = bundle.ParseID(parts[3]); err != nil {
		return n, fmt.Errorf("coresync: a message on a subject without an id: %w", ErrMalformed)
	}
	if !strings.HasPrefix(subject, boxSubject(n.tag, n.id)) {
		return n, fmt.Errorf("coresync: a message on a subject in capitals: %w", ErrMalformed)
	}
	if len(parts) == 6 {
		n.suffix = parts[5]
		if raw, err := hex.DecodeString(n.suffix); err != nil || len(raw) != 8 || hex.EncodeToString(raw) != n.suffix {
			return n, fmt.Errorf("coresync: a message on a subject of unknown form: %w", ErrMalformed)
		}
		switch parts[4] {
		case "p":
			n.purge = true
		case "r":
		default:
			return n, fmt.Errorf("coresync: a message on a subject of unknown form: %w", ErrMalformed)
		}
	}
	return n, nil
}

// parseChunkSubject returns the uploader and the chunkNumber in a chunk's subject, if the chunk
// belongs to the file with the given Merkle root. The number is -1 for the file's manifest.
func parseChunkSubject(subject string, root blob.Root) (node string, index int, ok bool) {
	parts := strings.Split(subject, ".")
	if len(parts) != 5 || parts[0] != "or" || parts[1] != "f" || parts[3] != root.String() || !validNode(parts[2]) {
		return "", 0, false
	}
	if parts[4] == "m" {
		return parts[2], -1, true
	}
	index, err := strconv.Atoi(parts[4])
	if err != nil || index < 0 || strconv.Itoa(index) != parts[4] || index >= maxCopies*spareStride || !validChunkNumber(uint32(index)) {
		return "", 0, false
	}
	return parts[2], index, true
}

// validNode checks the form of a node's name at the core: its public nkey.
func validNode(s string) bool {
	if len(s) != 56 || s[0] != 'U' {
		return false
	}
	return strings.Trim(s, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == ""
}
