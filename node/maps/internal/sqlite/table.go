package sqlite

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const maxSchema = 1 << 20 // bytes of table definitions

// A Table is one table of a DB. A nil Table has no rows.
type Table struct {
	db      *DB
	root    uint32
	columns []string // in lower case, in the order in which they are stored
	key     []string
}

// Table returns nil for a view or an unknown name.
func (db *DB) Table(name string) *Table { return db.tables[strings.ToLower(name)] }

func (db *DB) readSchema() error {
	token := regexp.MustCompile(`(?s)--[^\n]*|/\*.*?\*/|"[^"]*"|'[^']*'|\x60[^\x60]*\x60|\[[^\]]*\]|[\pL\w$]+|[(),]`)
	schema, size := &Table{db: db, root: 1, columns: []string{"type", "name", "tbl_name", "rootpage", "sql"}}, 0
	return schema.Scan(func(r Row) error {
		if r.Text("type") != "table" {
			return nil
		}
		size += 100 + len(r.Bytes("name")) + len(r.Bytes("sql"))
		if size > maxSchema {
			return errDamaged
		}
		t := &Table{db: db, root: uint32(r.Int("rootpage"))}
		t.define(token.FindAllString(strings.ToLower(r.Text("sql")), 2000))
		db.tables[strings.ToLower(r.Text("name"))] = t
		return nil
	})
}

// define takes the columns and the primary key from the tokens of CREATE TABLE.
func (t *Table) define(tokens []string) {
	var depth int
	var first string // token of the current column or constraint
	var inKey, withoutRowid bool
	isColumn := func() bool {
		return !slices.Contains([]string{"constraint", "primary", "unique", "check", "foreign"}, first)
	}
	for _, token := range tokens {
		name := strings.Trim(token, "\"'`[]")
		switch {
		case token[0] == '-', token[0] == '/':
		case token == "(":
			depth++
		case token == ")":
			depth, inKey = depth-1, false
		case depth == 0:
			withoutRowid = withoutRowid || token == "rowid"
		case depth == 1 && token == ",":
			first = ""
		case first == "":
			first, inKey = token, token == "primary"
			if isColumn() {
				t.columns = append(t.columns, name)
			}
		case token == "primary" && isColumn():
			t.key = []string{t.columns[len(t.columns)-1]}
		case token == "primary":
			inKey = true
		case inKey && depth == 2 && t.Has(name):
			t.key = append(t.key, name)
		}
	}
	if withoutRowid { // stores its key first
		t.columns = slices.Concat(t.key, slices.DeleteFunc(t.columns, func(c string) bool { return slices.Contains(t.key, c) }))
	}
}

// Has reports whether the table has a column.
func (t *Table) Has(column string) bool { return t != nil && slices.Contains(t.columns, column) }

// Count returns the number of rows without reading their overflow pages.
func (t *Table) Count() (n int64, err error) {
	if t != nil {
		err = t.db.cursor().walk(t.root, 0, func(Ref, []byte) error { n++; return nil })
	}
	return n, err
}

// Scan visits each row until visit fails. A row's bytes are valid during its visit.
func (t *Table) Scan(visit func(Row) error) error {
	if t == nil {
		return nil
	}
	c := t.db.cursor()
	return c.walk(t.root, 0, func(ref Ref, cell []byte) error {
		r, err := t.row(c, ref, cell)
		if err != nil {
			return err
		}
		return visit(r)
	})
}

// At rereads a row that Scan has visited.
func (t *Table) At(ref Ref) (Row, error) {
	c, page := t.db.cursor(), make([]byte, t.db.usable)
	if err := c.read(page, ref.page); err != nil {
		return Row{}, err
	}
	return t.row(c, ref, page[ref.offset:])
}

func (t *Table) row(c *cursor, ref Ref, cell []byte) (Row, error) {
	r := Row{Ref: ref, columns: t.columns, values: make([]any, len(t.columns))}
	rowid, record, err := c.record(ref.kind, cell)
	if err == nil {
		err = decode(record, r.values)
	}
	if len(t.key) == 1 && r.value(t.key[0]) == nil { // an INTEGER PRIMARY KEY is stored as the rowid
		r.values[slices.Index(t.columns, t.key[0])] = int64(rowid)
	}
	return r, err
}

// A Row has values by lower-case column name.
type Row struct {
	Ref     Ref
	columns []string
	values  []any
}

func (r Row) value(column string) any {
	if i := slices.Index(r.columns, column); i >= 0 {
		return r.values[i]
	}
	return nil
}

// Bytes returns a blob or a text, and an integer in decimal.
func (r Row) Bytes(column string) []byte {
	if n, ok := r.value(column).(int64); ok {
		return strconv.AppendInt(nil, n, 10)
	}
	b, _ := r.value(column).([]byte)
	return b
}

// Text is Bytes as a string.
func (r Row) Text(column string) string { return string(r.Bytes(column)) }

// Float returns a column as a number, or NaN if it is not one.
func (r Row) Float(column string) float64 {
	switch v := r.value(column).(type) {
	case int64:
		return float64(v)
	case float64:
		return v
	}
	if v, err := strconv.ParseFloat(r.Text(column), 64); err == nil {
		return v
	}
	return math.NaN()
}

// Int returns a column as an integer, or -1 if it is not a number from 0 to 2³¹-1.
func (r Row) Int(column string) int {
	if v := r.Float(column); v >= 0 && v <= math.MaxInt32 {
		return int(v)
	}
	return -1
}
