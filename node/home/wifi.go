package home

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"outrider/store/keep"
)

const wifiFile = "wifi"

// WiFi describes the machine's hotspot for the node's printed card. It is a copy,
// because only root can read the system's own profile.
type WiFi struct{ SSID, Password, Address string }

// SaveWiFi records the hotspot in a data directory, if that exists. The zero value removes the record.
func SaveWiFi(dir string, w WiFi) (err error) {
	if path := filepath.Join(dir, wifiFile); w == (WiFi{}) {
		err = os.Remove(path)
	} else {
		raw, _ := json.Marshal(w) // strings always encode
		err = keep.Replace(path, raw)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// LoadWiFi returns the zero value if the record is missing or unreadable.
func LoadWiFi(dir string) (w WiFi) {
	if raw, err := os.ReadFile(filepath.Join(dir, wifiFile)); err != nil || json.Unmarshal(raw, &w) != nil {
		return WiFi{}
	}
	return w
}
