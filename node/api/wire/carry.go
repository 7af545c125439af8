package wire

// CarryProtocol is the Upgrade protocol of POST /v1/carry: mesh frames, each preceded by its length.
const CarryProtocol = "outrider-carry/1"

// CarryTerms is the response of GET /v1/carry: the parameters that `outrider carry` needs to
// exchange bundles (encrypted messages) between a USB drive and the node.
type CarryTerms struct {
	Node         string `json:"node"`
	Network      string `json:"network"`
	Root         []byte `json:"root,omitempty"` // the network's root record; nil if the node does not have it yet
	Salt         string `json:"salt"`           // for set reconciliation, in hex
	Generation   uint64 `json:"generation"`
	Opsec        bool   `json:"opsec"`
	CeilingS     int64  `json:"ceiling_s"` // longest bundle lifetime, in seconds
	ClockTrusted bool   `json:"clock_trusted"`
}

// A CarryResult reports the problems of a USB drive after a sync with it.
type CarryResult struct {
	Full    bool `json:"full"`    // some data did not fit on the drive
	Damaged bool `json:"damaged"` // part of the drive's content could not be read
}
