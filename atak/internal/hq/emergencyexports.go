package hq

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"math"
	"strconv"
	"time"

	"outrider/atak/board"
	"outrider/atak/cot"
	"outrider/atak/internal/uplink"
	"outrider/atak/object"
	"outrider/atak/stream"
)

const (
	// repeatInterval is for clients that connect later to a server that repeats nothing.
	repeatInterval = 30 * time.Second
	staleRepeats   = 3                // an event stays valid while fewer repetitions than this are lost
	endRepeats     = 20               // how often an end is sent; after that, once on each new connection
	endLife        = 24 * time.Hour   // for which an end that was sent is remembered
	outageNotice   = 15 * time.Second // a sender is not told of a shorter outage

	// TAK Server repeats the first version of an alert. One that has moved far is cancelled and raised again.
	replaceMetres   = 100
	replaceInterval = time.Minute

	// versionElement lets a gateway recognise an outdated or a newer state in what the server sends.
	versionElement = "__emergency"
)

// A progress is a set of things that a sender has been told about an emergency.
type progress uint8

const (
	toldWithheld progress = 1 << iota
	toldWaiting
	toldSent
	toldSentAfterOutage
	toldStopped
	toldCutOff
	toldUnrouted
)

// An export is the stored state of an emergency that has left, or whose sender was told why not.
type export struct {
	UID, Sender, Name string
	MarkerType        string // empty if no marker has left
	Message           string // the text of a MEDEVAC, in the history; empty for an alert
	Episode, Version  uint64
	Left              bool
	LeftBefore        bool // an earlier episode has left
	Inherited         bool // an earlier release may have sent this alert
	FromServer        bool // it was heard from the server, so it never goes there
	Told              progress

	Raised, Expires, Ended int64 // Unix times by the node's clock; Ended is 0 while it is active
}

// owesEnd reports whether the server may have the emergency from this node.
func (x *export) owesEnd() bool { return x.Left || x.Inherited }

// title names the emergency for people.
func (x *export) title() string {
	form := "SOS"
	if x.Message != "" {
		form = "MEDEVAC"
	}
	return form + " of " + time.Unix(x.Raised, 0).UTC().Format("15:04") + " UTC"
}

// A transmission is what this run has sent and heard about one uid.
type transmission struct {
	conn     *uplink.Conn // that took the last event
	version  uint64
	episode  uint64
	marker   cot.Event // the last that was sent
	text     string
	sent     time.Time
	changed  time.Time // when the version was first sent
	replaced time.Time
	ends     int // how often the end was sent

	arrived func() bool // reports that the server has read the active emergency; nil until it is written
	written time.Time   // when conn first took it

	outdated bool // the server still has an earlier state
	newer    echo // from another gateway
}

// An echo is the state of an emergency that a gateway has sent.
type echo struct {
	version uint64
	ended   bool
	heard   time.Time
}

// yields reports whether another gateway knows better. Its end holds, but it may fail while it repeats.
func (t *transmission) yields(version uint64) bool {
	stands := t.newer.ended || time.Since(t.newer.heard) < staleRepeats*repeatInterval
	return t.newer.version > version && stands
}

// emergencyExports sends the network's emergencies and their ends. It needs no election: two gateways
// send the same uid, and either may be the only one that has the emergency.
type emergencyExports struct {
	config        EmergencyConfig
	transmissions map[string]*transmission // by uid
	connected     time.Time                // when a step last had a connection, or the start

	// These outlast the host, so that the server can be warned without it.
	active  []*export // the active emergencies that the server may have
	stepped time.Time
	warned  *uplink.Conn // that has had the warning since the last step

	// These hold during a step.
	host  EmergencyHost
	table table[export]
	conn  *uplink.Conn // nil while the server is unreachable
}

func newEmergencyExports(c EmergencyConfig) *emergencyExports {
	return &emergencyExports{config: c, transmissions: map[string]*transmission{}, connected: time.Now()}
}

