package identity

import (
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
)

// labelRoot begins every string that separates one use of a key or a hash
// from another. The version in it is that of the protocol suite.
const labelRoot = "outrider/v1/"

// A Domain names what a signature is about. The signed bytes are
// "outrider/v1/<domain>\x00" followed by the message: the prefix does what
// Ed25519ctx would, which FIPS 140-3 does not allow.
type Domain string

// The things that are signed.
const (
	DomainRoot          Domain = "root-record"     // root record body, by the root keys
	DomainCertificate   Domain = "certificate"     // certificate body, by its issuer
	DomainPossession    Domain = "possession"      // device certificate body, by the device itself
	DomainPrekey        Domain = "prekey"          // prekey bundle, by a device
	DomainProfile       Domain = "profile"         // display name, by a device or an admin
	DomainRevocation    Domain = "revocation"      // revocation set, by an admin
	DomainSignOut       Domain = "sign-out"        // order to end a user's sessions, by an admin
	DomainRemoval       Domain = "admin-removal"   // removal of an admin, by the root key
	DomainLink          Domain = "link"            // content of a config link, by an admin
	DomainConfig        Domain = "config"          // signed config, by an admin
	DomainMessage       Domain = "message"         // inner message, by a device
	DomainCompact       Domain = "compact-message" // inner message in the compact form, by a device
	DomainEpoch         Domain = "epoch"           // start of an epoch, by a device
	DomainJoint         Domain = "joint"           // what one device says in a joint message
	DomainReportGrant   Domain = "report-grant"    // key of a tracker, by a device
	DomainReport        Domain = "report"          // position or alarm, by such a key
	DomainMember        Domain = "gossip-member"   // gossip metadata, by a node
	DomainBroadcast     Domain = "broadcast"       // frame on a broadcast channel, by a node
	DomainNetWord       Domain = "net-word"        // what a node says on a push-to-talk net, by the node
	DomainKinds         Domain = "understands"     // what kinds of content a device understands, by the device
	DomainNodeClaim     Domain = "hosted-by"       // the node that hosts a device, by the device
	DomainLive          Domain = "live"            // what a device says in a call: its page's key, a pass, an order
	DomainSpared        Domain = "spared"          // a key that a revocation does not mean, by its signer
	DomainArchiveSigner Domain = "archive-signer"  // key that signs for an archive, by its reader
	DomainArchiveSeal   Domain = "archive-seal"    // where an archive ends, by such a key
	DomainFederation    Domain = "federation"      // what is said between two networks, by an admin or a border
	DomainSecret        Domain = "network-secret"  // voucher for a generation of the network secret, by an admin
)

// A Label names what a derived key, tag or hash is for.
type Label string

