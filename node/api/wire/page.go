package wire

// A Page is the response of the endpoints under /v1/page: the web app's addresses, and the
// certificate authorities (CAs) of its TLS certificates.
type Page struct {
	CA        Authority         `json:"ca"`   // this node's own CA
	Name      string            `json:"name"` // host name on the LAN; empty if none is advertised
	NetworkCA *NetworkAuthority `json:"network_ca,omitempty"`
	Uncovered []string          `json:"uncovered,omitempty"` // addresses of the node that the CA does not cover
	URLs      []string          `json:"urls"`                // best first
}

// An Authority identifies an X.509 CA by the name and fingerprints that devices display.
type Authority struct {
	Name   string   `json:"name"`
	SHA1   string   `json:"sha1"`
	SHA256 string   `json:"sha256"`
	Until  Time     `json:"until,omitzero"` // when the offer for download ends
	URLs   []string `json:"urls"`           // where it can be downloaded; for the network's CA, the web app's addresses that use it
}

// A NetworkAuthority is the CA that all nodes of a network share.
type NetworkAuthority struct {
	Ends bool `json:"ends"` // its use ends automatically once no device needs it
	Authority
}

// An OpenCA is the body of POST /v1/page/ca.
type OpenCA struct {
	ForS *int64 `json:"for_s"` // seconds for which the CA is offered for download; 0 ends the offer
}

// A UseNetworkCA is the body of POST /v1/page/network-ca.
type UseNetworkCA struct {
	On *bool `json:"on"`
}
