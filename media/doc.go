// Package media implements call signalling: who calls whom, the state of each call,
// and the signals and call records that result.
//
// A [Call] is one user's side of a call. The two sides may be on different nodes, and communicate
// only by signals, which travel as encrypted messages:
//
//	caller                               callee
//	calling   -- invite (commitment) -->  ringing
//	ringing   <-- ring ------------------
//	accepted  <-- answer (key) ----------  accepted
//	          -- reveal (key) ---------->
//	over      <-- end (reason) --------->  over
//
// Conferences are in media/conference.
//
// Start with [NewCalls]. [Calls] is the state machine. It does no I/O, reads no clock, and returns
// its actions as effects. It sees only commitments and public keys: the endpoints agree on the
// call's keys (media/agree) and encrypt the frames (media/sframe), and media/rtc forwards the
// ciphertext.
package media
