package wire

import (
	"encoding/json"

	"outrider/offline/compliance/statement"
)

// An Archive is the response of GET /v1/archive. It lists the archive users, who get a
// compliance copy of the caller's messages, and the incoming messages that were refused.
type Archive struct {
	Readers []ArchiveReader `json:"readers"`
	Refused []Refused       `json:"refused"`
}

// An ArchiveReader is an archive user.
type ArchiveReader struct {
	User    Person `json:"user"`
	Since   Time   `json:"since"`
	HasKeys bool   `json:"has_keys"`
	Self    bool   `json:"self,omitempty"`
	Network string `json:"network,omitempty"` // set for a user of a federated network, who gets only messages exchanged with that network

	Absent  bool `json:"absent,omitempty"`  // this node has no current keys of that user, and owes the copies
	Refuses bool `json:"refuses,omitempty"` // absent, and the policy lets only emergencies go
	Stops   Time `json:"stops,omitzero"`    // when refusal begins without new keys; set five days ahead
}

// Refused counts the incoming messages that were refused or held back for one reason. Text
// explains the reason, and Hint says what happens next.
type Refused struct {
	Code  string   `json:"code"`
	Count int      `json:"count"`
	From  []Person `json:"from"`
	Text  string   `json:"text"`
	Hint  string   `json:"hint"`
	// Proofs holds evidence that envelope.CheckWrongSecret can verify.
	Proofs [][]byte `json:"proofs,omitempty"`
	// In and Title name the room, if a removal of members is held back.
	In    string `json:"in,omitempty"`
	Title string `json:"title,omitempty"`
}

// Released is the response of POST /v1/users/{id}/release.
type Released struct {
	Opened int `json:"opened"` // messages that were opened
	Left   int `json:"left"`   // messages that are still held back
}

// An ArchiveQueue is the response of GET /v1/archive/queue.
type ArchiveQueue struct {
	Entries []ArchiveEntry `json:"entries"`
	Head    ArchiveHead    `json:"head"`
	Oldest  TimeOrNull     `json:"oldest"`
	Reader  bool           `json:"reader"` // the caller is an archive user
	Waiting int            `json:"waiting"`
	Files   int            `json:"waiting_files"`
}

// An ArchiveEntry is one item that waits to be archived. Records are the archive's lines
// without their number, hash chain and local file name. At and File belong to the last record.
type ArchiveEntry struct {
	ID      string            `json:"id"`
	At      Time              `json:"at"`
	Records []json.RawMessage `json:"records"`
	File    *ArchiveFile      `json:"file,omitempty"`
	Events  []json.RawMessage `json:"events,omitempty"` // audit log records that Records refer to, each once per response
}

// An ArchiveFile is a file that goes with an entry.
type ArchiveFile struct {
	Name string `json:"name"`
	Size uint64 `json:"size"`
}

// An ArchiveHead identifies the last record of the archive, as the node knows it.
type ArchiveHead struct {
	N    uint64     `json:"n"`              // number of that record
	Hash string     `json:"hash,omitempty"` // SHA-256 of the last record, in hex
	At   TimeOrNull `json:"at"`
}

// An ArchiveEnd identifies the last record of the archive, as the archiver reports it.
type ArchiveEnd struct {
	N    uint64 `json:"n"`
	Hash string `json:"hash"`
}

// An ArchiveDone is the body of POST /v1/archive/done. It confirms that the entries listed in
// IDs are on the archive's disk. If Sign is set, the node signs that statement with the archive
// user's key.
type ArchiveDone struct {
	IDs  []string             `json:"ids"`
	Head ArchiveEnd           `json:"head"`
	Sign *statement.Statement `json:"sign,omitempty"`
}

// A Signature is the response to an ArchiveDone or LogbookDone that has Sign.
type Signature struct {
	Signature string `json:"signature"`
}

// A Logbook is the response of GET /v1/archive/logbook: records for the archive's audit log.
type Logbook struct {
	Node    string            `json:"node"`
	IDs     []string          `json:"ids"`               // of the entries that Reads come from
	Reads   []json.RawMessage `json:"reads"`             // records of which user has read which message
	Network []json.RawMessage `json:"network,omitempty"` // records of the current state of users, policies and gaps in sequence numbers
	Epochs  []string          `json:"epochs,omitempty"`  // the epochs (periods of one sender key) for which Network lists every gap
}

// A LogbookDone is the body of POST /v1/archive/logbook. It confirms that the entries listed in
// IDs are in the audit log on the archive's disk. Sign, if set, is a statement that identifies
// the log's last record, and the node signs it with the archive user's key.
type LogbookDone struct {
	IDs  []string             `json:"ids,omitempty"`
	Sign *statement.Statement `json:"sign,omitempty"`
}
