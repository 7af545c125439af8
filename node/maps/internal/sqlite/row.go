package sqlite

import (
	"math"
	"slices"
	"strconv"

	"github.com/ncruces/go-sqlite3"
)

// A Row has values by lower-case column name. It and its bytes are valid only during its visit.
type Row struct {
	stmt    *sqlite3.Stmt
	columns []string
}

// Bytes returns a blob or a text, a number in decimal, and nil for NULL or a missing column.
func (r Row) Bytes(column string) []byte {
	if i := slices.Index(r.columns, column); i >= 0 {
		return r.stmt.ColumnRawBlob(i)
	}
	return nil
}

// Text returns a column in UTF-8, and "" for NULL or a missing column.
func (r Row) Text(column string) string {
	if i := slices.Index(r.columns, column); i >= 0 {
		return r.stmt.ColumnText(i)
	}
	return ""
}

// Float returns a column as a number, or NaN if it is not one.
func (r Row) Float(column string) float64 {
	i := slices.Index(r.columns, column)
	if i < 0 {
		return math.NaN()
	}
	if kind := r.stmt.ColumnType(i); kind == sqlite3.INTEGER || kind == sqlite3.FLOAT {
		return r.stmt.ColumnFloat(i)
	}
	if v, err := strconv.ParseFloat(r.stmt.ColumnText(i), 64); err == nil {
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
