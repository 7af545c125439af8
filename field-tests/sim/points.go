package sim

// A point is where a fault strikes. A fault that is drawn and never strikes proves
// nothing, so a run counts them.
type point int

const (
	killAtRest point = iota
	killInContact
	killBeforeSync
	killAfterSync
	killAmidLeaves
	clockForgets
	clockDrifts
	diskRefuses
	storeRefuses
	partitionParts
	frameReplayed
	frameFlipped
	frameCut
	secretInContact
	secretLost
	points
)

func (w *World) strike(p point, struck bool) {
	if struck {
		w.count.Struck[p]++
	}
}
