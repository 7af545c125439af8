package roster

// Urgent reports whether an encrypted object is of a kind that is sent ahead of all messages.
func (r *Roster) Urgent(payload []byte) bool {
	o, err := r.read(payload)
	return err == nil && o.Kind.Urgent()
}
