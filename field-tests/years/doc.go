// Package years simulates six years of a network in virtual time, with the product's own mesh
// agent, roster and admin service. It checks that the network keeps working although no
// password is entered after the first day.
package years
