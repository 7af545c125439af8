package gossip

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
)

func TestRoundsRestAndKeepTheirPhase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
		defer cancel()
		active, start := make(activity, 1), time.Now()
		time.AfterFunc(25300*time.Millisecond, active.note)
		var got []float64
		active.runRounds(ctx, time.Second, func() {
			at := time.Since(start).Seconds()
			got = append(got, at)
			if at == 27 {
				active.note() // this round has sent a packet
			}
		})
		if want := []float64{1, 2, 22, 26, 27, 28, 29}; !slices.Equal(got, want) {
			t.Errorf("rounds at %v s, want %v", got, want)
		}
	})
}

// A packetCounter counts the packets that a member sends.
type packetCounter struct {
	*memberlist.MockTransport
	sent atomic.Int32
}

func (c *packetCounter) WriteToAddress(b []byte, to memberlist.Address) (time.Time, error) {
	c.sent.Add(1)
	return c.MockTransport.WriteToAddress(b, to)
}

// memberWithoutTimers starts a member that neither probes nor gossips by itself.
func memberWithoutTimers(t *testing.T, network *memberlist.MockNetwork, name string) (*memberlist.Memberlist, *packetCounter) {
	t.Helper()
	packets := &packetCounter{MockTransport: network.NewTransport(name)}
	c := memberlist.DefaultLANConfig()
	c.Name, c.Transport, c.LogOutput = name, packets, io.Discard
	c.GossipInterval, c.ProbeInterval, c.PushPullInterval = 0, 0, 0
	m, err := memberlist.Create(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = m.Shutdown() })
	return m, packets
}

// sendGossip is a private method of memberlist. This is what runRounds expects of it.
func TestSendGossipIsOneRoundOfMemberlist(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var network memberlist.MockNetwork
		hub, packets := memberWithoutTimers(t, &network, "hub")
		first, _ := memberWithoutTimers(t, &network, "first")
		second, _ := memberWithoutTimers(t, &network, "second")
		for _, m := range []*memberlist.Memberlist{first, second} {
			if _, err := m.Join([]string{fmt.Sprint("hub/", hub.LocalNode().Address())}); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		time.Sleep(time.Hour)
		if sent, known := packets.sent.Load(), first.NumMembers(); sent != 0 || known != 2 {
			t.Fatalf("without a round: %d packets, and the first knows %d members; want 0 and 2", sent, known)
		}

		start := time.Now()
		sendGossip(hub)
		if sent := packets.sent.Load(); sent != 2 || time.Since(start) != 0 {
			t.Errorf("a round sent %d packets in %v, want one to each member at once", sent, time.Since(start))
		}
		synctest.Wait()
		if known := first.NumMembers(); known != 3 {
			t.Errorf("after a round the first knows %d members, want 3", known)
		}

		for range restRounds {
			sendGossip(hub)
		}
		packets.sent.Store(0)
		sendGossip(hub)
		if sent := packets.sent.Load(); sent != 0 {
			t.Errorf("a round without news sent %d packets, want none", sent)
		}
	})
}
