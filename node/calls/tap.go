//go:build calltap

package calls

import (
	"encoding/binary"
	"os"
	"sync"
)

// tap writes the payloads that the node forwards in calls to the file named by OUTRIDER_CALL_TAP,
// each preceded by a two-byte length. It exists only in builds with the tag calltap, with which
// tests play an eavesdropping node.
var tap = func() func([]byte) {
	f, err := os.OpenFile(os.Getenv("OUTRIDER_CALL_TAP"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil
	}
	var mu sync.Mutex
	return func(payload []byte) {
		mu.Lock()
		defer mu.Unlock()
		_, _ = f.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(payload))), payload...))
	}
}()
