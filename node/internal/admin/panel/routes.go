package panel

import (
	"outrider/node/api/wire"
	"outrider/node/internal/admin/hostwifi"
	"outrider/node/internal/httpapi/httpd"
)

// Routes returns the screen's routes. All have the same audience, and none is in a token's scope.
func (p *Panel) Routes() (t httpd.Table) {
	handle := func(pattern string, h httpd.Handler, doc httpd.Doc) {
		t.Handle(pattern, httpd.Member, h, httpd.Granted("may-operate", p.Allowed)).Describe(doc)
	}
	handle("GET /v1/this-node", httpd.JSON(p.state), httpd.Doc{
		Summary: "Get the state of this node's equipment", Response: wire.ThisNode{},
		Text: "`own_links` are the interfaces that reach the caller, and `ports` the unused serial ports. `helper` says that the node can " +
			"set its clock, change the hotspot and mount drives. `admin_key` says that it holds an admin's key. `regions` are those of " +
			"radios. The `hotspot` is `in_use` if the caller is connected through it.",
	})
	handle("POST /v1/this-node/silence", posted(p, p.beginSilence), httpd.Doc{
		Summary: "Begin radio silence from the web app", Request: wire.NodeSilence{}, Response: wire.ThisNode{},
		Text: "Silences all links but the caller's own for `for_s` seconds. With `own_link` it silences those too, for at most a day, " +
			"and the response cannot reach another machine. `wifi_off` also switches all Wi-Fi off, for at most a day.",
	})
	handle("DELETE /v1/this-node/silence", p.change(func(*httpd.Request) error { return p.Silence.End(nil) }), httpd.Doc{
		Summary: "End all radio silence from the web app", Response: wire.ThisNode{},
	})
	handle("POST /v1/this-node/clock", posted(p, p.setClock), httpd.Doc{
		Summary: "Set the clock from the web app", Request: wire.NodeTime{}, Response: wire.ThisNode{},
		Text: "Takes `now` and the user's `password`. Without the helper the node uses that time, and the machine's clock stays as it is. A clock that follows " +
			"NTP or GPS is `409 wrong_state`, and so is a step back of more than an hour in a hardened network.",
	})
	handle("POST /v1/this-node/radios", posted(p, p.Equipment.addRadio), httpd.Doc{
		Summary: "Add a radio on a serial port", Request: wire.NewNodeRadio{}, Response: wire.ThisNode{},
		Text: "`port` is one of the node's `ports`; anything else is `404`.",
	})
	handle("DELETE /v1/this-node/radios/{name}", p.change(func(r *httpd.Request) error { return p.Equipment.removeRadio(r.PathValue("name")) }), httpd.Doc{
		Summary: "Remove a radio on a serial port", Response: wire.ThisNode{},
	})
	handle("POST /v1/this-node/gps", posted(p, p.Equipment.setGPS), httpd.Doc{
		Summary: "Choose the GPS receiver", Request: wire.NodeGPSChoice{}, Response: wire.ThisNode{},
		Text: "`source` is one of the node's `ports`, `gpsd` for that of the node's machine, or empty. It is saved, and applies at once.",
	})
	handle("POST /v1/this-node/hotspot", posted(p, p.setHotspot), httpd.Doc{
		Summary: "Change the hotspot", Request: wire.NodeHotspotChange{}, Response: wire.ThisNode{},
		Text: "Takes `on`, the user's `password`, and optionally `ssid` and `passphrase`. Starting it during radio silence, or stopping it " +
			"from a device that uses it, is `409 wrong_state`.",
	})
	handle("POST /v1/this-node/wifi", posted(p, p.changeWiFi), httpd.Doc{
		Summary: "Try a change of Wi-Fi links, the joined Wi-Fi or a port's address", Request: wire.NodeWiFiChange{}, Response: wire.ThisNode{},
		Text: "Takes the user's `password`, and `links`, or `network` with `passphrase`, or `port` with `address`. The change is undone after " +
			"`wifi.undo_in_s` seconds or a restart, unless it is kept. If it cuts the caller off, no response arrives.",
	})
	handle("PUT /v1/this-node/wifi/trial", p.endTrial(hostwifi.Request{Keep: true}), httpd.Doc{
		Summary: "Keep the change on trial", Response: wire.ThisNode{},
		Text: "If it has been undone already, the answer is `409 wrong_state`.",
	})
	handle("DELETE /v1/this-node/wifi/trial", p.endTrial(hostwifi.Request{Undo: true}), httpd.Doc{
		Summary: "Undo the change on trial", Response: wire.ThisNode{},
	})
	handle("POST /v1/this-node/storage", httpd.JSON(p.setStorage), httpd.Doc{
		Summary: "Set or remove the storage passphrase", Request: wire.NodeStorageChange{}, Response: wire.NodeStorageChanged{},
		Text: "Takes the user's `password`, the new `passphrase` or none, and optionally `duress`. If there is a lock, `current` must be its " +
			"passphrase, its recovery phrase or an admin's words; otherwise the answer is `401 bad_words`. A node whose storage is not " +
			"`encrypted` answers `409 wrong_state`.",
	})
	handle("GET /v1/this-node/drives", httpd.JSON(p.drives), httpd.Doc{
		Summary: "List USB drives", Response: wire.NodeDrives{},
		Text: "Returns the `drives` that are plugged in and not mounted.",
	})
	handle("POST /v1/this-node/drives/{name}/sync", httpd.JSON(p.syncDrive), httpd.Doc{
		Summary: "Sync with a USB drive", Response: wire.NodeSync{},
		Text: "Responds once the drive is unmounted again, after at most two hours. The drive `took` and `gave` that many bundles. `lack` is set if it is full.",
	})
	handle("POST /v1/this-node/backup", httpd.JSON(p.prepareBackup), httpd.Doc{
		Summary: "Request a backup", Request: wire.NewNodeBackup{}, Response: wire.NodeBackup{},
		Text: "Takes the user's `password`. That user can download from `path` for five minutes.",
	})
	handle("GET /v1/this-node/backup/{ticket}", p.Backups.download, httpd.Doc{
		Summary: "Download a backup", Response: httpd.Binary,
		Text: "Only `POST /v1/admin/backup/recover` gives its passphrase. A second download at the same time is `409 wrong_state`.",
	})
	handle("GET /v1/this-node/log", httpd.JSON(p.readLog), httpd.Doc{
		Summary: "Read the end of the node's log", Response: wire.NodeLog{},
		Text: "Returns the last 300 `lines`, with placeholders for addresses.",
	})
	return t
}

// change returns a handler that makes a change, and responds with the node's new state.
func (p *Panel) change(apply func(*httpd.Request) error) httpd.Handler {
	return httpd.JSON(func(r *httpd.Request) (any, error) {
		if err := apply(r); err != nil {
			return nil, err
		}
		p.logAction(r)
		return p.state(r)
	})
}

// posted is [Panel.change] for a request with a JSON body.
func posted[In any](p *Panel, apply func(*httpd.Request, In) error) httpd.Handler {
	return p.change(func(r *httpd.Request) error {
		var in In
		if err := r.Decode(&in); err != nil {
			return err
		}
		return apply(r, in)
	})
}