// hear takes a gateway's event, or the server's repetition of one. It reports whether a correction is due.
func (ex *emergencyExports) hear(e *cot.Event) bool {
	uid := e.UID
	if e.Type == board.Deletion {
		uid = e.Find("link").Attr("uid")
	}
	version, err := strconv.ParseUint(e.Find(versionElement).Attr("version"), 10, 64)
	ended := e.Type == object.Cancel || e.Type == board.Deletion
	t := ex.transmissions[uid]
	switch {
	case t == nil || err != nil:
	case version > t.version && version >= t.newer.version:
		t.newer = echo{version, ended, time.Now()}
	case version < t.version && ended && t.ends == 0: // an earlier end has removed the active one
		t.sent = time.Time{}
		return true
	case version < t.version && !ended && time.Since(t.changed) > emergencyPoll: // or it may have crossed the change
		t.outdated = t.ends > 0 || object.IsAlert(e.Type) && isElsewhere(e, &t.marker)
		return t.outdated
	}
	return false
}

func isElsewhere(a, b *cot.Event) bool {
	const metresPerDegree = 111_000
	north, east := a.Point.Lat-b.Point.Lat, (a.Point.Lon-b.Point.Lon)*math.Cos(a.Point.Lat*math.Pi/180)
	return a.Type != b.Type || math.Hypot(north, east)*metresPerDegree > replaceMetres
}

// step sends what is due, and reports whether more will be due without an event.
func (ex *emergencyExports) step(ctx context.Context, host EmergencyHost, conn *uplink.Conn, all []Emergency) (busy bool) {
	if conn != nil || ex.conn != nil {
		ex.connected = time.Now()
	}
	ex.host, ex.conn = host, conn
	ex.active, ex.warned = nil, nil
	ex.stepped = time.Now()
	ex.table = table[export]{host.Store(), "emergencies/" + ex.config.Server}
	exports, listed := ex.table.all(), map[string]Emergency{}
	for _, e := range all {
		listed[e.ID] = e
		if !e.Ended {
			ex.update(ctx, e, exports)
		}
	}
	inUse, activeAtServer := map[string]bool{}, map[string]bool{} // by uid
	for id, x := range exports {
		inUse[x.UID] = true
		e, isListed := listed[id]
		hidden := !isListed && x.Ended == 0 && ex.config.Now().Unix() < x.Expires && !ex.isRecalled(ctx, x)
		if active := isListed && !e.Ended; active || hidden {
			busy = true
			activeAtServer[x.UID] = activeAtServer[x.UID] || x.owesEnd()
			if x.owesEnd() {
				ex.active = append(ex.active, x)
			}
			delete(exports, id)
		}
	}
	for id, x := range exports {
		if !x.owesEnd() || activeAtServer[x.UID] {
			ex.table.delete(id)
		} else if repeating := ex.end(id, x, listed[id].Version); repeating {
			busy = true
		}
	}
	maps.DeleteFunc(ex.transmissions, func(uid string, _ *transmission) bool { return !inUse[uid] })
	return busy
}

// update exports an active emergency if it may leave, and keeps its sender informed.
func (ex *emergencyExports) update(ctx context.Context, e Emergency, exports map[string]*export) {
	x := exports[e.ID]
	leftBefore := x != nil && (x.owesEnd() || x.LeftBefore)
	if x != nil && (x.Ended != 0 || x.Episode != e.Episode) {
		ex.retire(e.ID, exports)
		x = nil
	}
	if x == nil && e.Withheld != "" && !e.Tell && !e.Inherited {
		return
	}
	if x == nil {
		x = &export{UID: e.UID, Sender: e.Sender, Name: e.Name, Episode: e.Episode, Raised: e.Raised.Unix(), LeftBefore: leftBefore}
		exports[e.ID] = x
	}
	x.Message = e.Message
	if ex.isFromServer(e, x) {
		e.Withheld, e.Inherited = "it has come from a TAK server", false
	}
	if isAlert := x.Message == ""; e.Inherited && isAlert && !x.owesEnd() {
		x.Inherited, x.Version, x.Expires = true, e.Version, e.Expires.Unix()
		ex.table.set(e.ID, *x)
	}
	subject := "Your " + x.title()
	switch {
	case e.Withheld != "" && x.Left:
		ex.tell(ctx, e, x, toldStopped, subject+" has left for the TAK server, but its changes do not follow: "+e.Withheld+". Its end will.")
	case e.Inherited:
		ex.tell(ctx, e, x, toldWithheld, subject+" may NOT be at the TAK server, and its changes do not go there: "+e.Withheld+".")
	case e.Withheld != "":
		ex.tell(ctx, e, x, toldWithheld, subject+" was NOT forwarded to the TAK server: "+e.Withheld+".")
	case ex.conn != nil:
		if arrived := ex.send(e, x); arrived {
			ex.tellArrived(ctx, e, x)
		}
	case time.Since(ex.connected) < outageNotice:
	case x.Told&(toldSent|toldSentAfterOutage) != 0:
		ex.tell(ctx, e, x, toldCutOff, subject+" has reached the TAK server, but this gateway has lost its connection. Changes follow when that is back.")
	default:
		ex.tell(ctx, e, x, toldWaiting, subject+" waits: this gateway cannot reach the TAK server. Do not count on anybody there having it.")
	}
}

