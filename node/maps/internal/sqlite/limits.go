package sqlite

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ncruces/go-sqlite3"
)

// MaxMemory is the engine's memory limit in bytes. That memory lies outside Go's heap.
const MaxMemory = 24 << 20

const maxRow = 8 << 20 // bytes

// viewFunctions are the SQL functions that a view may call. None of them makes large values.
var viewFunctions = []string{"abs", "coalesce", "ifnull", "iif", "length", "max", "min", "nullif", "pow", "power", "round"}

// confine sets the limits of a new connection, and reads the schema.
func confine(conn *sqlite3.Conn) error {
	conn.Limit(sqlite3.LIMIT_LENGTH, maxRow)
	conn.Limit(sqlite3.LIMIT_EXPR_DEPTH, 100)
	conn.Limit(sqlite3.LIMIT_COMPOUND_SELECT, 64)
	conn.Limit(sqlite3.LIMIT_VDBE_OP, 25_000)
	if err := conn.Exec("PRAGMA temp_store = MEMORY; PRAGMA cell_size_check = ON; PRAGMA cache_size = -2000; SELECT 1 FROM sqlite_schema"); err != nil {
		return err
	}
	return conn.SetAuthorizer(authorize)
}

func authorize(action sqlite3.AuthorizerActionCode, _, function, _, _ string) sqlite3.AuthorizerReturnCode {
	switch {
	case action == sqlite3.AUTH_SELECT, action == sqlite3.AUTH_READ:
		return sqlite3.AUTH_OK
	case action == sqlite3.AUTH_FUNCTION && slices.Contains(viewFunctions, strings.ToLower(function)):
		return sqlite3.AUTH_OK
	}
	return sqlite3.AUTH_DENY
}

// A budget interrupts a query whose cost is out of proportion to the file's size. The engine calls
// Err for each row and after every 1,000 instructions.
type budget struct {
	context.Context
	calls    int64     // of Err, until it fails
	deadline time.Time // for the few instructions that copy large values
}

func newBudget(fileSize int64) *budget {
	const slowestCard = 100_000 // bytes a second
	return &budget{
		Context:  context.Background(),
		calls:    1000 + min(fileSize/50, 200_000),
		deadline: time.Now().Add(5*time.Minute + time.Duration(fileSize/slowestCard)*time.Second),
	}
}

func (b *budget) refundStep() { b.calls++ }

func (b *budget) Err() error {
	b.calls--
	if b.calls < 0 || time.Until(b.deadline) < 0 {
		return context.DeadlineExceeded
	}
	return nil
}
