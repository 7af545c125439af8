package meet

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"outrider/field-tests/linkemu"
	"outrider/field-tests/netns"
	"outrider/mesh/cla"
	"outrider/mesh/gossip"
	"outrider/mesh/identity"
)

// gossipEnv makes the test binary a node with gossip alone: its number, and the
// address of another if there is one.
const gossipEnv = "MEET_GOSSIP"

// noBook remembers nobody.
type noBook struct{}

func (noBook) Peers() ([]gossip.Peer, error) { return nil, nil }
func (noBook) Remember(...gossip.Peer) error { return nil }

// gossipAlone prints who comes and goes until it is told to end.
func gossipAlone() int {
	words := strings.Fields(os.Getenv(gossipEnv))
	g, err := gossip.New(gossip.Config{
		Key: identity.PrivateKeyFromSeed([32]byte{words[0][0]}), SecretKeys: [][]byte{make([]byte, 32)}, Bind: "0.0.0.0:7410", MeshPort: 7411,
		Profile: gossip.ProfileOf(cla.LAN), Seeds: words[1:], Book: noBook{}, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- g.Run(ctx) }()
	for c := range g.Changes() {
		if ctx.Err() == nil {
			fmt.Println(c.Up, c.Neighbour.Addrs)
		}
	}
	if err := <-ended; err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// Each machine has a network that the other does not see, which it takes for the
// better one, and both have the same address for their containers.
func TestSeveralNetworks(t *testing.T) {
	t.Parallel()
	w := netns.New(t, linkemu.Scenario{Nodes: []string{"a", "b"}, Nets: []linkemu.Net{{Name: "lan", Subnet: "198.51.100.0/24"}}})
	lines := make(chan string, 100)
	began := time.Now()
	for i, n := range []string{"a", "b"} {
		script := fmt.Sprintf(`set -e
ip link add own%[1]d type veth peer name own%[1]dp; ip link set own%[1]dp up; ip addr add 10.%[1]d.0.1/24 dev own%[1]d; ip link set own%[1]d up
ip link add docker0 type bridge; ip link add port0 type veth peer name port1; ip link set port0 master docker0; ip link set port0 up; ip link set port1 up
ip addr add 172.17.0.1/16 dev docker0; ip link set docker0 up`, i+1)
		setUp := exec.Command("sh", "-c", script)
		if err := w.Node(n).Run(t.Context(), setUp); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command("/proc/self/exe")
		cmd.Env, cmd.Stderr = append(os.Environ(), gossipEnv+"="+n), os.Stderr
		if n == "b" {
			cmd.Env[len(cmd.Env)-1] += " " + w.Addr("a", "lan").String() + ":7410"
		}
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Node(n).Start(cmd); err != nil {
			t.Fatal(err)
		}
		go func() {
			for s := bufio.NewScanner(out); s.Scan(); {
				lines <- n + " " + s.Text()
			}
		}()
	}
	// The other used to be given up after 18 s.
	met := map[string]bool{}
	end := time.After(2 * time.Minute) // to meet
	for {
		select {
		case l := <-lines:
			t.Logf("%v: %s", time.Since(began).Round(time.Second), l)
			if node, text, _ := strings.Cut(l, " "); strings.HasPrefix(text, "true") {
				if !met[node] && len(met) == 1 {
					end = time.After(35 * time.Second)
				}
				met[node] = true
			} else {
				t.Errorf("%s lost the other", node)
			}
			continue
		case <-end:
		}
		break
	}
	if len(met) != 2 {
		t.Errorf("they did not meet: %v", met)
	}
}
