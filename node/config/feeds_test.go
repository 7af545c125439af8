package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestFeeds(t *testing.T) {
	c := Default()
	c.Profile, c.ATAK.Enabled = ProfileRadio, true
	c.ATAK.Feeds = []string{"udp://0.0.0.0?name=a&group=G", "tcp://127.0.0.1?name=b&group=G&mesh=9", "multicast://lan?name=c&group=G", "multicast://wlan0?name=d&group=G"}
	if list := c.Feeds(); c.Validate() != nil || list[0].Mesh != 2 || list[1].Mesh != 9 || list[2].Out {
		t.Errorf("%+v, %v", list, c.Validate())
	}
	if got := strings.Join(Firewall(c.Ports()), "\n"); !strings.Contains(got, "8087, 6969, 7413, 17012 }") || !strings.Contains(got, "8089, 8443, 8446 }") {
		t.Errorf("the firewall: %s", got)
	}
	var many []string
	for i := range 17 {
		many = append(many, fmt.Sprint("udp://127.0.0.1:0?group=G&name=n", i))
	}
	for says, feeds := range map[string][]string{
		"17 entries": many, "two feeds": {many[0], many[0]}, "group= is needed": {"udp://127.0.0.1?name=a"}, "wanted by atak.listen": {"tcp://0.0.0.0:8089?name=a&group=G"},
	} {
		if c.ATAK.Feeds = feeds; !strings.Contains(fmt.Sprint(c.Validate()), says) {
			t.Errorf("%s: %v", says, c.Validate())
		}
	}
}
