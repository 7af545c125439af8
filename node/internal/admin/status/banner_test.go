package status

import (
	"testing"
	"time"

	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
)

func TestSilenceEndsByTheShownTime(t *testing.T) {
	var b chat.Banner
	b.Silence.Ends = time.Now().Add(time.Hour)
	v := BannerView(b, httpd.ClockOffset(2000*time.Hour))
	if got, want := time.Until(v.SilentUntil).Round(time.Hour), 2001*time.Hour; got != want {
		t.Errorf("silence ends in %v by the system clock, want %v", got, want)
	}
}
