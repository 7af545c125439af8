package roster

// Urgent reports whether a sealed object is of a kind that goes before all mail.
func (r *Roster) Urgent(payload []byte) bool {
	o, err := r.read(payload)
	return err == nil && o.Kind.Urgent()
}
