// Package rtc is the node's selective forwarding unit (SFU). It moves WebRTC media
// between clients and their node, and over the bus between nodes. It is the only
// package that imports pion.
//
// Start with [New] and [Server.Run]. A [Server] forwards one-to-one calls ([Server.Join]),
// conferences ([Server.Enter]) and camera streams ([Server.Publish], [Server.Play]). In calls the
// payload is an SFrame that the node cannot decrypt. A receiver has a fixed number of outgoing
// streams, called slots, which switch between senders without a jump in sequence numbers or
// timestamps. DESIGN.md has the rationale.
//
// Guarantees:
//
//   - One UDP port and one TCP port serve all clients. They are open only while a client is
//     connected, so a node without calls exposes nothing to the network.
//   - The node is an ICE-lite agent (RFC 8445, section 2.5). It contacts no STUN or TURN server and
//     resolves no names. Its candidates are the current addresses of its own interfaces.
//   - A client negotiates once, without waiting for candidates. It has one connection, and each of
//     its transceivers either sends or receives.
//   - A slow receiver never delays another.
//   - Session descriptions, addresses and payloads are never logged.
//   - When Run returns, no goroutine or socket remains.
package rtc
