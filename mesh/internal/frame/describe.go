package frame

import "outrider/mesh/bundle"

// A Description is what tools that watch links need of a frame.
type Description struct {
	Type    string // as in PROTOCOL.md
	Counted bool
	Num     uint64    // of a transfer
	ID      bundle.ID // of BUNDLE, BEGIN and PURGE
	Kind    bundle.Kind
	Durable []uint64 // of an ACK: transfers whose custody it accepts
	Age     uint32   // of a PURGE, in seconds
}

// maxDescribed bounds Description.Durable. No link has more unacknowledged transfers.
const maxDescribed = 4096

// Describe sums up a frame.
func Describe(f Frame) Description {
	kind := TypeOf(f)
	d := Description{Type: Name(kind), Counted: kind >= FirstCounted}
	switch f := f.(type) {
	case Bundle:
		d.Num, d.ID, d.Kind = f.Num, f.ID, f.Header.Kind
	case Begin:
		d.Num, d.ID, d.Kind = f.Num, f.ID, f.Header.Kind
	case Purge:
		d.Num, d.ID, d.Kind, d.Age = f.Num, f.ID, f.Record.Header.Kind, f.Record.Hop.Age
	case Ack:
		for _, r := range f.Runs {
			for n := r.First; r.Code == CodeDurable && n < r.First+r.Count && len(d.Durable) < maxDescribed; n++ {
				d.Durable = append(d.Durable, n)
			}
		}
	}
	return d
}
