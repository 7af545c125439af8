// Package rtc is the node's selective forwarding unit (SFU). It moves WebRTC media
// between clients and their node, and over the bus between nodes. It is the only
// package that imports pion.
//
// A Server forwards one-to-one calls (Join), conferences (Enter) and camera streams
// (Publish, Play). In calls the payload is an SFrame that the node cannot decrypt. A
// receiver has a fixed number of slots, which switch between senders without a jump in
// sequence numbers or timestamps. DESIGN.md has the rationale.
//
// Guarantees:
//
//   - One UDP port and one TCP port serve everybody. They are open while
//     somebody is connected and closed otherwise: a node where nobody calls
//     shows nothing to the network.
//   - The node is an ICE-lite end (RFC 8445, section 2.5): it asks no STUN or
//     TURN server, resolves no name, and its candidates are addresses of its
//     own interfaces at that moment.
//   - A client negotiates once, without waiting for candidates: it has one
//     connection, whose transceivers either send or receive.
//   - No receiver holds up another.
//   - Neither session descriptions nor addresses nor payloads are logged.
//   - When Run has returned, nothing is left running or listening.
package rtc
