// Package sqlite queries an untrusted SQLite file. The file's views are programs, so the engine
// runs read-only, without temporary files, and with limits on memory, work and SQL features.
// Start with [Read].
package sqlite

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io"
	"strings"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/vfs/readervfs"
)

// Magic begins every database.
const Magic = "SQLite format 3\x00"

// An Error says what is wrong with a file. It quotes none of the content.
type Error string

func (e Error) Error() string { return string(e) }

const (
	errDamaged  Error = "its database is damaged"
	errShort    Error = "it is cut short"
	errLargeRow Error = "it has a tile or row of more than 8 MiB"
	errCostly   Error = "its database is too costly to read, as when a view lacks an index: export the map again"
	errSchema   Error = "its database lacks a table or column, or has a view that is not supported: export the map again"
)

const headerSize = 100

// CheckHeader reports the faults that a file's header and size show.
func CheckHeader(file io.ReaderAt, size int64) error {
	head := make([]byte, headerSize)
	if n, _ := file.ReadAt(head, 0); n < headerSize {
		return errShort
	}
	be := binary.BigEndian
	pageSize := int64(head[16])<<8 | int64(head[17])<<16
	counted := be.Uint32(head[24:]) == be.Uint32(head[92:]) // old writers do not keep the page count
	switch {
	case string(head[:len(Magic)]) != Magic, pageSize < 512, pageSize > 1<<16, pageSize&(pageSize-1) != 0:
		return errDamaged
	case size%pageSize != 0 && !counted, counted && int64(be.Uint32(head[28:]))*pageSize > size:
		return errShort
	}
	return nil
}

// UsesLog reports whether a database is in write-ahead log mode. The mode outlasts the writer, so
// it does not show whether a log exists.
func UsesLog(file io.ReaderAt) bool {
	var writeVersion [1]byte
	_, _ = file.ReadAt(writeVersion[:], 18) // a short file leaves the zero
	return writeVersion[0] == 2
}

// A DB is an open database. It is not safe for concurrent use.
type DB struct {
	conn *sqlite3.Conn
	size int64
}

// Read opens a file for the duration of use.
func Read(file io.ReaderAt, size int64, use func(*DB) error) (err error) {
	if err := CheckHeader(file, size); err != nil {
		return err
	}
	name := rand.Text()
	readervfs.Create(name, sizedFile{file, size})
	defer readervfs.Delete(name)
	defer func() {
		if recover() != nil { // the engine panics when it reaches MaxMemory
			err = errCostly
		}
	}()
	conn, err := sqlite3.OpenContext(sqlite3.WithMaxMemory(context.Background(), MaxMemory), "file:"+name+"?vfs=reader&mode=ro")
	if err != nil {
		return explain(err)
	}
	defer conn.Close()
	if err := confine(conn); err != nil {
		return explain(err)
	}
	return use(&DB{conn, size})
}

type sizedFile struct {
	io.ReaderAt
	size int64
}

func (f sizedFile) Size() (int64, error) { return f.size, nil }

// explain replaces an error of the engine, whose text may quote the file.
func explain(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, sqlite3.IOERR_READ):
		return sqlite3.IOERR_READ // the disk's fault, not the file's
	case errors.Is(err, sqlite3.TOOBIG):
		return errLargeRow
	case errors.Is(err, sqlite3.INTERRUPT):
		return errCostly
	case errors.Is(err, sqlite3.ERROR), errors.Is(err, sqlite3.AUTH):
		return errSchema
	}
	return errDamaged
}

// Quote returns a name from a file as an SQL identifier.
func Quote(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// Has reports whether there is a table or view of that name.
func (db *DB) Has(name string) (found bool) {
	const query = "SELECT 1 FROM sqlite_schema WHERE type IN ('table', 'view') AND name = ? COLLATE NOCASE"
	_ = db.Each(query, func(Row) error { found = true; return nil }, name) // Read has checked the schema
	return found
}

// Each runs a query, and visits its rows until visit fails. visit must not start another query.
func (db *DB) Each(query string, visit func(Row) error, args ...string) error {
	work := newBudget(db.size)
	db.conn.SetInterrupt(work)
	stmt, _, err := db.conn.Prepare(query)
	if err != nil {
		return explain(err)
	}
	defer stmt.Close()
	for i, arg := range args {
		if err := stmt.BindText(i+1, arg); err != nil {
			return explain(err)
		}
	}
	row := Row{stmt: stmt}
	for i := range stmt.ColumnCount() {
		row.columns = append(row.columns, strings.ToLower(stmt.ColumnName(i)))
	}
	for stmt.Step() {
		work.refundStep()
		if err := visit(row); err != nil {
			return err
		}
	}
	return explain(stmt.Err())
}
