package broadcast

import "time"

// Under heavy loss, a repair by request and answer often fails, and nearly every item needs one for
// some neighbour. So urgent items are repeated more freely, and most positions are left to the next ones.

const (
	// heavyLoss is the loss, in per cent, from which a request or its answer fails a third of the time.
	heavyLoss = 18
	// From positionRepairLoad, in per cent and without files, positions are then requested at most
	// once in positionRepairPause. Where positions themselves are rarer than that, the pause is
	// positionRepairHolds times the longest wait for a busy holder, which grows with a frame's airtime.
	positionRepairHolds = 3
	positionRepairLoad  = 50
	positionRepairPause = 2 * time.Minute
)

// latestLossPercent is the loss, also while its average still lags.
func (m *meter) latestLossPercent() int { return max(m.lossPercent(), m.earlyLossPercent()) }

// queuesAreLong reports whether losses are likely to come from overload, which repetitions would add to.
func (e *Engine) queuesAreLong() bool { return e.meter.queue > 3*e.timing().frame }

// repeatsUrgentFreely is false in a crowd, where some neighbour nearly always lacks an item, and
// where more frames would collide with those of hidden nodes.
func (e *Engine) repeatsUrgentFreely() bool {
	mayCollide := e.spacer.afterSilence > 0
	return e.meter.latestLossPercent() >= heavyLoss && !e.queuesAreLong() && len(e.near.all) <= crowd && !mayCollide
}

// takePositionTurn returns when a position that is found missing now may be requested. To repair each
// would take several times the share of the channel that positions have. Some have no successor, so all get a turn.
func (e *Engine) takePositionTurn(now Time) Time {
	loss := e.meter.lossPercent()
	heard := e.meter.loadPercent(now) - e.meter.loadByClass(now)[File]
	busy := heard*100 >= positionRepairLoad*(100-loss) // lost frames have taken airtime too
	if e.cfg.Packet != nil || loss < heavyLoss || !busy {
		return now
	}
	if now >= e.positionsDue {
		e.positionsDue = now + max(positionRepairPause, positionRepairHolds*e.timing().hold)
	}
	return e.positionsDue
}
