package fleetcmd

import (
	"context"
	"os"
	"path/filepath"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

// maxChecksumBytes limits a release's list of checksums, and its signature.
const maxChecksumBytes = 16 << 10

// attachSignature adds the signed checksums beside a binary to the request, if the network has
// pinned a release key. The node verifies them, and refuses a request that lacks them.
func attachSignature(ctx context.Context, a *cli.App, in *wire.NodesCall, binary string) error {
	list := filepath.Join(filepath.Dir(binary), "SHA256SUMS")
	if _, err := os.Stat(list + ".minisig"); os.IsNotExist(err) {
		return nil
	}
	all, err := cli.LookUp[wire.Nodes](ctx, a, "/v1/nodes")
	if err != nil {
		return err
	}
	if all.ReleaseKey == "" {
		if !a.JSON {
			a.Printf("the release's signature is not checked, because no release key is pinned: see \"outrider help releases\"\n")
		}
		return nil
	}
	checksums, err := cli.ReadWhole(list, maxChecksumBytes)
	if err != nil {
		return err
	}
	signature, err := cli.ReadWhole(list+".minisig", maxChecksumBytes)
	in.Checksums = string(checksums)
	in.ChecksumsSignature = string(signature)
	return err
}
