package index

// SetState changes the state of an entry, and adjusts the space that it is charged.
func (x *Index) SetState(slot uint32, s State) {
	e := x.Entry(slot)
	before := e.Cost()
	e.State = s
	x.Touch(e)
	x.mark(slot)
	x.charge(e, e.Cost()-before)
}

// SetKept records whether the payload of a purged or purging bundle is on disk.
func (x *Index) SetKept(slot uint32, on bool) {
	e := x.Entry(slot)
	before := e.Cost()
	e.Set(FlagKept, on)
	x.charge(e, e.Cost()-before)
}

func (x *Index) charge(e *Entry, n int64) {
	x.total += n
	if e.Is(FlagOwn) {
		x.own += n
		return
	}
	x.links.Peer(e.Ingress).Bytes += n
}

// Bytes returns the space that all entries are charged.
func (x *Index) Bytes() int64 { return x.total }

// OwnBytes returns the space that this node's own bundles are charged.
func (x *Index) OwnBytes() int64 { return x.own }

// OwnReserve returns the bytes that are reserved for this node's own bundles.
func (x *Index) OwnReserve() int64 { return x.env.Limits.Bytes * int64(x.env.Limits.Reserve) / 100 }

// RelayLimit returns the bytes that neighbours' bundles may take.
func (x *Index) RelayLimit() int64 { return x.env.Limits.Bytes - x.OwnReserve() }

// FreeKiB returns the space left for neighbours' bundles.
func (x *Index) FreeKiB() uint64 {
	return uint64(max(0, min(x.env.Limits.Bytes-x.Bytes(), x.RelayLimit()-(x.Bytes()-x.OwnBytes()))) >> 10)
}

// SpareRoom returns the bytes left for spare copies, which only a nearly empty store takes.
// A node on a shared channel takes none, because it broadcasts all that it holds.
func (x *Index) SpareRoom() int64 {
	const share = 8
	if x.Len() >= x.env.Limits.Known/share || x.links.AnyOnChannel() {
		return 0
	}
	return x.RelayLimit()/share - x.Bytes()
}
