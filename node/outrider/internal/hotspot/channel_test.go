package hotspot

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"testing"
)

func TestHotspotsUseTheChannelsThatEveryCountryAllows(t *testing.T) {
	line := regexp.MustCompile(`channel=.*`)
	used := map[string]bool{}
	for n := range 100 {
		used[line.FindString(Hotspot{SSID: fmt.Sprint("outrider-", n)}.profile())] = true
	}
	if got, want := slices.Sorted(maps.Keys(used)), []string{"channel=1", "channel=11", "channel=6"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
