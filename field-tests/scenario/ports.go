package scenario

import "outrider/field-tests/freeports"

// FreePorts returns n ports on ip that are free for both TCP and UDP.
func FreePorts(ip string, n int) ([]int, error) { return freeports.Find(ip, n) }
