package coresync

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// This file has the wire formats of stored items, and of requests to the mailbox service and
// its answers. CORE.md specifies them in sections 3 and 4.

// openParcel decodes a bundle or a purge record (a proof that a bundle may be deleted) from the
// mail stream BOX, and verifies that it matches its NATS subject.
func openParcel(subject string, data []byte) (p Parcel, err error) {
	n, err := parseBox(subject)
	if err != nil {
		return p, err
	}
	if len(data) > maxParcel {
		return p, fmt.Errorf("coresync: a parcel of %d bytes: %w", len(data), ErrMalformed)
	}
	p.ID = n.id
	got, err := readItem(data, n.purge)
	if err != nil || got.ID != n.id || got.Tag() != n.tag || n.purge && !isPurgeSubject(subject, *got.Purge) {
		return p, fmt.Errorf("coresync: a bundle or purge record is not what it was filed as: %w", ErrMalformed)
	}
	return got, nil
}

// append appends the encoded chunk to dst: the proof's length (2 bytes), the proof, and the leaves.
func (c Chunk) append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(c.Proof)))
	dst = append(dst, c.Proof...)
	for _, leaf := range c.Leaves {
		dst = append(dst, leaf...)
	}
	return dst
}

// openChunk reads a chunk and verifies it against the file's root.
func openChunk(d blob.Descriptor, index int, data []byte) (c Chunk, err error) {
	bad := func(what string) (Chunk, error) {
		return Chunk{}, fmt.Errorf("coresync: chunk %d: %s: %w", index, what, ErrMalformed)
	}
	if len(data) < 2 || len(data) > maxChunk {
		return bad("size")
	}
	n := int(binary.BigEndian.Uint16(data))
	if n > blob.MaxProof || len(data) < 2+n {
		return bad("length of its proof")
	}
	c = Chunk{Blob: d, Index: index, Proof: data[2 : 2+n]}
	proof, err := blob.ParseProof(c.Proof)
	if err != nil || proof.Verify(d.Root, d.Length, index) != nil {
		return bad("its proof does not fit the file")
	}
	rest, geo := data[2+n:], d.Geometry()
	first, end := geo.GroupRange(index)
	for i := first; i < end; i++ {
		size := geo.LeafLen(i)
		if len(rest) < size || proof.CheckLeaf(i-first, rest[:size]) != nil {
			return bad("a leaf does not fit the file")
		}
		c.Leaves = append(c.Leaves, rest[:size])
		rest = rest[size:]
	}
	if len(rest) > 0 {
		return bad("bytes behind the last leaf")
	}
	return c, nil
}

// Request types, the values of question.Ask.
const (
	askHello = 1 // return the core's id, time and protocol version
	askBoxes = 2 // set the mailboxes that the node reads
	askCheck = 3 // does a bundle's subject hold that bundle?
	askHave  = 4 // which chunks of a file are stored?
	askChunk = 5 // download a whole chunk
	askList  = 6 // list the items in these mailboxes
	askBox   = 7 // download one listed item

	// The first release of the mailbox service does not know the following.
	askPart   = 8  // download a byte range of a chunk
	askPieces = 9  // which pieces of a chunk has this node uploaded?
	askChange = 10 // add and remove mailboxes that the node reads
	askUrgent = 11 // store this FLASH message although the core is full

	// Protocol version 2.
	askFollow  = 12 // open a feed (a node's subscription to mailboxes), or change its mailboxes
	askPoll    = 13 // the next items of a feed
	askStore   = 14 // store a batch
	askPresent = 15 // which of these items need no upload?

	// Protocol version 4.
	askRegister = 16 // this mesh node uses these credentials; which of these proofs are missing?
	askProve    = 17 // take a proof of revocations
	askPut      = 18 // store one item within the node's quota
)

// Limits of protocol version 2.
const (
	feedVersion = 2
	// urgentVersion adds mailboxes of which a feed delivers only the urgent items.
	urgentVersion = 3
	accessVersion = 4         // adds revocations and quotas
	handleBytes   = 8         // of a feed's handle
	originBytes   = 8         // of question.Origin
	maxFollowed   = 1 << 16   // mailboxes of a feed
	maxListed     = 1024      // items or short names in a list
	maxPoll       = 256 << 10 // most bytes that one poll may request
	maxPollWait   = 2 * time.Minute
)

