package epochs

import (
	"crypto/rand"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// maxSeries bounds the tracks whose series can go on. A purge record ends any other.
const maxSeries = 1024

// A series is the hash chain of one track's purge keys, as of its newest position. It is
// not stored: a device that was restored from a copy would repeat numbers, and relays
// would drop those positions as replaced.
type series struct {
	end    bundle.Serial // beyond the last position; all keys follow from it
	number uint8
	tag    identity.Tag
	ends   int64 // in seconds of Clock.Elapsed
}

func (s series) serial() bundle.Serial { return s.end.Back(s.number) }

func (s series) purgeKey() bundle.PurgeKey { return s.end.Back(s.number + 1).Key }

// nextInSeries continues the series of a position, or starts one. A position that would
// expire before the one it replaces could not keep that from coming back.
func (ep *Epochs) nextInSeries(before bundle.ID, tag identity.Tag, life time.Duration) series {
	s, ok := ep.series[before]
	delete(ep.series, before)
	ends := ep.Elapsed() + int64(life/time.Second)
	if !ok || s.tag != tag || s.number == bundle.MaxSerial || ends < s.ends {
		s = series{end: bundle.Serial{Number: bundle.MaxSerial + 1}, tag: tag}
		rand.Read(s.end.Key[:])
	}
	s.number, s.ends = s.number+1, ends
	return s
}

func (ep *Epochs) keepSeries(id bundle.ID, s series) {
	if ep.series == nil || len(ep.series) == maxSeries {
		ep.series = map[bundle.ID]series{}
	}
	ep.series[id] = s
}

// InSeries reports whether the next position may replace a bundle without a purge record.
func (ep *Epochs) InSeries(id bundle.ID) bool {
	_, ok := ep.series[id]
	return ok
}
