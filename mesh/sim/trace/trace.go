// Package trace parses contact traces (who can reach whom, and when) and workloads (who
// sends to whom). It also computes two baselines: the best possible delivery, and the
// traffic of plain flooding.
package trace

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"
)

// Limits of what is read. They are stated in the help of outrider sim.
const (
	MaxNodes    = 4_000
	MaxContacts = 5_000_000
	MaxMessages = 1_000_000
	maxLine     = 4_096   // bytes
	maxFile     = 1 << 30 // bytes, unpacked
)

// A Trace is a list of contacts. Times are as written: seconds count from
// whatever the file's zero is, clock times from midnight, dates from 1970.
type Trace struct {
	Names    []string  // of the nodes, which are numbers everywhere else
	Contacts []Contact // in the order of their beginning; those of one pair do not overlap
	Times    TimeForm
	Notes    []string // what was assumed in reading it and its workload

	byKey map[string]int
}

// A Contact is a time in which two nodes can send to each other.
type Contact struct {
	A, B     int // A < B
	Up, Down time.Duration
}

// Span is from the first contact's beginning to the last one's end.
func (t *Trace) Span() (from, until time.Duration) {
	if len(t.Contacts) == 0 {
		return 0, 0
	}
	from = t.Contacts[0].Up
	for _, c := range t.Contacts {
		until = max(until, c.Down)
	}
	return from, until
}

// Window returns the contacts between two moments, cut there.
func (t *Trace) Window(from, until time.Duration) *Trace {
	out := *t
	out.Contacts = nil
	for _, c := range t.Contacts {
		if c.Up, c.Down = max(c.Up, from), min(c.Down, until); c.Up < c.Down {
			out.Contacts = append(out.Contacts, c)
		}
	}
	out.order()
	return &out
}

func (t *Trace) order() {
	slices.SortFunc(t.Contacts, func(a, b Contact) int {
		return cmp.Or(cmp.Compare(a.Up, b.Up), cmp.Compare(a.A, b.A), cmp.Compare(a.B, b.B))
	})
}

// change is one line of a trace: a pair comes into reach or leaves it.
type change struct {
	a, b int
	at   time.Duration
	up   bool
	line int
}

// Read reads a trace. What cannot be read in one way only is an error that
// names the line and the reason.
func Read(in io.Reader) (*Trace, error) {
	r, err := newRows(in)
	if err != nil {
		return nil, err
	}
	places, times := r.contactPlaces(), 0
	if places != nil {
		times = places[0]
	}
	if err := r.readDates(times); err != nil {
		return nil, err
	}
	t := &Trace{byKey: map[string]int{}, Notes: r.notes}
	var list []change
	for {
		fields, err := r.next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, err
		}
		c, err := t.change(r, fields, places)
		if err != nil {
			return nil, r.wrong("%w", err)
		}
		if list = append(list, c); len(list) > 2*MaxContacts {
			return nil, r.wrong("more than %d contacts", MaxContacts)
		}
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("there is no contact in it: each line has a time, two nodes, and up or down")
	}
	t.number(list)
	if err := t.join(list); err != nil {
		return nil, err
	}
	return t, nil
}

func (t *Trace) change(r *rows, fields []string, places []int) (c change, err error) {
	// The ONE simulator writes "time CONN a b up".
	if len(fields) == 5 && fields[1] == "CONN" {
		fields = append(fields[:1:1], fields[2:]...)
	} else if places != nil && len(fields) > slices.Max(places) && len(fields) <= len(r.header) {
		fields = []string{fields[places[0]], fields[places[1]], fields[places[2]], fields[places[3]]}
	}
	if len(fields) != 4 {
		return c, fmt.Errorf("%d columns; a line has four: a time, two nodes, and up or down", len(fields))
	}
	if c.at, err = t.Times.parse(r.date(fields[0]), r.scan.Separator != ','); err != nil {
		return c, err
	}
	if c.up, err = parseState(fields[3]); err != nil {
		return c, err
	}
	for i, p := range []*int{&c.a, &c.b} {
		if *p, err = t.node(fields[i+1]); err != nil {
			return c, err
		}
	}
	if c.a == c.b {
		return c, fmt.Errorf("%s is in contact with itself", fields[1])
	}
	c.line = r.line
	return c, nil
}