// A question is a node's request to the mailbox service. Ask is its type, and decides which
// other fields are used. A list of tags (mailbox addresses) is one byte string, so that each
// costs 8 bytes.
type question struct {
	Ask    uint8  `cbor:"1,keyasint"`
	Tags   []byte `cbor:"2,keyasint,omitempty"`  // mailboxes of which the node wants all items
	Purges []byte `cbor:"3,keyasint,omitempty"`  // mailboxes of which it wants only purge records
	Name   []byte `cbor:"4,keyasint,omitempty"`  // an item's packed name; askList continues after it; askRegister and askProve: a binding
	Tag    []byte `cbor:"5,keyasint,omitempty"`  // askCheck: the bundle's mailbox
	ID     []byte `cbor:"6,keyasint,omitempty"`  // askCheck: the bundle's id; askRegister: ids of proofs
	Root   []byte `cbor:"7,keyasint,omitempty"`  // a file's Merkle root
	Node   string `cbor:"8,keyasint,omitempty"`  // a chunk's uploader
	Index  uint32 `cbor:"9,keyasint,omitempty"`  // a chunk's index or chunkNumber
	Again  bool   `cbor:"10,keyasint,omitempty"` // askHave and askBox: check for damage; askPut: an urgent control object; otherwise: the connection is new

	From  uint32 `cbor:"11,keyasint,omitempty"` // askPart: offset in the chunk
	Size  uint32 `cbor:"12,keyasint,omitempty"` // bytes wanted
	Data  []byte `cbor:"13,keyasint,omitempty"`
	Was   []byte `cbor:"14,keyasint,omitempty"` // askChange: digest of the previous list of mailboxes
	Left  []byte `cbor:"15,keyasint,omitempty"` // tags to remove from the list
	LeftP []byte `cbor:"16,keyasint,omitempty"` // like Left, for the list Purges

	Feed    []byte `cbor:"17,keyasint,omitempty"` // the feed's handle
	Turn    uint32 `cbor:"18,keyasint,omitempty"` // sequence number of the feed's requests
	Seen    uint32 `cbor:"19,keyasint,omitempty"` // Turn of the last poll whose answer was processed
	Wanted  []byte `cbor:"20,keyasint,omitempty"` // bitmap: which of that answer's Offers the node wants
	Wait    uint8  `cbor:"21,keyasint,omitempty"` // seconds for which a poll may wait for items
	Origin  []byte `cbor:"22,keyasint,omitempty"` // marks a node's uploads, so that they are not sent back
	Shared  bool   `cbor:"23,keyasint,omitempty"` // items may also reach the node by another path, so offer them before sending
	Minimum uint8  `cbor:"24,keyasint,omitempty"` // lowest precedence to deliver
	Mark    []byte `cbor:"25,keyasint,omitempty"` // stream position up to which the node has these mailboxes

	Urgent []byte `cbor:"26,keyasint,omitempty"` // version 3: mailboxes of which the node wants only urgent items
}

// needsFeeds reports whether the request needs protocol version 2.
func (q question) needsFeeds() bool {
	return q.Ask >= askFollow && q.Ask <= askPresent || len(q.Origin) > 0
}

func (q question) registers() bool { return q.Ask == askRegister || q.Ask == askProve }

func (q question) wait() time.Duration { return min(time.Duration(q.Wait)*time.Second, maxPollWait) }

// Status codes, the values of answer.Verdict.
const (
	verdictOK      = 1
	verdictAbsent  = 2
	verdictForged  = 3 // the subject holds other data, or a damaged message
	verdictBad     = 4 // the question is malformed or beyond a limit
	verdictFailed  = 5 // try again
	verdictRevoked = 6 // the credentials belong to a revoked node
)

// An answer is the mailbox service's response to a question.
type answer struct {
	Verdict uint8    `cbor:"1,keyasint"`
	Core    []byte   `cbor:"2,keyasint,omitempty"` // the core's id: 16 random bytes, chosen when the streams were created
	Now     int64    `cbor:"3,keyasint,omitempty"` // the core's clock, in ns
	Holders []holder `cbor:"4,keyasint,omitempty"`
	Data    []byte   `cbor:"5,keyasint,omitempty"`
	Stored  int64    `cbor:"6,keyasint,omitempty"` // when a parcel came to the core, by its clock, in ns
	More    bool     `cbor:"7,keyasint,omitempty"` // the list has another page
	Since   int64    `cbor:"8,keyasint,omitempty"` // when the core began to deliver to the node, by its clock, in ns
	Size    uint32   `cbor:"9,keyasint,omitempty"` // of the whole chunk

	Offers  []byte `cbor:"10,keyasint,omitempty"` // short names of items that the node may request
	Pending uint32 `cbor:"11,keyasint,omitempty"` // items that the feed has not delivered
	Mark    []byte `cbor:"12,keyasint,omitempty"` // stream position up to which the feed has delivered everything
}