// The things that are derived. Packages that cannot or need not import this
// one write theirs out; the test of this table knows them. A derivation's info is
// "outrider/v1/<label>\x00" followed by its context, whose parts have fixed
// lengths or carry them.
const (
	LabelDeviceID      Label = "device-id"        // SHA-256 prefix
	LabelKeyID         Label = "key-id"           // SHA-256 prefix
	LabelRootEd25519   Label = "root-ed25519"     // from the root seed
	LabelRootMLDSA     Label = "root-mldsa"       // from the root seed
	LabelGossipKey     Label = "gossip-key"       // from a network secret
	LabelTagKey        Label = "tag-key"          // from a network secret
	LabelControlKey    Label = "control-key"      // from a network secret
	LabelReconcileSalt Label = "reconcile-salt"   // from a network secret
	LabelPageCA        Label = "page-ca"          // from a network secret
	LabelWiFiKey       Label = "wifi-key"         // from a network secret
	LabelWiFiMesh      Label = "wifi-mesh"        // from that key
	LabelPageSeal      Label = "page-seal"        // from a node key's seed
	LabelAdminWarden   Label = "admin-warden"     // from a node key's seed
	LabelAdminRecord   Label = "admin-record"     // from a node key's seed
	LabelTAKGateway    Label = "tak-gateway"      // from a node key's seed
	LabelSecretSeal    Label = "secret-seal"      // HPKE info of network secrets on their way
	LabelRecovery      Label = "user-recovery"    // from a user key's seed
	LabelSecretHash    Label = "secret-hash"      // SHA-256 prefix of a network secret
	LabelSecretStamp   Label = "secret-stamp"     // HMAC prefix of the revocations that a network secret follows
	LabelInboxTag      Label = "inbox-tag"        // HMAC prefix
	LabelControlTag    Label = "control-tag"      // HMAC prefix
	LabelControlObject Label = "control-object"   // AAD prefix of sealed control objects
	LabelSupersede     Label = "supersede"        // SHA-256 prefix of a control object's key
	LabelHeads         Label = "revocation-heads" // SHA-256 prefix of all revoked keys
	LabelFingerprint   Label = "fingerprint"      // SHA-256 prefix of spoken words
	LabelLock          Label = "lock"             // AAD prefix of password-sealed blobs
	LabelLinkKey       Label = "link-key"         // from a network secret
	LabelVersionHash   Label = "version-hash"     // SHA-256 prefix of a signed config
	LabelSparedBy      Label = "spared-by"        // SHA-256 prefix of a revocation
	LabelKindsOf       Label = "kinds-of"         // SHA-256 prefix of the prekey bundle that a list of kinds goes with
	LabelNodeSalt      Label = "node-salt"        // SHA-256 prefix of the prekey bundle that a node claim goes with
	LabelNodeOf        Label = "node-of"          // SHA-256 prefix of the node id in a node claim
	LabelNetPageID     Label = "net-page-id"      // SHA-256 prefix of a page on a push-to-talk net
	LabelNetCover      Label = "net-cover"        // SHA-256 prefix of a room's id: the key that hides its net's words
	LabelDefaultRoom   Label = "default-room"     // SHA-256 prefix of a room that a policy names
	LabelConference    Label = "conference"       // SHA-256 of what names a conference, for its id and keys
	LabelBorder        Label = "border"           // SHA-256 prefix of two networks
	LabelBorderKey     Label = "border-key"       // SHA-256 prefix of an agreement: its tag key
	LabelBorderTag     Label = "border-tag"       // from that key
	LabelAgreement     Label = "agreement"        // SHA-256 prefix of what two networks have said
	LabelWrap          Label = "wrap"             // HPKE info of an epoch wrap
	LabelWrapKey       Label = "wrap-key"         // HPKE export of an epoch wrap
	LabelWrapAAD       Label = "wrap-aad"         // AAD prefix of an epoch wrap
	LabelEpochID       Label = "epoch-id"         // SHA-256 prefix
	LabelEpochRoot     Label = "epoch-expand"     // from an epoch secret
	LabelEpochChain    Label = "epoch-chain"      // from an epoch root
	LabelEpochCarry    Label = "epoch-carry"      // from an epoch secret
	LabelEpochTag      Label = "epoch-tag"        // from an epoch secret
	LabelEpochTagDay   Label = "epoch-tag-day"    // HMAC prefix
	LabelEpochTyping   Label = "epoch-typing"     // HMAC prefix
	LabelEpochControl  Label = "epoch-control"    // from an epoch secret
	LabelEpochHeader   Label = "epoch-header"     // from an epoch secret
	LabelEpochChild    Label = "epoch-child"      // from a carry
	LabelEpochCommit   Label = "epoch-commit"     // SHA-256 prefix of what an epoch's wraps carry
	LabelRosterHash    Label = "roster-hash"      // SHA-256 prefix
	LabelWrapTree      Label = "wrap-tree"        // SHA-256 prefix
	LabelChainMessage  Label = "chain-message"    // HMAC prefix
	LabelChainNext     Label = "chain-next"       // HMAC prefix
	LabelMessageSeal   Label = "message-seal"     // AAD prefix, from a message key
	LabelMessagePurge  Label = "message-purge"    // from a message key
	LabelCompactMAC    Label = "compact-mac"      // HMAC prefix, from a message key
	LabelCompactCipher Label = "compact-cipher"   // from a message key
	LabelWrapPurge     Label = "wrap-purge"       // from a wrap secret
	LabelReportSeal    Label = "report-seal"      // HPKE export
	LabelReportID      Label = "report-id"        // SHA-256 prefix
	LabelFileKey       Label = "file-key"         // from a file's random key
	labelChaCha        Label = "chacha20"         // from a key for bulk data
	LabelFileLeaf      Label = "file-leaf"        // AAD prefix of a leaf
	LabelVaultRow      Label = "vault-row"        // AAD prefix of a timeline row
	LabelKeystore      Label = "keystore"         // from a user's unlocked key
	LabelKeystoreVault Label = "keystore-vault"   // from a user's unlocked key
)

// Prefix returns the bytes that stand before a message signed in domain d.
func (d Domain) Prefix() []byte { return []byte(labelRoot + string(d) + "\x00") }

// Prefix returns the bytes that stand before whatever is hashed, or used as
// context or additional data, under l.
func (l Label) Prefix() []byte { return []byte(labelRoot + string(l) + "\x00") }

// Derive makes a 32-byte key from a 32-byte secret: HKDF-SHA-256 without
// salt, info = l.Prefix() followed by context. The parts of context must have
// fixed lengths or carry them.
func Derive(secret [32]byte, l Label, context ...[]byte) [32]byte {
	return DeriveSalted(secret, nil, l, context...)
}

// DeriveSalted is Derive with a salt.
func DeriveSalted(secret [32]byte, salt []byte, l Label, context ...[]byte) [32]byte {
	info := l.Prefix()
	for _, c := range context {
		info = append(info, c...)
	}
	key, err := hkdf.Key(sha256.New, secret[:], salt, string(info), 32)
	if err != nil {
		panic("identity: HKDF of a 32-byte secret failed: " + err.Error()) // key and output length are constants
	}
	return [32]byte(key)
}

