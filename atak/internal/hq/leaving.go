package hq

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"outrider/atak/cot"
	"outrider/atak/object"
)

const (
	// leaveWait is how long Leave waits for the server, and again for the feed's queue.
	leaveWait = 5 * time.Second
	leavePoll = 50 * time.Millisecond

	abandonedRemark = "Its gateway is disconnected. It may still be active, and neither changes nor its end will follow from that gateway."
)

// Leave ends Run for a feed that is being removed. The server and the senders are told that the
// exported emergencies are on their own, and the imported ones are marked. Call it while the feed runs.
func (em *Emergencies) Leave(ctx context.Context) {
	done := make(chan struct{})
	select {
	case em.leaving <- done:
	case <-ctx.Done():
		return
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
}

func (em *Emergencies) leave(ctx context.Context, exports *emergencyExports) {
	em.imports.leave()
	_, err := em.step(ctx, exports) // marks the imports, and sends what is due
	conn := em.conn.Load()
	exports.conn = conn
	warned := exports.warnServer()
	serverKnows := false
	if conn != nil && len(exports.transmissions) > 0 {
		serverKnows = await(ctx, conn.Checkpoint()) && warned
	}
	if err != nil {
		return // the gateway user can send nothing
	}
	exports.warnSenders(ctx, serverKnows)
	await(ctx, func() bool {
		_, own, err := exports.host.Emergencies(ctx)
		return err != nil || !slices.ContainsFunc(own, em.imports.lacksMark)
	})
}

// await reports whether a condition has become true within leaveWait.
func await(ctx context.Context, condition func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, leaveWait)
	defer cancel()
	for !condition() {
		select {
		case <-time.After(leavePoll):
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// warnIfLockedOut warns the server once the gateway user has been unavailable for a while, as after
// a revocation. Each new connection gets the warning once.
func (ex *emergencyExports) warnIfLockedOut() {
	if ex.conn != ex.warned && time.Since(ex.stepped) >= outageNotice && ex.warnServer() {
		ex.warned = ex.conn
	}
}

// warnServer says that no news of the active emergencies will follow. It sends no end, which would
// be false. It needs no host, and reports whether the connection has taken all events.
func (ex *emergencyExports) warnServer() bool {
	if ex.conn == nil {
		return false
	}
	for _, x := range ex.active {
		t, now := ex.transmission(x.UID), ex.config.Now()
		if t.yields(x.Version) {
			continue // another gateway has newer news
		}
		text := "The " + x.title() + " from " + x.Name + " is UNCONFIRMED. " + abandonedRemark + " Ask " + x.Name + " by other means, and have it removed here once it is over."
		events := []cot.Event{ex.chat(x, text)}
		if t.marker.UID != "" {
			events = append(events, abandoned(dated(t.marker, now, t.marker.Stale)))
		}
		if !ex.write(t, t.version, events) {
			return false
		}
		t.conn = nil // if the gateway user returns, the emergency is sent anew
	}
	return true
}

// abandoned returns a marker that tells the server's users that it will not be updated.
func abandoned(e cot.Event) cot.Event {
	remarks := abandonedRemark
	if old := e.Find("remarks"); old != nil {
		remarks = strings.TrimSpace(remarks + "\n" + old.Text)
	}
	e = withElement(e, cot.E("contact", "callsign", object.UnconfirmedLabel+e.Callsign()))
	return withElement(e, cot.Element{Name: "remarks", Text: remarks})
}

// warnSenders informs those whose emergency the server has, or waits for.
func (ex *emergencyExports) warnSenders(ctx context.Context, serverKnows bool) {
	for id, x := range ex.table.all() {
		text := "This gateway is disconnected from the TAK server. "
		switch {
		case x.Told == 0: // its sender expects nothing
			continue
		case x.Ended != 0 && ex.transmission(x.UID).ends > 0:
			continue
		case x.Ended != 0:
			text += "The end of your " + x.title() + " may NOT have reached it."
		case x.owesEnd() && serverKnows:
			text += "Neither changes of your " + x.title() + " nor its end will reach it, and everybody there was sent a warning of that."
		case x.owesEnd():
			text += "Neither changes of your " + x.title() + " nor its end will reach it, and nobody there may know that."
		case x.Told&toldWaiting != 0:
			text += "Your " + x.title() + " was NOT forwarded."
		default:
			continue
		}
		once := "hq-" + digest(id, strconv.FormatInt(ex.config.Now().UnixMilli(), 10), text) // it may be disconnected again
		if _, err := ex.host.SendText(ctx, x.Sender, text+" Reach headquarters by other means.", once); err == nil {
			x.Told |= toldCutOff
			ex.table.set(id, *x)
		}
	}
}
