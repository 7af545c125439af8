package atak

import "outrider/atak/pki"

// What a bridge's caller needs of package pki.
type (
	CA         = pki.CA
	Credential = pki.Credential
	Enrolment  = pki.Enrolment
	Layout     = pki.Layout
)

// The layouts of connection packages, and the password of their key stores.
const (
	ForATAK  = pki.ForATAK
	ForITAK  = pki.ForITAK
	ForTool  = pki.ForTool
	Password = pki.Password
)

// OpenCA reads the CA in dir, and makes one at first.
func OpenCA(dir string) (*CA, error) { return pki.OpenCA(dir) }

// NewCredential draws serial and secret of a new client certificate.
func NewCredential(user PersonID) (Credential, error) { return pki.NewCredential(user) }

// CheckHost tells whether clients can be told to connect to a host.
func CheckHost(host string) error { return pki.CheckHost(host) }
