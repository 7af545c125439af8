package main

import (
	"context"
	"fmt"
	"time"

	"outrider/field-tests/gpsd"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
	"outrider/node/position"
)

// The positions of Alpha's simulated GPS receiver at the start of the share and after it has moved.
const (
	liveLatFrom, liveLonFrom = 48.21050, 16.36340
	liveLatTo, liveLonTo     = 48.21570, 16.36920
)

// Alice shares her position for liveForS seconds, with an update every liveEveryS seconds.
// Other steps run meanwhile, so the demo does not wait.
const (
	liveForS   = 15
	liveEveryS = 10
)

// A liveStep demonstrates live location sharing from a simulated GPS receiver (gpsd) on Alpha.
// It provides two demo steps: the first starts the share, and a later one sees the new position
// and the share's expiry.
type liveStep struct {
	receiver *gpsd.Server
}

func (l *liveStep) begins() step {
	return step{
		title:   "Live GPS",
		result:  "Alice shared her position for 15 seconds, and Carol saw it.",
		prepare: l.prepare,
		play:    l.begin,
	}
}

func (l *liveStep) ends() step {
	return step{
		title:  "Time limit",
		result: "Carol saw Alice move, and the position share ended by itself.",
		play:   l.end,
	}
}

func (l *liveStep) prepare(_ context.Context, s *scenario.Story) (err error) {
	if l.receiver, err = gpsd.Listen(); err != nil {
		return err
	}
	s.AtClose(l.receiver.Close)
	l.receiver.Move(liveLatFrom, liveLonFrom)
	return s.Alpha.Append(fmt.Sprintf("[position]\nsource = %q\n", l.receiver.Source()))
}

// latestPosition returns the newest live position on node b from the user named of. ok is false
// if there is none.
func latestPosition(ctx context.Context, b *scenario.Box, of string) (p scenario.Message, ok bool, err error) {
	all, err := b.API.Inbox(ctx)
	for _, m := range all {
		if m.From.Name == of && m.Location != nil && m.Location.Live && (!ok || m.Location.Time.After(p.Location.Time.Time)) {
			p, ok = m, true
		}
	}
	return p, ok, err
}

func (l *liveStep) begin(ctx context.Context, s *scenario.Story) error {
	s.Count(scenario.Tally{Sent: 1})
	every := int64(liveEveryS)
	var share wire.Share
	if err := s.Alpha.API.Do(ctx, "POST", "/v1/locations/live", wire.NewShare{To: s.People[2], ForS: liveForS, EveryS: &every}, &share); err != nil {
		return err
	}
	s.Say("alpha", "%s gets the receiver's position until %s", share.To.Name, share.Until.Local().Format(time.TimeOnly))
	err := s.Meet(ctx, s.AlphaID, func() (bool, error) {
		p, ok, err := latestPosition(ctx, s.Alpha, s.People[0])
		return ok && l.at(p, liveLatFrom, liveLonFrom) && p.State == "carried", err
	})
	if err != nil {
		return err
	}
	if err := l.awaitPosition(ctx, s, s.CharlieID, liveLatFrom, liveLonFrom); err != nil {
		return err
	}
	l.receiver.Move(liveLatTo, liveLonTo) // the next update reports the new position
	return nil
}

func (l *liveStep) at(p scenario.Message, lat, lon float64) bool {
	return scenario.Near(p.Location.Lat, lat) && scenario.Near(p.Location.Lon, lon)
}

// end waits until Carol has the new position, and until the share has expired on both nodes.
func (l *liveStep) end(ctx context.Context, s *scenario.Story) error {
	s.Count(scenario.Tally{Sent: 1})
	if err := s.Hears(ctx, s.AlphaID); err != nil {
		return err
	}
	err := scenario.Poll(ctx, "the next live position to be on its way", func() (bool, error) {
		p, ok, err := latestPosition(ctx, s.Alpha, s.People[0])
		return ok && l.at(p, liveLatTo, liveLonTo) && p.State != "queued", err
	})
	if err != nil {
		return err
	}
	if err := l.awaitPosition(ctx, s, s.CharlieID, liveLatTo, liveLonTo); err != nil {
		return err
	}
	err = scenario.Poll(ctx, "the live share to end", func() (bool, error) {
		var live wire.Shares
		err := s.Alpha.API.Do(ctx, "GET", "/v1/locations/live", nil, &live)
		return err == nil && len(live.Shares) == 0, err
	})
	if err != nil {
		return err
	}
	s.Say("alpha", "the live share is over, nothing more is sent")
	var p scenario.Message
	err = scenario.Poll(ctx, "charlie to see that it has ended", func() (bool, error) {
		var ok bool
		p, ok, err = latestPosition(ctx, s.Charlie, s.People[0])
		return ok && !time.Now().Before(p.Location.LiveUntil.Time), err
	})
	if err != nil {
		return err
	}
	s.Say("charlie", "the share of %s was live until %s; its last position stays, %.0f s old", p.From.Name,
		p.Location.LiveUntil.Local().Format(time.TimeOnly), time.Since(p.Location.Time.Time).Seconds())
	return nil
}

// awaitPosition relays, starting at the node first, until Carol has Alice's live position at
// lat, lon. It prints it as the web app does: MGRS reference, age, and distance and bearing
// from Carol.
func (l *liveStep) awaitPosition(ctx context.Context, s *scenario.Story, first string, lat, lon float64) error {
	var p scenario.Message
	err := s.Ferry(ctx, first, func() (bool, error) {
		var ok bool
		var err error
		p, ok, err = latestPosition(ctx, s.Charlie, s.People[0])
		return ok && l.at(p, lat, lon), err
	})
	if err != nil {
		return err
	}
	s.Count(scenario.Tally{Delivered: 1, Equal: 1})
	from := ""
	if own, ok, err := latestPosition(ctx, s.Charlie, s.People[2]); err == nil && ok {
		metres, bearing := position.Between(own.Location.Lat, own.Location.Lon, p.Location.Lat, p.Location.Lon)
		from = fmt.Sprintf(", %.0f m at %03.0f° from where she is", metres, bearing)
	}
	s.Say("charlie", "live position of %s: %s, %.0f s old%s", p.From.Name, p.Location.MGRS, time.Since(p.Location.Time.Time).Seconds(), from)
	return nil
}