// node numbers a name in the order of first use.
func (t *Trace) node(name string) (int, error) {
	key := nodeKey(name)
	if key == "" {
		return 0, fmt.Errorf("a node has no name")
	}
	n, ok := t.byKey[key]
	if !ok {
		if n = len(t.Names); n == MaxNodes {
			return 0, fmt.Errorf("more than %d nodes", MaxNodes)
		}
		t.byKey[key] = n
		t.Names = append(t.Names, name)
	}
	return n, nil
}

// Node finds a node by its name.
func (t *Trace) Node(name string) (int, bool) {
	n, ok := t.byKey[nodeKey(name)]
	return n, ok
}

// number gives the nodes numbers that depend on their names alone, so that the
// order of lines makes no difference.
func (t *Trace) number(list []change) {
	order := make([]int, len(t.Names))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return compareNames(nodeKey(t.Names[a]), nodeKey(t.Names[b])) })
	names, now := make([]string, len(order)), make([]int, len(order))
	for i, was := range order {
		names[i], now[was] = t.Names[was], i
		t.byKey[nodeKey(names[i])] = i
	}
	t.Names = names
	for i := range list {
		c := &list[i]
		c.a, c.b = now[c.a], now[c.b]
		if c.a > c.b {
			c.a, c.b = c.b, c.a
		}
	}
}

// join makes contacts of the changes of each pair.
func (t *Trace) join(list []change) error {
	end := list[0].at
	for _, c := range list {
		end = max(end, c.at)
	}
	slices.SortStableFunc(list, func(a, b change) int {
		return cmp.Or(cmp.Compare(a.a, b.a), cmp.Compare(a.b, b.b), cmp.Compare(a.at, b.at))
	})
	for len(list) > 0 {
		n := 1
		for n < len(list) && list[n].a == list[0].a && list[n].b == list[0].b {
			n++
		}
		if err := t.joinPair(list[:n], end); err != nil {
			return err
		}
		list = list[n:]
	}
	t.order()
	return nil
}

// joinPair counts how many contacts of a pair stand. Where several overlap, as
// when the logs of both nodes are in one file, they are one.
func (t *Trace) joinPair(list []change, end time.Duration) error {
	stand, from := 0, time.Duration(0)
	var up, down, twice change
	for i := 0; i < len(list); {
		at, ups, downs := list[i].at, 0, 0
		for ; i < len(list) && list[i].at == at; i++ {
			if list[i].up {
				ups, up = ups+1, list[i]
			} else {
				downs, down = downs+1, list[i]
			}
		}
		if downs > stand+ups {
			return t.fault(down, "goes down and was not up; write an up at the beginning for what stands then")
		}
		if downs < stand {
			stand += ups - downs
		} else { // what stood has ended, whatever begins now
			t.add(list[0], from, at, stand > 0)
			stand, from, twice = stand+ups-downs, at, change{}
		}
		if ups > 0 && stand > 1 {
			twice = up
		}
	}
	if stand > 0 && twice.line > 0 {
		return t.fault(twice, "comes up once more than it goes down; write one down for each up")
	}
	t.add(list[0], from, end, stand > 0) // the trace ends before the contact
	return nil
}

func (t *Trace) add(pair change, from, until time.Duration, stood bool) {
	if stood && from < until {
		t.Contacts = append(t.Contacts, Contact{A: pair.a, B: pair.b, Up: from, Down: until})
	}
}

func (t *Trace) fault(c change, what string) error {
	return fmt.Errorf("line %d: the contact of %s and %s %s", c.line, t.Names[c.a], t.Names[c.b], what)
}
