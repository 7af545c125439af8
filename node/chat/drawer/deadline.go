package drawer

import "time"

// Deadline returns when Tend next has work, by Clock.Elapsed.
func (d *Drawers) Deadline() time.Duration {
	if d.shelf.Changed() {
		return 0
	}
	return time.Duration(d.due) * time.Second
}
