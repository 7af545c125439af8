package sim

// A faultPoint is a situation in which an injected fault takes effect. A fault that is planned
// but never takes effect tests nothing, so a run counts each in Stats.Struck.
type faultPoint int

const (
	killAtRest     faultPoint = iota // a crash while nothing is being written
	killInContact                    // a crash while a link is up
	killBeforeSync                   // a crash that loses a commit
	killAfterSync                    // a crash after a commit reached the disk, before it was acknowledged
	killAmidLeaves                   // a crash while chunks of a file are being written
	clockForgets                     // a restart that loses the time
	clockDrifts
	diskRefuses    // a write fails because the disk is full
	storeRefuses   // a small store drops a bundle
	partitionParts // a partition prevents a contact
	frameReplayed
	frameFlipped
	frameCut        // a frame is truncated
	secretInContact // the network secret changes while a link is up
	secretLost      // a link fails to transfer a new secret
	numFaultPoints
)

// countFault counts one occurrence of p if struck is true.
func (w *World) countFault(p faultPoint, struck bool) {
	if struck {
		w.count.Struck[p]++
	}
}