// A holder names the chunks of a file that one node has uploaded. Chunks is a bitmap, lowest
// bit first.
type holder struct {
	Node   string `cbor:"1,keyasint"`
	Chunks []byte `cbor:"2,keyasint"`
}

const (
	maxHolders = 64 // most holders in one answer
	maxChunks  = (blob.MaxLeaves + chunkLeaves - 1) / chunkLeaves
	listTags   = 256  // most mailboxes in one askList
	listNames  = 8192 // most names in one answer
)

// parseQuestion decodes a request and checks the bounds of the fields that its type uses.
func parseQuestion(data []byte) (q question, err error) {
	if err := identity.Unmarshal(data, &q); err != nil {
		return q, fmt.Errorf("coresync: a question does not parse: %w", ErrMalformed)
	}
	ok := true
	tags := func(most int, lists ...[]byte) bool {
		return !slices.ContainsFunc(lists, func(l []byte) bool { return len(l)%tagBytes != 0 || len(l) > most*tagBytes })
	}
	switch q.Ask {
	case askHello:
	case askBoxes:
		ok = tags(MaxTags, q.Tags, q.Purges)
	case askChange:
		ok = tags(MaxTags, q.Tags, q.Purges, q.Left, q.LeftP) && len(q.Was) == digestBytes
	case askPieces:
		ok = len(q.Root) == blob.HashSize && validChunkNumber(q.Index)
	case askPart:
		ok = len(q.Root) == blob.HashSize && validNode(q.Node) && q.Index < maxChunks && q.From < maxChunk && q.Size > 0 && q.Size <= maxChunk
	case askRegister, askProve:
		ok = len(q.Name) == bindingBytes && len(q.ID)%proofIDBytes == 0 && len(q.ID) <= maxListed*proofIDBytes && len(q.Data) <= maxParcel
	case askUrgent, askPut:
		_, _, _, err := unpackName(q.Name)
		ok = err == nil && len(q.Data) > 0 && len(q.Data) <= maxParcel
	case askList:
		ok = len(q.Tags)%tagBytes == 0 && len(q.Purges)%tagBytes == 0 && len(q.Tags)+len(q.Purges) <= listTags*tagBytes && (len(q.Name) == 0 || len(q.Name) == nameBytes)
	case askBox:
		_, _, _, err := unpackName(q.Name)
		ok = err == nil
	case askCheck:
		ok = len(q.Tag) == tagBytes && len(q.ID) == len(bundle.ID{})
	case askHave:
		ok = len(q.Root) == blob.HashSize && (q.Node == "" || validNode(q.Node) && validChunkNumber(q.Index))
	case askChunk:
		ok = len(q.Root) == blob.HashSize && validNode(q.Node) && q.Index < maxChunks
	case askFollow:
		ok = tags(MaxTags, q.Tags, q.Purges, q.Urgent, q.Left) && (len(q.Feed) == handleBytes || len(q.Feed) == 0 && len(q.Origin) > 0)
	case askPoll:
		ok = len(q.Feed) == handleBytes && q.Size <= maxPoll && bundle.Precedence(q.Minimum) <= bundle.Flash
	case askStore, askPresent:
		ok = len(q.Data) > 0
	default:
		ok = false
	}
	if !ok || len(q.Origin) != 0 && len(q.Origin) != originBytes {
		return q, fmt.Errorf("coresync: a question out of bounds: %w", ErrMalformed)
	}
	return q, nil
}

func parseAnswer(data []byte) (a answer, err error) {
	if err := identity.Unmarshal(data, &a); err != nil || a.Verdict == 0 || len(a.Core) != 0 && len(a.Core) != 16 || len(a.Holders) > maxHolders || len(a.Data) > max(maxChunk, listNames*nameBytes) {
		return a, fmt.Errorf("coresync: the core service's answer does not parse: %w", ErrMalformed)
	}
	for _, h := range a.Holders {
		if !validNode(h.Node) || len(h.Chunks) > (blob.MaxLeaves/chunkLeaves+7)/8 {
			return a, fmt.Errorf("coresync: the core service's answer names no node: %w", ErrMalformed)
		}
	}
	return a, nil
}

// packTags encodes tags in ascending order, without duplicates. It modifies its argument.
func packTags(tags []identity.Tag) []byte {
	slices.SortFunc(tags, func(a, b identity.Tag) int { return bytes.Compare(a[:], b[:]) })
	var out []byte
	for _, t := range slices.Compact(tags) {
		out = append(out, t[:]...)
	}
	return out
}

func unpackTags(raw []byte) (tags []identity.Tag) {
	for c := range slices.Chunk(raw, tagBytes) {
		tags = append(tags, identity.Tag(c))
	}
	return tags
}
