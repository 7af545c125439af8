package atak

import "outrider/atak/pki"

// Aliases for the types of package pki that a caller of the bridge needs.
type (
	// CA is the node's certificate authority for TAK clients.
	CA = pki.CA
	// Credential is what a client certificate carries: its user, serial number and unlock secret.
	Credential = pki.Credential
	// Enrolment describes a client for which a connection package is built.
	Enrolment = pki.Enrolment
	// Layout is the format of a connection package.
	Layout = pki.Layout
)

// The layouts of connection packages, and the password of their key stores.
const (
	ForATAK  = pki.ForATAK  // for ATAK and WinTAK: a data package with its files in a folder
	ForITAK  = pki.ForITAK  // for iTAK: a plain zip file with its files at the root
	ForTool  = pki.ForTool  // a plain zip file with ca.pem, client.pem and client.key
	Password = pki.Password // the key store password that TAK tools expect; it protects nothing
)

// OpenCA loads the CA from dir, or creates it on first use.
func OpenCA(dir string) (*CA, error) { return pki.OpenCA(dir) }

// NewCredential generates the serial number and secret for a new client certificate.
func NewCredential(user PersonID) (Credential, error) { return pki.NewCredential(user) }

// CheckHost returns an error if host cannot be given to clients as the server's address.
func CheckHost(host string) error { return pki.CheckHost(host) }