// tellArrived informs the sender of an emergency that the server has read.
func (ex *emergencyExports) tellArrived(ctx context.Context, e Emergency, x *export) {
	written := ex.transmission(x.UID).written
	switch {
	case ex.conn.RoutesSince(written):
		ex.tellSent(ctx, e, x)
	case time.Since(written) >= outageNotice && x.Told&(toldSent|toldSentAfterOutage) == 0:
		ex.tell(ctx, e, x, toldUnrouted, "Your "+x.title()+" has reached the TAK server, but that is not known to pass anything on. Do not count on anybody there having it.")
	}
}

func (ex *emergencyExports) tellSent(ctx context.Context, e Emergency, x *export) {
	text := "Your " + x.title() + " was sent to everybody at the TAK server, without end-to-end encryption. Ask there whether somebody has seen it."
	if x.Told&(toldWaiting|toldCutOff) != 0 {
		ex.tell(ctx, e, x, toldSentAfterOutage, "The connection is back. "+text)
	} else {
		ex.tell(ctx, e, x, toldSent, text)
	}
}

// isRecalled reports whether the sender has recalled a MEDEVAC, which erases its text.
func (ex *emergencyExports) isRecalled(ctx context.Context, x *export) bool {
	if x.Message == "" {
		return false
	}
	m, err := ex.host.Message(ctx, x.Message)
	return err == nil && m.Text == ""
}

// retire makes room for the next emergency with the same id. The end of the last one is still sent,
// until the next takes its place at the server.
func (ex *emergencyExports) retire(id string, exports map[string]*export) {
	if x, retired := exports[id], id+"/ended"; x.owesEnd() {
		x.Expires = 0
		exports[retired] = x
		ex.table.set(retired, *x)
	}
	delete(exports, id)
	ex.table.delete(id)
}

// isFromServer reports whether an alert must not go back to the server, or is too doubtful for another.
// It records that the server has sent the alert, because the feed soon forgets that.
func (ex *emergencyExports) isFromServer(e Emergency, x *export) bool {
	if e.Marker == nil {
		return false
	}
	source := e.Marker.Find(object.SourceElement)
	heard := ex.config.IsImported != nil && ex.config.IsImported(e.Marker)
	mayBeOurs := (x.Left || x.LeftBefore) && source == nil // its sender is also a client there
	if heard && !mayBeOurs && !x.FromServer {
		x.FromServer = true
		x.Left, x.Inherited = false, false
		ex.table.set(e.ID, *x)
	}
	return x.FromServer || source.Attr("id") == ex.config.Server || object.IsUnconfirmed(e.Marker)
}

// tell sends a sender each kind of news once.
func (ex *emergencyExports) tell(ctx context.Context, e Emergency, x *export, kind progress, text string) {
	expects := e.Tell || x.Told != 0
	if !expects || x.Told&kind != 0 {
		return
	}
	once := "hq-" + digest(x.UID, strconv.FormatUint(x.Episode, 10), text)
	_, err := ex.host.SendText(ctx, x.Sender, text, once)
	if _, refused := errors.AsType[Refusal](err); err == nil || refused {
		x.Told |= kind
		ex.table.set(e.ID, *x)
	}
}

func (ex *emergencyExports) transmission(uid string) *transmission {
	if ex.transmissions[uid] == nil {
		ex.transmissions[uid] = new(transmission)
	}
	return ex.transmissions[uid]
}

