package config

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// PortHint adds advice to an "address in use" error. It returns other errors unchanged.
func PortHint(err error) error {
	if errors.Is(err, unix.EADDRINUSE) {
		return fmt.Errorf("%w; `outrider config check` tells who has the port", err)
	}
	return err
}
