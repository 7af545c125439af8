package exercise

import (
	"context"
	"io"
	"net"
	"strings"

	"outrider/field-tests/takclient"
	"outrider/node/api/wire"
)

const longitude = 11.5

// A tracker reports a latitude, and returns the highest that it shows of each user.
type tracker interface {
	exchange(ctx context.Context, latitude float64) (map[string]float64, error)
	close()
}

// A phone shares a live position with the room.
type phone struct {
	*member
	room    string
	sharing bool
}

func (*phone) close() {}

func (p *phone) exchange(ctx context.Context, latitude float64) (map[string]float64, error) {
	if err := p.do(ctx, "PUT", "locations/live/position", object{"lat": latitude, "lon": longitude, "accuracy_m": 8}, nil); err != nil {
		return nil, err
	}
	if !p.sharing {
		p.sharing = true
		return nil, p.do(ctx, "POST", "locations/live", object{"in": p.room, "for_s": 3600, "every_s": positionEvery.Seconds(), "source": "device"}, nil)
	}
	var list struct{ Messages []wire.Message }
	seen, err := map[string]float64{}, p.do(ctx, "GET", "locations", nil, &list)
	for _, m := range list.Messages {
		if m.Location != nil {
			seen[m.From.Name] = max(seen[m.From.Name], m.Location.Lat)
		}
	}
	return seen, err
}

// A takDevice is a TAK client at the member's node.
type takDevice struct {
	*member
	identity takclient.Identity
	stream   *takclient.Client
}

func (d *takDevice) close() {
	if d.stream != nil {
		d.stream.Close()
		d.stream = nil
	}
}

func (d *takDevice) enrol(ctx context.Context) error {
	_, password := d.field.Passwords()
	request, err := wire.JSON("POST", "/v1/atak/clients", object{"name": d.name, "password": password, "host": "127.0.0.1"})
	if err != nil {
		return err
	}
	answer, err := d.client().Send(ctx, request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	pkg, err := io.ReadAll(answer.Body)
	if err == nil {
		d.identity, err = takclient.Import(pkg)
	}
	return err
}

// report sends a position, and connects first if necessary.
func (d *takDevice) report(ctx context.Context, latitude float64) (err error) {
	if d.identity.CA == nil {
		err = d.enrol(ctx)
	}
	if err == nil && d.stream == nil {
		d.stream, err = takclient.Dial(ctx, takclient.Options{
			Identity: d.identity, Stream: "127.0.0.1:8089", UID: "ANDROID-" + d.name, Callsign: d.name, Proto: true,
			Dial: func(ctx context.Context, _, _ string) (net.Conn, error) { return d.field.DialTAK(ctx, d.node) },
		})
	}
	if err == nil {
		err = d.stream.Position(latitude, longitude)
	}
	if err != nil {
		d.close()
	}
	return err
}

func (d *takDevice) exchange(ctx context.Context, latitude float64) (map[string]float64, error) {
	if err := d.report(ctx, latitude); err != nil {
		return nil, err
	}
	return d.shown(), nil
}

// shown returns the highest latitude that the client has got of each user.
func (d *takDevice) shown() map[string]float64 {
	seen := map[string]float64{}
	for _, e := range d.stream.All(takclient.Located) {
		name, _, _ := strings.Cut(e.Callsign(), " ")
		seen[name] = max(seen[name], e.Point.Lat)
	}
	return seen
}
