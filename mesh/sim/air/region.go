package air

import (
	"fmt"
	"strings"
	"time"
)

// A Region holds the rules of a band. They are defaults, not legal advice.
type Region struct {
	Name          string
	LowHz, HighHz int64 // 0 if any frequency may be used
	PowerDBm      int
	DutyPercent   float64       // of any hour, for each transmitter
	ListenFirst   bool          // carrier sense is mandatory
	Dwell         time.Duration // longest transmission narrower than 500 kHz; 0 if unlimited
}

var regions = []Region{
	{"eu868", 869_400_000, 869_650_000, 27, 10, false, 0},
	{"eu868-g1", 868_000_000, 868_600_000, 14, 1, false, 0},
	{"eu868-g2", 868_700_000, 869_200_000, 14, 0.1, false, 0},
	{"eu866", 865_600_000, 865_800_000, 27, 2.5, false, 0},
	{"eu433", 433_050_000, 434_790_000, 10, 10, false, 0},
	{"ua433", 433_050_000, 434_700_000, 10, 10, false, 0},
	{"ua868", 868_000_000, 868_600_000, 14, 1, false, 0},
	{"us", 902_000_000, 928_000_000, 30, 100, false, 400 * time.Millisecond},
	{"anz", 915_000_000, 928_000_000, 30, 100, false, 0},
	{"in", 865_000_000, 867_000_000, 30, 100, false, 0},
	{"jp", 920_500_000, 923_500_000, 13, 10, true, 4 * time.Second},
	{"kr", 920_900_000, 923_300_000, 14, 100, true, 4 * time.Second},
	{"licensed", 0, 0, 37, 100, false, 0},
}

// Regions returns the names that FindRegion knows.
func Regions() (names []string) {
	for _, r := range regions {
		names = append(names, r.Name)
	}
	return names
}

// FindRegion returns a region by a name such as eu868 or EU_868.
func FindRegion(name string) (Region, error) {
	for _, r := range regions {
		if sameName(r.Name, name) {
			return r, nil
		}
	}
	return Region{}, fmt.Errorf("unknown region %q: use one of %s", name, strings.Join(Regions(), ", "))
}

// Budget returns the airtime that a duty cycle allows in an hour.
func Budget(dutyPercent float64) time.Duration {
	return time.Duration(dutyPercent * float64(time.Hour/100))
}
