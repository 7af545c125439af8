package frame

import (
	"encoding/binary"

	"outrider/mesh/bundle"
	"outrider/mesh/routing"
)

// maxLeads is how many destinations one LEADS names.
const maxLeads = 256

type (
	// Leads says how good a carrier the sender is for some destinations.
	Leads struct {
		Ask   bool // the receiver is to answer where it is better
		Items []LeadItem
	}
	LeadItem struct {
		Tag  uint32 // hash, as in TAGS
		Lead routing.Lead
	}
	// Carry hands the right to spread a bundle that the receiver knows.
	Carry struct {
		ID   bundle.ID
		Word uint8
	}
)

// The values of Carry.Word. 1 to bundle.MaxBudget transfer that many replicas.
const (
	CarryInvite  = 0    // would you carry this?
	CarryHere    = 0x40 // answer: all of it is here
	CarryNo      = 0x41 // answer: not now, or I carry it already
	CarryUnknown = 0x42 // answer: I do not have the bundle that names it
)

func (Leads) kind() byte { return TypeLeads }
func (Carry) kind() byte { return TypeCarry }

func appendRouteFrame(dst []byte, f Frame) []byte {
	switch f := f.(type) {
	case Leads:
		dst = append(dst, BitIf(f.Ask, 1))
		for _, x := range f.Items {
			dst = append(binary.BigEndian.AppendUint32(dst, x.Tag), byte(x.Lead))
		}
	case Carry:
		dst = append(append(dst, f.ID[:]...), f.Word)
	default:
		return appendGather(dst, f)
	}
	return dst
}

func parseRouteFrame(kind byte, r *reader) Frame {
	switch kind {
	case TypeLeads:
		f := Leads{Ask: flags(r, 1) == 1}
		for len(r.data) > 0 && !r.bad && len(f.Items) < maxLeads {
			x := LeadItem{}
			if b := r.bytes(5); b != nil {
				x = LeadItem{binary.BigEndian.Uint32(b), routing.Lead(b[4])}
			}
			f.Items = append(f.Items, x)
		}
		return f
	case TypeCarry:
		f := Carry{ID: r.id(), Word: r.u8()}
		if f.Word > bundle.MaxBudget && (f.Word < CarryHere || f.Word > CarryUnknown) {
			r.bad = true
		}
		return f
	}
	return nil
}
