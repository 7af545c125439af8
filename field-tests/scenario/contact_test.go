package scenario_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"strings"

	"outrider/field-tests/scenario"
)

// beginContact lets Bravo hear a node, and waits until TCP between them has resumed. A connection
// that waits to retransmit looks idle. Its pauses double, so it could miss every short contact.
func (f *field) beginContact(ctx context.Context, node string) error {
	if err := f.world.Heal("air", "bravo", node); err != nil {
		return err
	}
	return scenario.Poll(ctx, "TCP to resume", func() (bool, error) {
		for from, to := range map[string]string{"bravo": node, node: "bravo"} {
			if waits, err := f.waitsToRetransmit(from, to); waits || err != nil {
				return false, err
			}
		}
		return true, nil
	})
}

// waitsToRetransmit reports whether an established TCP connection from one node to another has timed out.
func (f *field) waitsToRetransmit(from, to string) (waits bool, err error) {
	const remoteColumn, stateColumn, timeoutsColumn, established = 2, 3, 6, "01"
	remote := fmt.Sprintf("%08X:", binary.NativeEndian.Uint32(f.world.Addr(to, "air").AsSlice()))
	err = f.world.Node(from).Do(func() error {
		for _, table := range []string{"tcp", "tcp6"} {
			text, err := os.ReadFile("/proc/thread-self/net/" + table)
			if err != nil && !os.IsNotExist(err) {
				return err
			}
			for line := range strings.Lines(string(text)) {
				columns := strings.Fields(line)
				if strings.Contains(columns[remoteColumn], remote) && columns[stateColumn] == established {
					waits = waits || columns[timeoutsColumn] != "00000000"
				}
			}
		}
		return nil
	})
	return waits, err
}
