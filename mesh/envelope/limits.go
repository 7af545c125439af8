package envelope

import (
	"time"

	"outrider/mesh/envelope/internal/format"
)

// Fixed by the protocol: changing one breaks other nodes.
const (
	// Suite is the only suite written so far: HPKE with MLKEM768-X25519 in
	// export-only mode, HKDF-SHA-256, AES-256-GCM, Ed25519.
	Suite = 1

	encSize    = 1120 // KEM ciphertext, bytes
	aeadExtra  = 28   // random nonce and tag, bytes
	prefixSize = 6    // masked slot and index, bytes
	sigSize    = 64

	// MaxPayload is the largest payload of a bundle, in bytes.
	MaxPayload = 64 << 10
	// MaxHeader is the largest bundle header, in bytes.
	MaxHeader = 256
	// maxPlain is the largest padded plaintext: the last padding step that,
	// sealed, fits a payload.
	maxPlain = 61440
	// MaxBody is the largest body of an Inner, in bytes.
	MaxBody = format.MaxBody
	// MaxParents is the number of parents an Inner can name.
	MaxParents = 4
	// MaxMembers is the number of devices in a roster.
	MaxMembers = format.MaxMembers
	// maxDirect is the number of devices in a direct conversation.
	maxDirect = 64
	// maxOp is the largest encoded operation, in bytes.
	maxOp = 4096
	// MaxOpParents is the number of parents an operation can name.
	MaxOpParents = 16

	// Days is the number of tags of an epoch: one for each day since the
	// sender learnt it, the last for all days after.
	Days = 9

	// liveBit marks indexes of the chain for live positions.
	liveBit = format.LiveBit
)

// Chosen here: a peer may choose otherwise.
const (
	// MaxJump is how far beyond the last message of a chain an index may lie.
	MaxJump = format.MaxJump
	// MaxLiveJump replaces MaxJump for live positions in a group, which do not end its epoch. It is
	// RenewalAge at one position in two seconds.
	MaxLiveJump = 1 << 18
	// MaxGaps is the number of message keys kept for messages of one chain
	// that others overtook.
	MaxGaps = 2000
	// MaxGapsTotal is the same over all chains.
	MaxGapsTotal = 20_000
	// maxLost is the number of ranges of given-up indexes remembered per chain.
	maxLost = 64
	// maxUnaccepted is the number of messages opened and not accepted.
	maxUnaccepted = 1024
	// reserveBlock is the number of indexes a sender sets aside at once.
	reserveBlock = 32
	// maxRecent is the number of messages whose keys stay in memory after
	// they were accepted, to tell a cloned sender from a repeated bundle.
	maxRecent = 256
	// maxEpochs is the number of epochs a keyring holds.
	maxEpochs = 4096
	// maxConversationEpochs is the number of epochs held per direct conversation.
	maxConversationEpochs = 64
	// maxGroupEpochs is the number held per group, where each change of members begins one.
	maxGroupEpochs = 1024

	// RefreshAge and RefreshMessages are when an epoch should be replaced.
	RefreshAge      = 7 * 24 * time.Hour
	RefreshMessages = 1000
	// radioMessages replaces RefreshMessages over packet radios, where the wraps of a squad can take
	// an hour. It is below MaxJump.
	radioMessages                = 4000
	radioTurn, radioTurnMessages = time.Hour, 30
	// DefaultMaxDelay is the maximum delay of the network preset "standard".
	DefaultMaxDelay = 30 * 24 * time.Hour
)