// send writes an active emergency if that is due, and reports whether the server is known to have it.
func (ex *emergencyExports) send(e Emergency, x *export) (arrived bool) {
	t, now := ex.transmission(x.UID), ex.config.Now()
	unknownThere := t.conn != ex.conn || t.ends > 0 || t.episode != e.Episode
	isNew := unknownThere || t.version != e.Version
	replace := t.outdated && t.ends == 0 && time.Since(t.replaced) >= replaceInterval
	if due := isNew || replace || time.Since(t.sent) >= repeatInterval; !due || t.yields(e.Version) {
		return !unknownThere && t.arrived()
	}
	before := *x
	x.Left, x.Version = true, e.Version
	if e.Marker != nil {
		x.MarkerType = e.Marker.Type
	}
	if *x != before { // before it leaves, so that no crash loses its end
		x.Expires = e.Expires.Unix()
		ex.table.set(e.ID, *x)
	}
	var events []cot.Event
	if replace {
		events = append(events, cancellation(x.UID, x.Name, now))
		t.replaced = time.Now()
	}
	if e.Marker != nil {
		t.marker = withVersion(dated(*e.Marker, now, e.Expires), e.Version)
		t.marker.UID = x.UID
		events = append(events, t.marker)
	}
	if e.Text != "" && (unknownThere || t.text != e.Text) { // a marker alerts nobody
		events = append(events, ex.chat(x, e.Text))
	}
	if !ex.write(t, e.Version, events) {
		return false
	}
	t.text, t.episode = e.Text, e.Episode
	t.ends = 0
	if unknownThere {
		t.arrived, t.written = ex.conn.Checkpoint(), time.Now()
	}
	return t.arrived()
}

// end sends the end of an emergency that has left, whatever the policy says: the server would keep the
// emergency for ever. version is 0 if it is unknown. end reports whether it has to be called again soon.
func (ex *emergencyExports) end(id string, x *export, version uint64) (repeating bool) {
	now := ex.config.Now()
	t := ex.transmission(x.UID)
	if t.ends >= endRepeats && now.Sub(time.Unix(x.Ended, 0)) > endLife {
		ex.table.delete(id)
		return false
	}
	if x.Ended == 0 {
		x.Ended, x.Version = now.Unix(), max(version, x.Version+1)
		ex.table.set(id, *x)
	}
	if ex.conn == nil {
		return false
	}
	isNew := t.conn != ex.conn || t.ends == 0
	repeat := t.ends < endRepeats && time.Since(t.sent) >= repeatInterval
	if isNew || repeat || t.outdated {
		t.ends++
		if !t.yields(x.Version) {
			ex.write(t, x.Version, ex.endEvents(x, isNew))
		}
	}
	return t.ends < endRepeats
}

func (ex *emergencyExports) endEvents(x *export, withChat bool) (events []cot.Event) {
	now := ex.config.Now()
	if x.Message == "" {
		return []cot.Event{withVersion(cancellation(x.UID, x.Name, now), x.Version)}
	}
	if x.MarkerType != "" {
		e := stream.Now(rand.Text(), board.Deletion, time.Minute, cot.E("link", "uid", x.UID, "type", x.MarkerType, "relation", "p-p"), cot.E("__forcedelete"))
		events = append(events, withVersion(e.Shifted(time.Until(now)), x.Version))
	}
	if withChat {
		events = append(events, ex.chat(x, "The "+x.title()+" is closed at its sender: it is done, was cancelled or has expired."))
	}
	return events
}

// chat returns a text for everybody. Clients show a repetition once, also from another gateway.
func (ex *emergencyExports) chat(x *export, text string) cot.Event {
	return stream.Say(x.Sender, x.Name, digest(x.UID, strconv.FormatUint(x.Episode, 10), text), text).Shifted(time.Until(ex.config.Now()))
}

func (ex *emergencyExports) write(t *transmission, version uint64, events []cot.Event) bool {
	if t.version != version {
		t.version, t.changed = version, time.Now()
	}
	for _, e := range events {
		if !ex.conn.Write(e) {
			return false
		}
	}
	t.conn, t.sent = ex.conn, time.Now()
	t.outdated = false
	return true
}

func withVersion(e cot.Event, version uint64) cot.Event {
	return withElement(e, cot.E(versionElement, "version", strconv.FormatUint(version, 10)))
}
