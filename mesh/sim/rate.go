package sim

import (
	"fmt"
	"strconv"
	"strings"

	"outrider/mesh/lazyregexp"
	"outrider/offline/typed"
)

// The range of rates that can be simulated, in bytes a second.
const (
	MinRate = 64
	MaxRate = 1_250_000_000
)

// rateForm matches a number, an SI prefix, bits (b, bit) or bytes (B, byte), and an optional
// "per second".
var rateForm = lazyregexp.New(`^([0-9]{1,12}(?:[.,][0-9]{1,6})?) ?([kKmMgG]?)(b|[bB]its?|B|[bB]ytes?)(?:/s|/sec|ps|)$`)

// ParseRate parses a rate such as 64kbit, 9.6 kbit/s, 8kB/s or 2Mbps, and returns bytes a
// second. A lower-case b means bits, and an upper-case B bytes.
func ParseRate(s string) (int64, error) {
	m := rateForm().FindStringSubmatch(strings.TrimSpace(typed.Plain(s)))
	if m == nil {
		return 0, fmt.Errorf("want a rate with its unit, such as 64kbit or 8kB/s")
	}
	whole, part, _ := strings.Cut(strings.Replace(m[1], ",", ".", 1), ".")
	micro, err := strconv.ParseInt(whole+(part + "000000")[:6], 10, 64) // millionths
	if err != nil {
		return 0, fmt.Errorf("want a rate from %d B/s to 10 Gbit/s", MinRate)
	}
	div := int64(1_000_000)
	if m[3] == "b" || strings.EqualFold(m[3][:min(3, len(m[3]))], "bit") {
		div *= 8
	}
	switch strings.ToLower(m[2]) {
	case "k":
		div /= 1000
	case "m":
		div /= 1_000_000
	case "g":
		micro, div = min(micro, 1<<50)*1000, div/1_000_000
	}
	rate := micro / div
	if rate < MinRate || rate > MaxRate {
		return 0, fmt.Errorf("want a rate from %d B/s to 10 Gbit/s", MinRate)
	}
	return rate, nil
}