// MAC returns HMAC-SHA-256 under key of l.Prefix() followed by the parts,
// which must have fixed lengths or carry them.
func MAC(key [32]byte, l Label, parts ...[]byte) [32]byte {
	m := hmac.New(sha256.New, key[:])
	m.Write(l.Prefix())
	for _, p := range parts {
		m.Write(p)
	}
	return [32]byte(m.Sum(nil))
}

// Hash returns SHA-256 of l.Prefix() followed by the parts, which must have
// fixed lengths or carry them.
func Hash(l Label, parts ...[]byte) [32]byte {
	h := sha256.New()
	h.Write(l.Prefix())
	for _, p := range parts {
		h.Write(p)
	}
	return [32]byte(h.Sum(nil))
}

// What mesh/envelope derives besides.
const (
	LabelWrapFrame    Label = "wrap-frame"   // HPKE export and AAD prefix of an epoch wrap's frame
	LabelConversation Label = "conversation" // SHA-256 prefix of a direct conversation's users
	LabelMessageHash  Label = "message-hash" // SHA-256 prefix of a signed message
	LabelEnvelopeID   Label = "envelope-id"  // from a device key; HMAC prefix of a keyring's vault ids
	LabelEpochBranch  Label = "epoch-branch" // from the seed above it, in a large epoch
	LabelOpening      Label = "opening"      // AAD prefix, from what a large epoch's wraps carry
	LabelOpeningTag   Label = "opening-tag"  // HMAC prefix
	LabelTreeBranch   Label = "tree-branch"  // AAD prefix, from the key of a whole tree
	LabelTreeShare    Label = "tree-share"   // SHA-256 prefix of a device's keys of a tree
	LabelJointSeal    Label = "joint-seal"   // from an epoch's control key
	LabelPairPlace    Label = "pair-place"   // HMAC prefix
	LabelPairSecret   Label = "pair-secret"  // from a message key
)

// What admins and nodes say of nodes (node/fleet).
const (
	DomainFleetOrder  Domain = "fleet-order"  // by an admin
	DomainFleetReport Domain = "fleet-report" // by a node

	DomainAuditSegment Domain = "audit-segment" // by an admin's node
	DomainAuditMessage Domain = "audit-message" // by an admin's node
	LabelAuditTag      Label  = "audit-tag"     // HMAC prefix
	LabelAuditSeal     Label  = "audit-seal"    // from a control key
	LabelAuditFile     Label  = "audit-file"    // from a node key's seed

	LabelFleetTag   Label = "fleet-tag"      // HMAC prefix
	LabelFleetSeal  Label = "fleet-seal"     // from a control key
	LabelFleetOrder Label = "fleet-order-id" // SHA-256 prefix
	LabelFleetBook  Label = "fleet-book"     // from a node key's seed
	LabelFleetPurge Label = "fleet-purge"    // from a node key's seed
)

// What gateways and the nodes that they serve tell each other (node/internal/transport/gateway).
const (
	DomainGateway Domain = "gateway-note" // by a node; also HPKE info of a grant

	LabelGatewayTag   Label = "gateway-tag"   // HMAC prefix
	LabelGatewaySeal  Label = "gateway-seal"  // from a control key
	LabelGatewayShare Label = "gateway-share" // SHA-256 prefix of a gateway and a tag
)

// DomainVisit is for the one-time key to which a visitor's password is sent, by the user's own
// node (node/internal/identity/linking).
const DomainVisit Domain = "visit-key"

// The notes by which nodes tell each other the time (node/internal/transport/nettime).
const (
	DomainTime Domain = "time-note" // by a node

	LabelTimeTag  Label = "time-tag"  // HMAC prefix
	LabelTimeSeal Label = "time-seal" // from a control key
)

// What a node and an archive user's device derive from their shared secret (node/internal/admin/archivefeed).
const (
	LabelFeedSeal  Label = "archive-feed-seal"  // from the shared secret
	LabelFeedTag   Label = "archive-feed-tag"   // HMAC prefix
	LabelFeedPurge Label = "archive-feed-purge" // HMAC prefix

	LabelSpareKey     Label = "archive-spare-key"     // HPKE info
	LabelSpareTransit Label = "archive-spare-transit" // HPKE export
)

// The repair notes between two devices (node/chat/internal/repair).
const (
	LabelRepairNote Label = "repair-note" // HPKE info; SHA-256 prefix of a note's header
	LabelRepairMAC  Label = "repair-mac"  // HMAC prefix
)

// What the archive of a network derives (offline/compliance).
const (
	LabelArchiveMessage Label = "archive-message" // SHA-256 prefix of a record's message id
	LabelArchiveGroup   Label = "archive-group"   // SHA-256 of a record's conversation id
	LabelArchiveMark    Label = "archive-mark"    // SHA-256 prefix of a record without its number and chain
	LabelArchiveJournal Label = "archive-journal" // SHA-256 that the first record of a journal stands on
)

// LabelOperateNode hashes a join link's ticket id into the ticket secret that grants the operation
// of a node (offline/deeplink).
const LabelOperateNode Label = "operate-node"
