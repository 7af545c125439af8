// Package trace parses contact traces (who can reach whom, and when) with Read, and workloads
// (who sends to whom) with ReadLoad. Paths computes two baselines: the best possible delivery,
// and the traffic of plain flooding.
package trace

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"
)

// Limits of input files. The help of outrider sim states them.
const (
	MaxNodes    = 4_000
	MaxContacts = 5_000_000
	MaxMessages = 1_000_000
	maxLine     = 4_096   // bytes
	maxFile     = 1 << 30 // bytes, after decompression
)

// A Trace is a list of contacts. Times keep the file's origin: seconds count from its zero,
// clock times from midnight, and dates from 1970.
type Trace struct {
	Names    []string  // node names; elsewhere a node is its index here
	Contacts []Contact // sorted by start; those of one pair do not overlap
	Times    TimeForm
	Notes    []string // assumptions made while reading the trace and its workload

	byKey map[string]int
}

// A Contact is a period in which two nodes can send to each other.
type Contact struct {
	A, B     int // A < B
	Up, Down time.Duration
}

// Span returns the start of the first contact and the end of the last.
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

// Window returns the trace with its contacts clipped to the given period.
func (t *Trace) Window(from, until time.Duration) *Trace {
	out := *t
	out.Contacts = nil
	for _, c := range t.Contacts {
		c.Up, c.Down = max(c.Up, from), min(c.Down, until)
		if c.Up < c.Down {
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

// A change is one line of a trace: a pair of nodes comes into range or leaves it.
type change struct {
	a, b int
	at   time.Duration
	up   bool
	line int
}

// Read reads a trace. Malformed or ambiguous input yields an error with the line and the reason.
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
			return nil, r.lineError("%w", err)
		}
		list = append(list, c)
		if len(list) > 2*MaxContacts {
			return nil, r.lineError("more than %d contacts", MaxContacts)
		}
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("there is no contact in it: each line has a time, two nodes, and up or down")
	}
	t.renumber(list)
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

// node returns a name's number, assigning numbers in the order of first use.
func (t *Trace) node(name string) (int, error) {
	key := nodeKey(name)
	if key == "" {
		return 0, fmt.Errorf("a node has no name")
	}
	n, ok := t.byKey[key]
	if !ok {
		n = len(t.Names)
		if n == MaxNodes {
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

// renumber numbers the nodes by their sorted names, so that the order of lines does not matter.
func (t *Trace) renumber(list []change) {
	order := make([]int, len(t.Names))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return compareNames(nodeKey(t.Names[a]), nodeKey(t.Names[b])) })
	names, newIndex := make([]string, len(order)), make([]int, len(order))
	for i, oldIndex := range order {
		names[i], newIndex[oldIndex] = t.Names[oldIndex], i
		t.byKey[nodeKey(names[i])] = i
	}
	t.Names = names
	for i := range list {
		c := &list[i]
		c.a, c.b = newIndex[c.a], newIndex[c.b]
		if c.a > c.b {
			c.a, c.b = c.b, c.a
		}
	}
}

// join turns the changes of each pair into contacts.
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

// joinPair turns one pair's changes into contacts. It merges overlapping contacts, which occur
// when the file combines both nodes' logs.
func (t *Trace) joinPair(list []change, end time.Duration) error {
	open, from := 0, time.Duration(0)
	var up, down, extraUp change
	for i := 0; i < len(list); {
		at := list[i].at
		ups := 0
		downs := 0
		for ; i < len(list) && list[i].at == at; i++ {
			if list[i].up {
				ups, up = ups+1, list[i]
			} else {
				downs, down = downs+1, list[i]
			}
		}
		if downs > open+ups {
			return t.fault(down, "goes down and was not up; write an up at the beginning for what stands then")
		}
		if downs < open {
			open += ups - downs
		} else { // the open contacts have ended, even if another begins now
			t.add(list[0], from, at, open > 0)
			open = open + ups - downs
			from = at
			extraUp = change{}
		}
		if ups > 0 && open > 1 {
			extraUp = up
		}
	}
	if open > 0 && extraUp.line > 0 {
		return t.fault(extraUp, "comes up once more than it goes down; write one down for each up")
	}
	t.add(list[0], from, end, open > 0) // the trace ends before the contact
	return nil
}

func (t *Trace) add(pair change, from, until time.Duration, wasOpen bool) {
	if wasOpen && from < until {
		t.Contacts = append(t.Contacts, Contact{A: pair.a, B: pair.b, Up: from, Down: until})
	}
}

func (t *Trace) fault(c change, what string) error {
	return fmt.Errorf("line %d: the contact of %s and %s %s", c.line, t.Names[c.a], t.Names[c.b], what)
}
