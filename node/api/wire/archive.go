package wire

import (
	"encoding/json"

	"outrider/offline/compliance"
)

// An Archive answers GET /v1/archive: who archives what the user says and is told.
type Archive struct {
	Readers []ArchiveReader `json:"readers"`
	Refused []Refused       `json:"refused"`
}

// An ArchiveReader archives.
type ArchiveReader struct {
	User    Person `json:"user"`
	Since   Time   `json:"since"`
	HasKeys bool   `json:"has_keys"`
	Self    bool   `json:"self,omitempty"`
	Network string `json:"network,omitempty"` // another one: the reader gets only what is said with its people
}

// Refused is what was not let in, and what becomes of it.
type Refused struct {
	Code  string   `json:"code"`
	Count int      `json:"count"`
	From  []Person `json:"from"`
	Text  string   `json:"text"`
	Hint  string   `json:"hint"`
	// Proofs is for envelope.CheckWrongSecret.
	Proofs [][]byte `json:"proofs,omitempty"`
	// In and Title are the room of a removal that is held back.
	In    string `json:"in,omitempty"`
	Title string `json:"title,omitempty"`
}

// Released answers POST /v1/users/{id}/release.
type Released struct {
	Opened int `json:"opened"`
	Left   int `json:"left"`
}

// An ArchiveQueue answers GET /v1/archive/queue.
type ArchiveQueue struct {
	Entries []ArchiveEntry `json:"entries"`
	Head    ArchiveHead    `json:"head"`
	Oldest  TimeOrNull     `json:"oldest"`
	Reader  bool           `json:"reader"`
	Waiting int            `json:"waiting"`
	Files   int            `json:"waiting_files"`
}

// An ArchiveEntry is what is to be archived: its records as they are written, but
// for number, chain and the copy of a file, which is of the last.
type ArchiveEntry struct {
	ID      string            `json:"id"`
	At      Time              `json:"at"` // of the last
	Records []json.RawMessage `json:"records"`
	File    *ArchiveFile      `json:"file,omitempty"`
	Events  []json.RawMessage `json:"events,omitempty"` // for the logbook: what the records refer to, once in an answer
}

// An ArchiveFile is a file that goes with an entry.
type ArchiveFile struct {
	Name string `json:"name"`
	Size uint64 `json:"size"`
}

// An ArchiveHead is where the archive ends, as the node knows it.
type ArchiveHead struct {
	N    uint64     `json:"n"`
	Hash string     `json:"hash,omitempty"` // SHA-256 of the last record, in hex
	At   TimeOrNull `json:"at"`
}

// An ArchiveEnd is where the archive ends, as its writer says.
type ArchiveEnd struct {
	N    uint64 `json:"n"`
	Hash string `json:"hash"`
}

// An ArchiveDone is the body of POST /v1/archive/done: entries are in the archive,
// on its disk. With Sign the reader's key signs that.
type ArchiveDone struct {
	IDs  []string              `json:"ids"`
	Head ArchiveEnd            `json:"head"`
	Sign *compliance.Statement `json:"sign,omitempty"`
}

// A Signature answers POST /v1/archive/done with Sign.
type Signature struct {
	Signature string `json:"signature"`
}

// A Logbook answers GET /v1/archive/logbook.
type Logbook struct {
	Node    string            `json:"node"`
	IDs     []string          `json:"ids"`               // of the entries that Reads are made of
	Reads   []json.RawMessage `json:"reads"`             // records
	Network []json.RawMessage `json:"network,omitempty"` // records of how people, policies and gaps stand now
	Epochs  []string          `json:"epochs,omitempty"`  // those of which Network has every gap
}

// A LogbookDone is the body of POST /v1/archive/logbook: entries are in the logbook, on its
// disk. With Sign the reader's key signs where a book ends.
type LogbookDone struct {
	IDs  []string              `json:"ids,omitempty"`
	Sign *compliance.Statement `json:"sign,omitempty"`
}
