package supplicant

import (
	"encoding/hex"
	"errors"
	"net"
	"strconv"
	"time"
)

// maxResults is the size of wpa_supplicant's table of access points.
const maxResults = 200

// bssFields selects id, bssid, freq, level, age and ie.
const bssFields = " MASK=0x687"

// A BSS is what wpa_supplicant has last heard of an access point.
type BSS struct {
	BSSID, SSID string
	MHz, Signal int
	Age         time.Duration // in whole seconds
	Elements    []byte
}

// Scan begins a scan with further options of the command SCAN, such as "freq=2437". It does nothing
// while another scan or an association is in progress.
func (c *Conn) Scan(options string) error {
	if err := c.Do("SCAN TYPE=ONLY " + options); !errors.Is(err, ErrRefused) {
		return err
	}
	return nil
}

// Results returns the access points that scans have found lately.
func (c *Conn) Results() (found []BSS, err error) {
	which := "FIRST"
	for range maxResults {
		reply, err := c.Ask("BSS " + which + bssFields)
		if err != nil || reply == "" {
			return found, err
		}
		id, bss, ok := parseBSS(reply)
		if ok {
			found = append(found, bss)
		}
		which = "NEXT-" + strconv.Itoa(id)
	}
	return found, nil
}

func parseBSS(reply string) (id int, b BSS, ok bool) {
	values := fields(reply)
	number := func(key string) int {
		n, _ := strconv.Atoi(values[key]) // a missing value is 0
		return n
	}
	address, badAddress := net.ParseMAC(values["bssid"])
	elements, badElements := hex.DecodeString(values["ie"])
	b = BSS{BSSID: address.String(), MHz: number("freq"), Signal: number("level"), Age: time.Duration(number("age")) * time.Second, Elements: elements}
	const ssidElement = 0 // always the first
	if len(elements) >= 2 && elements[0] == ssidElement && len(elements) >= 2+int(elements[1]) {
		b.SSID = string(elements[2 : 2+int(elements[1])])
	}
	return number("id"), b, badAddress == nil && badElements == nil
}
