package trace

import (
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"
)

// A Message is one entry of a workload.
type Message struct {
	At       time.Duration
	From, To int
	Size     int           // bytes
	TTL      time.Duration // lifetime; 0 if the workload gives none
}

// Limits of a message.
const (
	MaxSize = 100_000_000 // bytes
	MinTTL  = time.Minute
	MaxTTL  = 30 * 24 * time.Hour // no standard network carries messages for longer
)

// A column is a field of a workload file. columnWords lists the header names of each.
type column int

const (
	colID column = iota
	colTime
	colFrom
	colTo
	colSize
	colTTL
	columns
)

var columnWords = [columns][]string{
	{"id", "message", "msg"},
	{"time", "time_s", "at", "sent"},
	{"from", "source", "src", "sender", "author"},
	{"to", "destination", "dst", "dest", "recipient", "reader"},
	{"size_bytes", "size", "bytes", "size_b"},
	{"ttl_s", "ttl", "lifetime", "lifetime_s"},
}

// ReadLoad reads a workload for the trace t. Each line has an ID, a time, the sender, the
// recipient, the size in bytes and optionally the lifetime. A header may reorder the columns.
func ReadLoad(in io.Reader, t *Trace) ([]Message, error) {
	r, err := newRows(in)
	if err != nil {
		return nil, err
	}
	place, err := columnIndexes(r)
	if err != nil {
		return nil, err
	}
	if err := r.readDates(place[colTime]); err != nil {
		return nil, err
	}
	if len(r.notes) > 0 {
		t.Notes = append(t.Notes, r.notes...)
	}
	var list []Message
	for {
		fields, err := r.next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, err
		}
		m, err := message(r, fields, place, t)
		if err != nil {
			return nil, r.lineError("%w", err)
		}
		list = append(list, m)
		if len(list) > MaxMessages {
			return nil, r.lineError("more than %d messages", MaxMessages)
		}
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("there is no message in it: each line has an id, a time, from, to, a size in bytes and a lifetime")
	}
	slices.SortStableFunc(list, func(a, b Message) int { return cmp.Compare(a.At, b.At) })
	return list, nil
}

// columnIndexes returns the position of each column, or -1 for a missing one.
func columnIndexes(r *rows) (p [columns]int, err error) {
	if r.header == nil {
		for i := range p {
			p[i] = i
		}
		return p, nil
	}
	for c := range p {
		p[c] = r.find(columnWords[c])
		if p[c] < 0 && column(c) != colID && column(c) != colTTL {
			return p, r.lineError("no column is called %q; the header names id, time_s, from, to, size_bytes and ttl_s", columnWords[c][0])
		}
	}
	return p, nil
}

func message(r *rows, fields []string, place [columns]int, t *Trace) (m Message, err error) {
	get := func(c column) string {
		if i := place[c]; i >= 0 && i < len(fields) {
			return fields[i]
		}
		return ""
	}
	if get(colSize) == "" || len(fields) > max(int(columns), len(r.header)) {
		return m, fmt.Errorf("%d columns; a line has an id, a time, from, to, a size in bytes and a lifetime", len(fields))
	}
	if m.At, err = t.Times.parse(r.date(get(colTime)), r.scan.Separator != ','); err != nil {
		return m, err
	}
	for _, end := range []struct {
		c column
		n *int
	}{{colFrom, &m.From}, {colTo, &m.To}} {
		ok := false
		if *end.n, ok = t.Node(get(end.c)); !ok {
			return m, fmt.Errorf("the trace has no node %q", get(end.c))
		}
	}
	if m.From == m.To {
		return m, fmt.Errorf("%s writes to itself", get(colFrom))
	}
	if m.Size, err = strconv.Atoi(get(colSize)); err != nil || m.Size < 1 || m.Size > MaxSize {
		return m, fmt.Errorf("%q is no size; write 1 to %d bytes as a number", get(colSize), MaxSize)
	}
	if ttl := get(colTTL); ttl != "" {
		if m.TTL, err = parseTTL(ttl); err != nil {
			return m, err
		}
	}
	return m, nil
}

// parseTTL parses a number of seconds, or a duration with a unit.
func parseTTL(s string) (time.Duration, error) {
	d, err := time.ParseDuration(s)
	if n, nerr := strconv.ParseUint(s, 10, 32); nerr == nil {
		d, err = time.Duration(n)*time.Second, nil
	}
	if err != nil || d < MinTTL || d > MaxTTL {
		return 0, fmt.Errorf("%q is no lifetime; write 60 to %d seconds, or 90m or 6h", s, int64(MaxTTL/time.Second))
	}
	return d, nil
}

// drawnEvery is the interval between the messages that Draw generates.
const drawnEvery = 30 * time.Second

// Draw generates a workload with one message every 30 s, between two random nodes. 70 % have 1
// kB, 22 % 5 to 20 kB, 6 % 50 to 150 kB and 2 % 500 kB.
func (t *Trace) Draw(seed uint64) []Message {
	r := rand.New(rand.NewPCG(seed, 0x6c6f6164))
	from, until := t.Span()
	var list []Message
	for at := from; at < until && len(list) < MaxMessages; at += drawnEvery {
		m := Message{At: at, From: r.IntN(len(t.Names)), To: r.IntN(len(t.Names) - 1), Size: 1000}
		if m.To >= m.From {
			m.To++
		}
		switch d := r.IntN(100); {
		case d < 2:
			m.Size = 500_000
		case d < 8:
			m.Size = 50_000 + r.IntN(100_001)
		case d < 30:
			m.Size = 5_000 + r.IntN(15_001)
		}
		list = append(list, m)
	}
	return list
}
