package frame

import "outrider/mesh/bundle"

// A Description summarises a frame for tools that trace links.
type Description struct {
	Type    string    // the frame's name in PROTOCOL.md
	Counted bool      // the type is FirstCounted or higher
	Num     uint64    // transfer number
	ID      bundle.ID // set for BUNDLE, BEGIN and PURGE
	Kind    bundle.Kind
	Durable []uint64 // for ACK: the transfers whose bundles the sender has stored durably
	Age     uint32   // for PURGE: the record's age in seconds
}

// maxDescribed bounds Description.Durable. No link has more unacknowledged transfers.
const maxDescribed = 4096

// Describe summarises a frame.
func Describe(f Frame) Description {
	kind := TypeOf(f)
	d := Description{Type: Name(kind), Counted: kind >= FirstCounted}
	switch f := f.(type) {
	case Bundle:
		d.Num = f.Num
		d.ID = f.ID
		d.Kind = f.Header.Kind
	case Begin:
		d.Num = f.Num
		d.ID = f.ID
		d.Kind = f.Header.Kind
	case Purge:
		d.Num = f.Num
		d.ID = f.ID
		d.Kind = f.Record.Header.Kind
		d.Age = f.Record.Hop.Age
	case Ack:
		for _, r := range f.Runs {
			for n := r.First; r.Code == CodeDurable && n < r.First+r.Count && len(d.Durable) < maxDescribed; n++ {
				d.Durable = append(d.Durable, n)
			}
		}
	}
	return d
}
