package identity

import "testing"

func TestNamesKeepToUnicode15(t *testing.T) {
	for name, good := range map[string]bool{
		"Süd 1":      true,
		"\U0001fae8": true,  // the shaking face, of Unicode 15.0
		"\U0002ebf0": false, // an ideograph of 15.1
		"\U0001fae9": false, // an emoji of 16
		"\u20c1":     false, // the Saudi riyal sign, of 17
	} {
		if err := CheckNetworkName(name); (err == nil) != good {
			t.Errorf("%+q: %v, want accepted: %t", name, err, good)
		}
	}
}
