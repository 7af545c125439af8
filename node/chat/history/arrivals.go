package history

const recArrival = "arrival" // the highest Record.Arrival

// LastArrival returns the highest arrival number that is durable.
func (r *Records) LastArrival() (n uint64) {
	r.Read(recArrival, &n)
	return n
}

// NoteArrival numbers a received message, before its row is added to the tx. Numbers rise
// whatever the clock does. They also keep up with it, so that a node restored from a
// backup does not use those again that a client has passed.
func (r *Records) NoteArrival(t *Tx, m *Record) {
	if m.Out || m.Arch != nil || m.Remark() || m.Live() {
		return
	}
	r.arrival = max(r.arrival, r.LastArrival(), uint64(max(0, r.NowMS()))) + 1
	m.Arrival = r.arrival
	r.Set(t, recArrival, r.arrival)
}
