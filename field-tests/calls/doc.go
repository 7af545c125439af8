// Package calls tests calls end to end, with one real node and two Chromiums that send the
// browser's test tone. It also checks that an eavesdropper on the node, who sees all forwarded
// packets, cannot recover the audio.
package calls
