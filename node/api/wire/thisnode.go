package wire

// ThisNode is the response of GET /v1/this-node.
type ThisNode struct {
	Helper   bool `json:"helper"`    // the node can set the clock, change the hotspot and mount drives
	AdminKey bool `json:"admin_key"` // the node holds an admin's key

	Silence  Silences `json:"silence"`
	OwnLinks []string `json:"own_links"` // the interfaces that reach the caller; none on the node's own machine

	Clock   NodeClock   `json:"clock"`
	Radios  []NodeRadio `json:"radios"`
	Ports   []string    `json:"ports"`   // serial ports that nothing uses
	Regions []string    `json:"regions"` // for NewNodeRadio
	GPS     NodeGPS     `json:"gps"`
	Hotspot NodeHotspot `json:"hotspot"`
	Storage NodeStorage `json:"storage,omitzero"`
	WiFi    *NodeWiFi   `json:"wifi,omitempty"` // absent without the package's Wi-Fi service
}

// NodeWiFi describes the machine's Wi-Fi beyond the hotspot, and its Ethernet ports.
type NodeWiFi struct {
	Links    string     `json:"links"`            // to other nodes: off, waiting, silent, joined, searching or linked
	Parent   string     `json:"parent,omitempty"` // the hotspot that this node has joined
	Signal   int        `json:"signal_dbm,omitempty"`
	Children int        `json:"children"`       // nodes on this node's hotspot
	Mesh     string     `json:"mesh,omitempty"` // the interface of an 802.11s mesh
	Network  string     `json:"network,omitempty"`
	Joined   string     `json:"joined,omitempty"` // this node's address in Network, while it is connected
	Ports    []NodePort `json:"ports"`
	Problems []string   `json:"problems,omitempty"`
	UndoInS  int        `json:"undo_in_s,omitempty"` // the last change is undone then, unless it is kept
}

// A NodePort is an Ethernet port.
type NodePort struct {
	Name      string   `json:"name"`
	Fixed     string   `json:"fixed,omitempty"` // an address with its prefix length
	Addresses []string `json:"addresses"`       // that it has now
}

// NodeWiFiChange is the body of POST /v1/this-node/wifi. Absent fields change nothing.
type NodeWiFiChange struct {
	Links      *bool   `json:"links,omitempty"`
	Network    *string `json:"network,omitempty"`    // a Wi-Fi network to join; empty for none
	Passphrase string  `json:"passphrase,omitempty"` // of Network; empty for an open one
	Port       string  `json:"port,omitempty"`
	Address    string  `json:"address,omitempty"`  // of Port, such as 192.168.1.20/24; empty for an automatic one
	Password   string  `json:"password,omitempty"` // the user's
}

// NodeStorage says how the node's data is protected while the machine is off.
type NodeStorage struct {
	Encrypted bool   `json:"encrypted"`         // only then can the lock be changed while the node runs
	Method    string `json:"method"`            // what holds the key: none, passphrase, usb, tpm or unknown
	Request   string `json:"request,omitempty"` // for an admin, whose answer serves as NodeStorageChange.Current
}

// NodeStorageChange is the body of POST /v1/this-node/storage.
type NodeStorageChange struct {
	Passphrase string `json:"passphrase"` // empty for no lock
	Duress     string `json:"duress,omitempty"`
	Current    string `json:"current,omitempty"` // of an existing lock: its passphrase, recovery phrase, or an admin's words
	Password   string `json:"password"`          // the user's
}

// NodeStorageChanged is the response to a NodeStorageChange.
type NodeStorageChanged struct {
	Method string `json:"method"`
	Words  string `json:"words,omitempty"` // the new recovery phrase

	Warning string `json:"warning,omitempty"` // the lock is set, but a former secret remains
}

// NodeClock is the time that the node shows, and the evidence for it.
type NodeClock struct {
	Now   Time   `json:"now"`
	State string `json:"state"` // synchronised (by NTP or GPS), confirmed or unconfirmed
}

// A NodeRadio is a packet radio, without the address of its device.
type NodeRadio struct {
	Name       string   `json:"name"`
	State      string   `json:"state"` // as in Radio
	Neighbours int      `json:"neighbours"`
	Port       string   `json:"port,omitempty"` // only a radio on a serial port can be removed
	Problems   []string `json:"problems,omitempty"`
}

// NodeGPS describes the node's GPS receiver.
type NodeGPS struct {
	Source string `json:"source"` // gpsd, a port, or empty
	State  string `json:"state"`  // off, unreachable, searching or fix
}

// NodeHotspot describes the hotspot. SSID is empty while it is off.
type NodeHotspot struct {
	SSID       string `json:"ssid,omitempty"`
	Passphrase string `json:"passphrase,omitempty"`
	InUse      bool   `json:"in_use,omitempty"` // the caller is connected through it
}

// NodeSilence is the body of POST /v1/this-node/silence.
type NodeSilence struct {
	ForS    int64 `json:"for_s"`
	OwnLink bool  `json:"own_link,omitempty"` // also silence ThisNode.OwnLinks
	WiFiOff bool  `json:"wifi_off,omitempty"` // as in Silence
}

// NodeTime is the body of POST /v1/this-node/clock.
type NodeTime struct {
	Now      Time   `json:"now"`
	Password string `json:"password"` // the user's
}

// NewNodeRadio is the body of POST /v1/this-node/radios.
type NewNodeRadio struct {
	Kind     string `json:"kind"`
	Port     string `json:"port"` // one of ThisNode.Ports
	Region   string `json:"region,omitempty"`
	Baud     int    `json:"baud,omitempty"`
	Callsign string `json:"callsign,omitempty"`
}

// NodeGPSChoice is the body of POST /v1/this-node/gps.
type NodeGPSChoice struct {
	Source string `json:"source"` // gpsd, one of ThisNode.Ports, or empty for none
}

// NodeHotspotChange is the body of POST /v1/this-node/hotspot. Empty texts keep their values.
type NodeHotspotChange struct {
	On         bool   `json:"on"`
	SSID       string `json:"ssid,omitempty"`
	Passphrase string `json:"passphrase,omitempty"`
	Password   string `json:"password"` // the user's
}

// NodeDrives is the response of GET /v1/this-node/drives.
type NodeDrives struct {
	Drives []NodeDrive `json:"drives"`
}

// A NodeDrive is a file system on a USB drive that is plugged in and not mounted.
type NodeDrive struct {
	Name  string `json:"name"` // the kernel's, such as sda1
	Label string `json:"label"`
	Bytes int64  `json:"bytes"`
}

// NodeSync is the result of a sync with a USB drive, in the terms of `outrider carry --json`.
type NodeSync struct {
	Took     uint64 `json:"took"` // bundles copied to the drive
	Gave     uint64 `json:"gave"` // bundles copied to the node
	Complete bool   `json:"complete"`
	Damaged  int    `json:"damaged"`
	Lack     string `json:"lack,omitempty"` // set if the drive is full
}

// NewNodeBackup is the body of POST /v1/this-node/backup.
type NewNodeBackup struct {
	Password string `json:"password"` // the user's
}

// NodeBackup says where a backup can be downloaded.
type NodeBackup struct {
	Path string `json:"path"`
}

// NodeLog is the response of GET /v1/this-node/log.
type NodeLog struct {
	Lines []string `json:"lines"` // oldest first
}
