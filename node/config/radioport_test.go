package config

import (
	"testing"

	"outrider/node/internal/transport/radio"
)

// Package radio is in a higher layer, so the port table repeats its number.
func TestPortTableHasTheRadioPort(t *testing.T) {
	if portRadio != radio.Port {
		t.Errorf("portRadio = %d, want radio.Port = %d", portRadio, radio.Port)
	}
}
