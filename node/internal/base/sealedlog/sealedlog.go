// Package sealedlog implements the file format of the audit logs: an append-only file with one
// encrypted record on each line, in base64.
//
// Each line begins with its line feed. A line torn by a power cut therefore does not damage the
// next one, and the file never needs repair. The caller splits the file into lines, and skips
// those that [Open] rejects.
package sealedlog

import (
	"encoding/base64"
	"errors"
	"os"

	"outrider/mesh/identity"
)

// Append encrypts records, adds them to the file at path in one write, and syncs the file. It
// creates a missing file, readable by its owner only. label is authenticated with each record,
// so that a line of one kind of log is not valid in another.
func Append(path string, key [32]byte, label identity.Label, records ...[]byte) error {
	var lines []byte
	for _, record := range records {
		lines = append(lines, '\n')
		lines = base64.RawStdEncoding.AppendEncode(lines, identity.Seal(key, record, label.Prefix()))
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(lines)
	return errors.Join(err, f.Sync(), f.Close())
}

// Open decrypts the record of one line. It fails if the line is torn or altered, or was written
// with another key or label.
func Open(line []byte, key [32]byte, label identity.Label) ([]byte, error) {
	sealed, err := base64.RawStdEncoding.AppendDecode(nil, line)
	if err != nil {
		return nil, err
	}
	return identity.Open(key, sealed, label.Prefix())
}
