package fleet

import (
	"slices"
	"strings"

	"aead.dev/minisign"

	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/apierr"
)

var errKeyUnknown = &chat.Plain{Is: apierr.ErrConflict,
	Text: "this node's policies are damaged, so it cannot tell whether a release key is pinned: run `outrider doctor`"}

// releaseKey returns the minisign public key that the network has pinned, or "" if there is none.
func (e *env) releaseKey() (string, error) {
	if e.Policies == nil {
		return "", nil
	}
	state := e.Policies()
	if state.Lost {
		return "", errKeyUnknown
	}
	return state.Network().ReleaseKey, nil
}

// checkRelease refuses q if the network has pinned a release key, unless that key has signed
// the hashes of all of q's programs. Call it before an admin signs or approves them.
func (e *env) checkRelease(q wire.NodesCall) error {
	pinned, err := e.releaseKey()
	if err != nil || pinned == "" {
		return err
	}
	var key minisign.PublicKey
	if err := key.UnmarshalText([]byte(pinned)); err != nil {
		return err
	}
	var signature minisign.Signature
	switch {
	case q.Checksums == "" || q.ChecksumsSignature == "":
		return invalid("this network accepts only signed releases: supply the release's SHA256SUMS and SHA256SUMS.minisig with the binaries")
	case signature.UnmarshalText([]byte(q.ChecksumsSignature)) != nil:
		return invalid("SHA256SUMS.minisig is not a minisign signature: copy it from the release again")
	case signature.KeyID != key.ID():
		return invalid("the release is signed with key %X, but this network has pinned key %X: get a release from that key's holder", signature.KeyID, key.ID())
	case !minisign.Verify(key, []byte(q.Checksums), []byte(q.ChecksumsSignature)):
		return invalid("SHA256SUMS does not match its signature: copy the release again")
	}
	var signed []string
	for line := range strings.Lines(q.Checksums) {
		hash, _, _ := strings.Cut(line, " ")
		signed = append(signed, strings.ToLower(hash))
	}
	for _, hash := range q.Programs {
		if !slices.Contains(signed, hash) {
			return invalid("the binary with the hash %.16q is not in the signed SHA256SUMS: copy the release again", hash)
		}
	}
	return nil
}
