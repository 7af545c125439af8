// Package sqlite scans the tables of an SQLite 3 file. It runs no SQL and holds one row
// in memory at a time, which is all that importing tiles needs. A full engine without cgo
// would add megabytes to the program and execute the views of untrusted files.
package sqlite

import (
	"encoding/binary"
	"errors"
	"io"
	"math"
	"slices"
)

// Magic begins every database.
const Magic = "SQLite format 3\x00"

// An Error says what is wrong with a file.
type Error string

func (e Error) Error() string { return string(e) }

const (
	errDamaged  Error = "its database is damaged"
	errShort    Error = "it is cut short"
	errEncoding Error = "its database is not in UTF-8"
	errLargeRow Error = "it has a tile or row of more than 8 MiB"
)

const (
	headerSize = 100
	maxRow     = 8 << 20
	maxDepth   = 20 // of a b-tree, as in SQLite

	indexInterior = 2
	tableInterior = 5
	indexLeaf     = 10
	tableLeaf     = 13
)

var be = binary.BigEndian

// A DB is an open database.
type DB struct {
	file             io.ReaderAt
	size             int64
	pageSize, usable int
	tables           map[string]*Table
}

// Open reads the header and the schema.
func Open(file io.ReaderAt, size int64) (*DB, error) {
	head := make([]byte, headerSize)
	if n, _ := file.ReadAt(head, 0); n < headerSize {
		return nil, errShort
	}
	db := &DB{file: file, size: size, pageSize: int(head[16])<<8 | int(head[17])<<16, tables: map[string]*Table{}}
	db.usable = db.pageSize - int(head[20])
	counted := be.Uint32(head[24:]) == be.Uint32(head[92:]) // old writers do not keep the page count
	switch {
	case string(head[:len(Magic)]) != Magic, db.usable < 480, db.pageSize > 1<<16, db.pageSize&(db.pageSize-1) != 0:
		return nil, errDamaged
	case counted && int64(be.Uint32(head[28:]))*int64(db.pageSize) > size:
		return nil, errShort
	case be.Uint32(head[56:]) > 1:
		return nil, errEncoding
	}
	return db, db.readSchema()
}

// A cursor reads at most as many pages and row bytes as the file has, so that a cycle in a corrupt
// file cannot loop forever.
type cursor struct {
	db           *DB
	pages, bytes int64
	row, spill   []byte
}

func (db *DB) cursor() *cursor {
	return &cursor{db: db, pages: db.size / int64(db.pageSize), bytes: db.size, spill: make([]byte, db.usable)}
}

func (c *cursor) read(page []byte, number uint32) error {
	c.pages--
	if c.pages < 0 || number == 0 {
		return errDamaged
	}
	n, err := c.db.file.ReadAt(page, int64(number-1)*int64(c.db.pageSize))
	if n == len(page) {
		return nil
	} else if errors.Is(err, io.EOF) {
		return errShort
	}
	return err
}

// A Ref locates a row in its file.
type Ref struct {
	page   uint32
	offset uint16
	kind   byte
}

// walk visits the cells that hold rows. In a table without rowids, interior pages hold rows too.
func (c *cursor) walk(number uint32, depth int, visit func(Ref, []byte) error) error {
	page := make([]byte, c.db.usable)
	if err := c.read(page, number); err != nil {
		return err
	}
	head := page
	if number == 1 {
		head = page[headerSize:]
	}
	kind := head[0]
	cells := int(be.Uint16(head[3:]))
	pointers := head[8:]
	interior := kind == indexInterior || kind == tableInterior
	if interior {
		pointers = head[12:]
	}
	if depth > maxDepth || 2*cells > len(pointers) || !interior && kind != indexLeaf && kind != tableLeaf {
		return errDamaged
	}
	for i := range cells {
		at := be.Uint16(pointers[2*i:])
		if int(at)+4 > len(page) {
			return errDamaged
		}
		if interior {
			if err := c.walk(be.Uint32(page[at:]), depth+1, visit); err != nil {
				return err
			}
			at += 4
		}
		if kind != tableInterior {
			if err := visit(Ref{number, at, kind}, page[at:]); err != nil {
				return err
			}
		}
	}
	if interior {
		return c.walk(be.Uint32(head[8:]), depth+1, visit)
	}
	return nil
}

// record joins a cell with its overflow pages. The result is valid until the next call.
func (c *cursor) record(kind byte, cell []byte) (rowid uint64, record []byte, err error) {
	length, cell := varint(cell)
	u := c.db.usable
	most, least := (u-12)*64/255-23, (u-12)*32/255-23
	if kind == tableLeaf {
		rowid, cell = varint(cell)
		most = u - 35
	}
	if length > uint64(c.bytes) {
		return 0, nil, errDamaged
	} else if length > maxRow {
		return 0, nil, errLargeRow
	}
	c.bytes -= int64(length)
	size := int(length)
	if size <= min(most, len(cell)) {
		return rowid, cell[:size], nil
	}
	local := least + (size-least)%(u-4)
	if local > most {
		local = least
	}
	if size <= most || local+4 > len(cell) {
		return 0, nil, errDamaged
	}
	c.row = append(slices.Grow(c.row[:0], size), cell[:local]...)
	for next := be.Uint32(cell[local:]); len(c.row) < size; next = be.Uint32(c.spill) {
		if err := c.read(c.spill, next); err != nil {
			return 0, nil, err
		}
		c.row = append(c.row, c.spill[4:min(u, 4+size-len(c.row))]...)
	}
	return rowid, c.row, nil
}

// varint decodes an SQLite varint. If b is too short it returns math.MaxUint64, which is never a
// valid length.
func varint(b []byte) (v uint64, rest []byte) {
	for i, x := range b {
		if i == 8 {
			return v<<8 | uint64(x), b[9:]
		}
		v = v<<7 | uint64(x&0x7f)
		if x < 0x80 {
			return v, b[i+1:]
		}
	}
	return math.MaxUint64, nil
}

// decode fills values with nil, int64, float64 or []byte.
func decode(record []byte, values []any) error {
	length, types := varint(record)
	begin := len(record) - len(types)
	if length > uint64(len(record)) || length < uint64(begin) {
		return errDamaged
	}
	types, body := record[begin:length], record[length:]
	for i := 0; i < len(values) && len(types) > 0; i++ {
		var serial uint64
		serial, types = varint(types)
		size := (serial - 12) / 2
		if serial < 12 {
			size = [12]uint64{0, 1, 2, 3, 4, 6, 8, 8}[serial]
		}
		if size > uint64(len(body)) {
			return errDamaged
		}
		switch {
		case serial >= 12:
			values[i] = body[:size]
		case serial == 8, serial == 9:
			values[i] = int64(serial - 8)
		case serial == 7:
			values[i] = math.Float64frombits(be.Uint64(body))
		case size > 0:
			n := int64(int8(body[0]))
			for _, b := range body[1:size] {
				n = n<<8 | int64(b)
			}
			values[i] = n
		}
		body = body[size:]
	}
	return nil
}
