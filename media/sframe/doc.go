// Package sframe encrypts media frames end to end with SFrame (RFC 9605), so that the nodes that
// forward them cannot decrypt them. A sender uses a [Sealer], and a receiver an [Opener].
//
// An encrypted frame is
//
//	config  1 byte: X, K (3 bits), Y, C (3 bits)
//	KID     0 to 8 bytes, big endian, none when K itself is the value (X = 0)
//	CTR     0 to 8 bytes, likewise (Y = 0)
//	sealed  AES-256-GCM of the frame, with a tag of 16 bytes
//
// The header (the bytes before sealed) and metadata known to both ends are authenticated. The only
// supported suite is AES_256_GCM_SHA512_128. The web app uses the same suite, and both
// implementations are tested against the RFC's vectors.
//
// Beyond the RFC, the package guarantees that:
//   - a frame is opened at most once, using a replay window of Window counters;
//   - a counter that jumps by more than MaxJump is refused before decryption;
//   - only authentic frames move the window;
//   - one key encrypts at most MaxFrames frames.
//
// Only the ends of a call import this package. A test checks that no node does.
package sframe
