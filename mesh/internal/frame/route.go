package frame

import (
	"encoding/binary"

	"outrider/mesh/bundle"
	"outrider/mesh/routing"
)

// maxLeads is the most destinations in one LEADS frame.
const maxLeads = 256

type (
	// Leads advertises how good a carrier the sender is for some destinations.
	Leads struct {
		Ask   bool // asks the receiver to reply with the destinations for which it is better
		Items []LeadItem
	}
	// A LeadItem is the sender's rating as a carrier for one destination.
	LeadItem struct {
		Tag  uint32 // hash of the destination's tag, as in the TAGS frame
		Lead routing.Lead
	}
	// Carry negotiates the handover of replicas for a bundle that the receiver already knows. A
	// replica is the right to pass on one copy of the bundle.
	Carry struct {
		ID   bundle.ID
		Word uint8 // a Carry constant, or a number of replicas
	}
)

// The values of Carry.Word. 1 to bundle.MaxBudget transfer that many replicas.
const (
	CarryInvite  = 0    // asks whether the receiver would carry the bundle
	CarryHere    = 0x40 // reply: the sender has all of the data
	CarryNo      = 0x41 // reply: not now, or the sender carries it already
	CarryUnknown = 0x42 // reply: the sender lacks the bundle that refers to the data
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
