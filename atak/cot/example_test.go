package cot_test

import (
	"fmt"

	"outrider/atak/cot"
)

// An event arrives as XML, crosses the mesh in the compact encoding, and
// reaches another TAK client as protobuf.
func Example() {
	event, err := cot.ParseXML([]byte(`<event version="2.0" uid="marker-1" type="a-h-G" how="h-e"
		time="2026-03-01T12:00:00Z" start="2026-03-01T12:00:00Z" stale="2026-03-01T12:05:00Z">
		<point lat="48.137" lon="11.575" hae="520" ce="10" le="10"/>
		<detail><contact callsign="Tank"/></detail>
	</event>`))
	panicOn(err)

	event, err = cot.ParseCompact(event.UID, event.Compact())
	panicOn(err)
	event, err = cot.ParseProto(event.Proto())
	panicOn(err)

	fmt.Println(event.Callsign(), event.Type, event.Point.Lat, event.Point.Lon, event.Span())
	// Output: Tank a-h-G 48.137 11.575 5m0s
}

func panicOn(err error) {
	if err != nil {
		panic(err)
	}
}
