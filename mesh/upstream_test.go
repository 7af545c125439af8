package mesh_test

import (
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/meshtest"
)

// The gateway gets a copy anyway, and must still pass it on to a reader further along.
func TestAFilePassesThroughAGatewayToItsReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var chain []*testNode
		for n := byte(1); n <= 4; n++ {
			if chain = append(chain, startNode(t, n, meshtest.NewStore(uint64(n)), nil)); n > 1 {
				join(t, chain[n-2], chain[n-1], 1, lan)
			}
		}
		author, gateway, reader := chain[0], chain[1], chain[3]
		gateway.SetCore(identity.NodeID{0xc0})
		author.SetUpstream([]identity.NodeID{gateway.id})
		reader.Watch([]identity.Tag{tagOf(9)}, nil)
		time.Sleep(time.Hour) // nodes that are always together give each other no replicas
		arrived := complete(reader, newEther(t).share(&radioNode{testNode: author}, 50_000))
		if time.Sleep(30 * time.Second); !arrived() {
			t.Error("the file has stopped at the gateway")
		}
	})
}
