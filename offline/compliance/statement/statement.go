// Package statement has the data that an archive user signs. It is apart from package compliance,
// which needs Linux, because the API's Go client sends these types and builds on every system.
package statement

import "time"

// A Statement is the data that the archive user's key signs: the archive's last record at a
// given time and, after pruning, the records that were removed.
type Statement struct {
	At    time.Time `json:"at"`              // by the clock of the archive user's node
	Clock string    `json:"clock,omitempty"` // why that clock was trusted, as in compliance.Extensions
	N     uint64    `json:"n"`               // number of the last record
	Hash  string    `json:"hash"`            // SHA-256 of its line
	From  uint64    `json:"from,omitempty"`  // number of the first record that Marks has
	Marks []byte    `json:"marks,omitempty"` // 8 bytes for each record from there on

	Removed []Range  `json:"removed,omitempty"` // by retention
	Before  string   `json:"before,omitempty"`  // the day before which records were removed
	Held    []string `json:"held,omitempty"`    // names of the legal holds that exempted records

	Book    Book         `json:"book,omitempty"`    // the audit log that is signed; empty for the messages
	Logbook map[Book]End `json:"logbook,omitempty"` // for the messages: the last record of each book
}

// A Range is a run of consecutive record numbers, including From and To.
type Range struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
	Prev string `json:"prev"` // SHA-256 of the line before the first
}

// A Book names one part of the archive's audit log. Package compliance lists the books.
type Book string

// An End identifies the last record of a book by its number and the hex SHA-256 of its line.
type End struct {
	N    uint64 `json:"n"`
	Hash string `json:"hash"`
}
