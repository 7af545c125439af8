package textbridge

import (
	"encoding/json"
	"errors"
	"io/fs"

	"outrider/mesh/identity"
	"outrider/store/keep"
)

// stored is what a bridge keeps across restarts. It holds no text.
type stored struct {
	Channel string          `json:"channel"`
	Room    [16]byte        `json:"room"`
	User    identity.UserID `json:"user"`
	// Messages are done with up to the place After, and at the places Sent: they arrive in any order.
	After uint64   `json:"after"`
	Sent  []uint64 `json:"sent"`
}

func load(d Deps) (bridges []*bridge) {
	var list []stored
	raw, _, err := keep.Read(d.File, func(b []byte) error { return json.Unmarshal(b, new([]stored)) }, d.Shelf)
	if err == nil {
		err = json.Unmarshal(raw, &list)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.Log.Error("the Meshtastic bridges are unreadable; run `outrider radio bridge start` again", "err", err)
	}
	for _, s := range list {
		bridges = append(bridges, newBridge(s))
	}
	return bridges
}

func save(d Deps, bridges []*bridge) error {
	list := make([]stored, len(bridges))
	for i, b := range bridges {
		list[i] = b.stored
	}
	raw, err := json.Marshal(list)
	if err != nil {
		return err
	}
	return keep.Write(d.File, raw)
}
