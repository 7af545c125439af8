// Package metrics exports a node's metrics for Prometheus. Add values to a Set, and serve it
// with a Server.
//
// Table lists every metric. Tests check METRICS.md, and the dashboard and alert rules in
// node/dist, against it. Only metrics in the table can be written, and all of them always are,
// so a missing series means that the node is down.
//
// Names begin with outrider_ and use base units. Labels give link classes, precedences and
// reasons; no label ever identifies a node, a user, a room or an address. Data about single
// neighbours is in `outrider node links` and `outrider top`, which only the operator can run.
//
// The package writes Prometheus' exposition format 0.0.4 itself. The client library would add
// 815 kB to the binary, and its registry would be unused, since every component keeps its own
// counters.
//
// Nothing listens unless metrics.listen is set, because any user of the machine can connect to
// loopback. The Host header is checked, so that web pages cannot read the metrics either.
// Delivery delay is measured by a bundle's age, which a wrong clock does not affect.
//
// At most 16 connections are open at once. A response has about 100 lines and 9 kB.
package metrics

import (
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
)

// A Kind is a Prometheus metric type.
type Kind string

// The kinds.
const (
	Counter   Kind = "counter"
	Gauge     Kind = "gauge"
	Histogram Kind = "histogram"
)

// A Metric is the definition of one metric in Table.
type Metric struct {
	Name   string
	Kind   Kind
	Labels []string
	Help   string // one sentence, with the unit
}

// A Set holds the values of a node's metrics at one moment. The zero value is ready to use.
// Methods panic if the name or the number of labels does not match Table, since that is a
// programming error.
type Set struct {
	samples map[string][]sample
}

type sample struct {
	labels []string
	value  float64
	hist   *Buckets
}

// Buckets is a histogram with non-cumulative counts. Counts[i] is the number of values in the
// bucket with upper bound Bounds[i], and the last count is for values above all bounds.
type Buckets struct {
	Bounds []float64
	Counts []uint64 // one more than Bounds
	Sum    float64
}

// Add adds a sample of a counter or gauge. labels are the label values, in the order of Table.
func (s *Set) Add(name string, value float64, labels ...string) {
	m := find(name)
	if m.Kind == Histogram {
		panic("metrics: " + name + " is a histogram")
	}
	s.put(m, sample{labels: labels, value: value})
}

// AddHistogram adds a sample of a histogram.
func (s *Set) AddHistogram(name string, b Buckets, labels ...string) {
	m := find(name)
	if m.Kind != Histogram || len(b.Counts) != len(b.Bounds)+1 {
		panic("metrics: " + name + " is no histogram, or has the wrong number of buckets")
	}
	s.put(m, sample{labels: labels, hist: &b})
}

// Bool returns 1 for true and 0 for false.
func Bool(v bool) float64 {
	if v {
		return 1
	}
	return 0
}

func (s *Set) put(m Metric, v sample) {
	if len(v.labels) != len(m.Labels) {
		panic(fmt.Sprintf("metrics: %s has %d labels, not %d", m.Name, len(m.Labels), len(v.labels)))
	}
	if s.samples == nil {
		s.samples = map[string][]sample{}
	}
	s.samples[m.Name] = append(s.samples[m.Name], v)
}

func find(name string) Metric {
	for _, m := range Table {
		if m.Name == name {
			return m
		}
	}
	panic("metrics: " + name + " is not in the table")
}

// Missing returns the names of the metrics in Table that have no sample in s.
func (s *Set) Missing() (names []string) {
	for _, m := range Table {
		if len(s.samples[m.Name]) == 0 {
			names = append(names, m.Name)
		}
	}
	return names
}

// WriteTo writes the set in the order of the table.
func (s *Set) WriteTo(w io.Writer) (int64, error) {
	var b strings.Builder
	b.Grow(16 << 10) // enough for a typical response
	for _, m := range Table {
		list := s.samples[m.Name]
		if len(list) == 0 {
			continue
		}
		fmt.Fprintf(&b, "# HELP %s %s\n# TYPE %s %s\n", m.Name, escapeHelp(m.Help), m.Name, m.Kind)
		for _, v := range list {
			v.write(&b, m)
		}
	}
	n, err := io.WriteString(w, b.String())
	return int64(n), err
}

func (v sample) write(b *strings.Builder, m Metric) {
	if v.hist == nil {
		writeLine(b, m.Name, m.Labels, v.labels, "", v.value)
		return
	}
	var sum uint64
	for i, n := range v.hist.Counts {
		sum += n
		bound := "+Inf"
		if i < len(v.hist.Bounds) {
			bound = formatFloat(v.hist.Bounds[i])
		}
		writeLine(b, m.Name+"_bucket", m.Labels, v.labels, bound, float64(sum))
	}
	writeLine(b, m.Name+"_sum", m.Labels, v.labels, "", v.hist.Sum)
	writeLine(b, m.Name+"_count", m.Labels, v.labels, "", float64(sum))
}

// writeLine writes one sample line. le is the bound of a histogram bucket, or empty.
func writeLine(b *strings.Builder, name string, labels, values []string, le string, v float64) {
	b.WriteString(name)
	var parts []string
	for i, l := range labels {
		parts = append(parts, l+`="`+escapeLabel(values[i])+`"`)
	}
	if le != "" {
		parts = append(parts, `le="`+le+`"`)
	}
	if len(parts) > 0 {
		b.WriteString("{" + strings.Join(parts, ",") + "}")
	}
	b.WriteString(" " + formatFloat(v) + "\n")
}

func formatFloat(v float64) string {
	switch {
	case math.IsNaN(v):
		return "NaN"
	case math.IsInf(v, 1):
		return "+Inf"
	case math.IsInf(v, -1):
		return "-Inf"
	}
	return strconv.FormatFloat(v, 'g', -1, 64)
}

var (
	escapeHelp  = strings.NewReplacer(`\`, `\\`, "\n", `\n`).Replace
	escapeLabel = strings.NewReplacer(`\`, `\\`, "\n", `\n`, `"`, `\"`).Replace
)

// Markdown returns Table as the Markdown table in METRICS.md.
func Markdown() string {
	var b strings.Builder
	b.WriteString("| name | kind | labels | meaning |\n|---|---|---|---|\n")
	for _, m := range Table {
		labels := "-"
		if len(m.Labels) > 0 {
			labels = "`" + strings.Join(m.Labels, "`, `") + "`"
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", m.Name, m.Kind, labels, m.Help)
	}
	return b.String()
}
