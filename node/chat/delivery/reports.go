package delivery

import (
	"context"
	"errors"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/internal/standing"
	"outrider/node/chat/rooms"
)

// ReportLife is the time to live of a tracker's report. See mesh/envelope/REPORTS.md.
const ReportLife = 24 * time.Hour

var errReportWaits = errors.New("chat: a report cannot be accepted yet")

// openReport processes a bundle with an inbox tag that is not an epoch start.
func (ib *inbox) openReport(ctx context.Context, o *Opening, ev chat.Arrived, b bundle.Bundle) {
	report, m, err := ib.epochs.Ring.OpenReport(b.Header.Tag, b.Header.Raw(), b.Payload)
	if err == nil {
		m.Inner, err = ib.reportContent(report, m.User)
	}
	if err == nil {
		err = ib.takeReport(ctx, o, ev, b, m)
	}
	if errors.Is(err, envelope.ErrForged) || errors.Is(err, envelope.ErrMalformed) || errors.Is(err, envelope.ErrNoPrekey) {
		ib.Cfg.Log.Debug("chat: dropped an epoch start or report that cannot be decrypted", "bundle", ev.ID, "err", err)
		o.done = append(o.done, ev)
	} else if err != nil {
		o.later = append(o.later, ev)
	}
}

// reportContent builds the message that a report stands for. No text of the sender enters it.
func (ib *inbox) reportContent(r envelope.Report, from identity.UserID) (envelope.Inner, error) {
	in := envelope.Inner{Type: content.TypeLocation, Sent: min(r.Sent, 1<<62), Unsure: r.Unsure, TTL: ReportLife, Body: r.Location}
	if r.Alarm == 0 {
		l, err := content.ParseLocation(r.Location)
		if err != nil || l.Note != "" || l.Kind != content.LocationLive {
			return in, envelope.ErrMalformed
		}
		return in, nil
	}
	if ib.Cfg.Emergency == nil {
		return in, envelope.ErrUnsupported
	}
	d, err := ib.Cfg.Emergency(r.Alarm, epochs.NameOf(ib.Cfg.Roster, from), chat.LocationView(r.Location), time.UnixMilli(int64(in.Sent)))
	if err != nil {
		return in, envelope.ErrMalformed
	}
	in.Type = content.TypeItem
	in.Body, err = content.Item{Space: d.Space, Key: d.Key, Body: d.Body, Personal: true}.Encode()
	return in, err
}

func (ib *inbox) takeReport(ctx context.Context, o *Opening, ev chat.Arrived, b bundle.Bundle, m *envelope.Opened) (err error) {
	to, alarm := m.ReportTo, m.Inner.Type == content.TypeItem
	direct := to.Kind == identity.Direct
	st, _ := ib.epochs.Standing.Of(m.Device)
	m.Conversation = envelope.GroupConversation(ib.Cfg.Network, to)
	if direct {
		m.Conversation = envelope.DirectConversation(ib.Cfg.Network, m.User, to.ID)
	}
	switch {
	case to.IsZero(), direct && alarm, !direct && to.Kind != chat.KindRoom, !alarm && b.Header.Precedence != bundle.Routine,
		ib.Cfg.Partners.Of(m.User) != nil, ib.arch.Reader(m.User) != nil:
		return envelope.ErrMalformed
	case ib.arch.Archives():
		err = ib.queue.takeArchive(ctx, o, ev, b, m)
	case st > standing.InTime, ib.deferForPolicy(m),
		direct && m.User != ib.User && to != identity.With(ib.User),
		!direct && !rooms.InDefault(ib.rooms, to, m.User):
		return errReportWaits
	case alarm && m.Device == ib.Device:
		o.T.Finally(func(ctx context.Context) {
			if err := ib.resendAlarm(ctx, b, m); err != nil {
				ib.addPending(ev)
				return
			}
			o.purges = append(o.purges, pendingPurge{ev, bundle.NewPurgeRecord(b, bundle.PurgeKey(m.PurgeKey))})
		})
		return nil
	default:
		err = ib.incoming.takeVisible(o, ev, b, m, false)
	}
	if err == nil {
		o.epochs = true // the batch must be durable before the purge
		ib.owePurge(o, ev, b, bundle.PurgeKey(m.PurgeKey))
	}
	return err
}

// resendAlarm sends an alarm of this device's tracker as an ordinary item, which earlier releases
// read too. It keeps its send time, so it neither alerts twice nor undoes a cancellation.
func (ib *inbox) resendAlarm(ctx context.Context, b bundle.Bundle, m *envelope.Opened) error {
	_, left := ib.stamps.Lifespan(m.Inner, b)
	if left <= 0 {
		return errLate
	}
	if old, err := ib.hist.Known(m.Device, m.Inner.Sent); old != nil || err != nil {
		return err
	}
	item, err := content.ParseItem(m.Inner.Body)
	if err != nil {
		return err
	}
	shelf := ib.incoming.items
	plan, err := shelf.Plan(chat.ItemDraft{To: m.ReportTo, Space: item.Space, Key: item.Key, Body: item.Body, Personal: true})
	if err != nil {
		return err
	}
	r, _, err := ib.outbox.Send(ctx, Address{To: m.ReportTo, Prec: bundle.Flash, Ttl: ReportLife, Stays: true}, Act{}, func(r *history.Record, _ *history.Tx) error {
		shelf.Fill(r, plan)
		r.SentMS, r.Ahead, r.Item.Lead = int64(m.Inner.Sent), 0, 0
		r.Item.Span = 0 // as in the report, so that the archive recognises the repetition
		r.Unsure = m.Inner.Unsure
		r.Ends = ib.Elapsed() + int64(left/time.Second)
		return nil
	})
	if err == nil {
		shelf.Settle(ctx, r)
	}
	return err
}
