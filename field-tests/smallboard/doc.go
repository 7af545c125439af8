// Package smallboard runs the shipped program under a memory cap of 256 MB. Its tests have the
// build tag field. BOARD_LOAD sets the length of the mixed load, which is an hour by default.
//
// The cap is a control group if one can be made. Otherwise the node is not told of a cap, the
// mixed load only measures its resident memory, and the test of the largest inputs is skipped.
package smallboard
