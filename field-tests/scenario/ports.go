package scenario

import "outrider/field-tests/freeports"

// FreePorts finds ports that are free for tcp and udp alike.
func FreePorts(ip string, n int) ([]int, error) { return freeports.Find(ip, n) }
