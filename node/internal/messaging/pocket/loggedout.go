package pocket

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/internal/messaging/emergency"
)

// reportWithin allows for one bundle for each recipient.
const reportWithin = time.Minute

// loggedOut sends for trackers whose users' keys are locked.
type loggedOut struct {
	reporter func(token string) (envelope.Reporter, error)
	reports  *users.Reports
	trackers *trackers                     // slower than those of users who are logged in
	alarms   map[identity.UserID]sentAlarm // guarded by Service.raising
}

type sentAlarm struct {
	number       uint64
	raised, sent time.Time // monotonic
	err          error     // nil or users.ErrReportIncomplete
}

func newLoggedOut(d Deps) *loggedOut {
	return &loggedOut{reporter: d.Reporter, reports: d.Reports, trackers: newTrackers(d.Now, d.Reports.IntervalOf), alarms: map[identity.UserID]sentAlarm{}}
}

// send verifies the token again, because a position may have waited.
func (lo *loggedOut) send(token, to string, l *chat.Location, alarm uint64) error {
	from, err := lo.reporter(token)
	var in identity.Conversation
	if err == nil && to != wire.Everybody {
		in, err = identity.ParseConversation(to)
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), reportWithin)
	defer cancel()
	return lo.reports.Send(ctx, from, in, l, alarm)
}

// raise sends an alarm. Within realertAfter it updates the earlier emergency. An app repeats a
// request that failed, so an incomplete alarm is sent only once in that time.
func (lo *loggedOut) raise(c client, l *chat.Location) error {
	a := lo.alarms[c.User]
	if time.Since(a.raised) >= realertAfter {
		a = sentAlarm{number: rand.Uint64() | 1, raised: time.Now()}
	}
	if a.err != nil || time.Since(a.sent) < chat.MinLiveEvery {
		return a.err
	}
	a.sent = time.Now()
	a.err = lo.send(c.token, wire.Everybody, l, a.number)
	if a.err == nil || errors.Is(a.err, users.ErrReportIncomplete) {
		lo.alarms[c.User] = a
	}
	return a.err
}

// Emergency implements chat.Config.Emergency.
func Emergency(number uint64, name string, l *chat.Location, sent time.Time) (chat.ItemDraft, error) {
	if l == nil || l.Fix == nil {
		l = &chat.Location{Fix: &chat.Fix{}}
	}
	return emergency.Draft(fmt.Sprintf("%s%x", appEmergency, number), name, [2]float64{l.Lat, l.Lon}, l.Fix.At, sent)
}
