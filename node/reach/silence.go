package reach

import "time"

// SetSilence names what tells whether an interface is under radio silence. It comes before Measure.
func (n *Near) SetSilence(on func(link string) bool) { n.silent = on }

// SilenceChanged ends the links on silent interfaces, and looks for neighbours on the others.
func (r *Reach) SilenceChanged() {
	r.d.Near.radios.Wake()
	r.d.Near.changes.signal()
	r.gossip.Recheck()
	r.dialer.wakeUp()
}

// channelGate holds the queue of a broadcast channel while its interface is silent.
func (n *Near) channelGate(name string) func(int, bool) time.Duration {
	return func(int, bool) time.Duration {
		if n.silent(name) {
			return time.Minute
		}
		return 0
	}
}
