package repo

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"outrider/field-tests/tier"
)

// The tests download modules, and run our scripts in namespaces.
func TestMain(m *testing.M) {
	if !tier.SkipPackage() {
		os.Exit(m.Run())
	}
}

// ours lists the repository's packages with all they depend on.
var ours = sync.OnceValues(func() ([]Package, error) {
	root, err := Root()
	if err != nil {
		return nil, err
	}
	return List(root, "-e", "./...")
})

func packages(t *testing.T) []Package {
	t.Helper()
	pkgs, err := ours()
	if err != nil {
		t.Fatal(err)
	}
	if len(pkgs) < 10 {
		t.Fatalf("go list found %d packages only", len(pkgs))
	}
	return pkgs
}

// forbidden are promises that hold for everything a package reaches, however
// indirectly.
var forbidden = []promise{
	{"mesh", "mesh/envelope", "the code that forwards mail has no means to open it"},
	{"mesh/routing", "mesh/envelope", "who gets a copy is decided without knowing what is in it"},
	{"mesh/gossip", "mesh/envelope", "whoever finds neighbours has no means to open mail"},
	{"mesh/announce", "mesh/envelope", "whoever finds neighbours has no means to open mail"},
	{"mesh/cla/p2p", "mesh/envelope", "whoever moves frames has no means to open mail"},
	{"mesh/envelope", "mesh/bundle", "sealing knows header bytes and tags, not how they travel"},
	{"store", "mesh/envelope", "the store keeps sealed bytes and must not be able to open them"},
	{"store", "mesh", "the store serves the agent, it does not know it"},
	{"store/vault", "store/internal/kv", "a database keeps old values for a while, so a secret would outlive its shredding"},
	{"mesh", "store", "the machine names store operations; the shell's adapter in node runs them"},
	{"mesh", "node", "the agent knows nothing of users"},
	{"mesh", "net/http", "the agent does no I/O of its own"},
	{"node/chat", "mesh/cla", "what a user means does not depend on how it travels"},
	{"node/chat", "store", "chat names the storage it needs; node passes it in"},
	{"node/web", "node/chat", "the page is a client of the API like any other"},
	{"media", "mesh/envelope", "calls are led by people's signals and open no mail"},
	{"media/rtc", "mesh/envelope", "the code that forwards media has no means to open mail"},
	{"media/rtc", "media/sframe", "the code that forwards media has no means to open it"},
	{"media/rtc", "media/agree", "the code that forwards media has no means to make its keys"},
	{"node/outrider", "media/sframe", "no node has the means to open a call"},
	{"node/outrider", "media/agree", "no node has the means to make a call's keys"},
	{"mesh/sim", "store", "the simulator keeps its store in memory, so that hours pass in seconds"},
	{"mesh/sim", "mesh/envelope", "what the simulator carries is opaque, as on the air"},
	{"field-tests/sim", "node", "the simulator drives the machine of the product, not the daemon around it"},
	{"field-tests/sim", "store", "the simulator keeps its store in memory, so that hours pass in seconds"},
	{"field-tests/sim", "mesh/envelope", "what the simulator carries is opaque, as on the air"},
}

type promise struct{ who, never, why string }

// hit says whether reaching dep breaks the promise: the package itself or one
// below it (but mesh is meant alone, not with its parts).
func (f promise) hit(dep string) bool {
	if ours := short(dep); ours != "" {
		dep = ours
	}
	return dep == f.never || f.never != "mesh" && inTree(dep, f.never)
}

// stranger is the peer written from the documents alone.
const stranger = "field-tests/stranger"

// A peer that reached a line of ours would prove nothing about the documents.
func TestTheStrangerIsOne(t *testing.T) {
	for _, p := range packages(t) {
		if short(p.ImportPath) != stranger {
			continue
		}
		for _, dep := range slices.Concat(p.Deps, p.TestImports, p.XTestImports) {
			if ours := short(dep); ours != "" && ours != stranger {
				t.Errorf("%s reaches %s%s", stranger, ours, through(p, dep))
			}
		}
		return
	}
	t.Errorf("there is no package %s", stranger)
}

// borders are libraries that few packages may name.
var borders = []struct {
	library string
	known   []string
	why     string
}{
	{"github.com/libp2p/", []string{"mesh/cla/p2p", stranger}, "authenticated pipes, go-yamux among them; a NodeID and a cla.Link cross instead"},
	{"github.com/multiformats/", []string{"mesh/cla/p2p"}, "addresses are text everywhere else"},
	{"github.com/quic-go/", []string{"mesh/cla/p2p", "field-tests/bench/wire"}, "a transport of libp2p, and what files on a radio are compared with"},
	{"github.com/hashicorp/", []string{"mesh/gossip"}, "membership; gossip.Neighbour crosses instead"},
	{"github.com/dgraph-io/", []string{"store/internal/kv"}, "the database can be replaced in one place; no transaction crosses"},
	{"github.com/coder/", []string{"node/nets", "node/internal/messaging/pocket", "node", "field-tests/browser/ptt", "field-tests/exercise"}, "the sockets of push-to-talk and ntfy; node has it for tests only"},
	{"github.com/pion/", []string{"media/rtc", "media/rtc/rtctest", "node/internal/messaging/rtsp"}, "calls and cameras; our own offers and answers cross instead"},
	{"github.com/bluenviron/", []string{"node/internal/messaging/rtsp"}, "RTSP; only RTP packets cross"},
	{"github.com/coreos/go-oidc", []string{"node/internal/identity/sso"}, "single sign-on; only a user id and a name cross"},
	{"golang.org/x/oauth2", []string{"node/internal/identity/sso"}, "single sign-on; no token crosses"},
	{"github.com/nats-io/", []string{"offline/coresync", "field-tests/week", "field-tests/core"}, "the way to the core; our own records cross instead; the model test runs the server, and a test of the core deletes its messages"},
	{"github.com/klauspost/reedsolomon", []string{"mesh/internal/broadcast", "offline/backup"}, "erasure coding on a shared channel and in backups"},
	{"github.com/klauspost/compress", []string{"mesh/envelope", "mesh/envelope/fileseal", "node/fleet/internal/delta", "offline/backup", "offline/carry", "field-tests/plainsearch"},
		"compression happens before sealing and nowhere else; the search unpacks what it finds"},
	{"software.sslmate.com/", []string{"atak", "atak/pki", "atak/enrol", "atak/feed", "field-tests/browser/tak", "node", "field-tests/atak", "field-tests/takclient"}, "key stores for TAK clients; node has it for tests only"},
	{"google.golang.org/protobuf", []string{"atak/cot", "node/internal/transport/modem", "field-tests/modems"}, "the wire forms of TAK and Meshtastic; cot.Event and plain frames cross instead"},
	{"golang.org/x/crypto/", []string{"mesh/identity", "mesh/identity/kdf", "mesh/envelope", stranger}, "cryptography in reviewed places only"},
	{"filippo.io/mldsa", []string{"mesh/identity"}, "the post-quantum signature of the root record; crypto/mldsa is absent from the certified FIPS module"},
	{"filippo.io/edwards25519", []string{"node/internal/identity/linking"}, "the proof of the password when a node is linked"},
	{"github.com/pelletier/", []string{"node/config", "node/outrider/internal/setup"}, "settings and setup files are a struct everywhere else"},
	{"github.com/spf13/", []string{"node/outrider/..."}, "the command line is the outermost layer"},
	{"github.com/getkin/", []string{"node"}, "the validator of the OpenAPI description has no part in making it; for tests only"},
	{"github.com/chromedp/", []string{"field-tests/browser", "field-tests/scenario"}, "a browser belongs to tests"},
	{"github.com/rogpeppe/", []string{"node/outrider"}, "scripts test the command line"},
}

func TestPromises(t *testing.T) {
	seen := map[string]bool{}
	for _, p := range packages(t) {
		who := short(p.ImportPath)
		seen[who] = true
		for _, f := range forbidden {
			if who != f.who {
				continue
			}
			for _, dep := range p.Deps {
				if f.hit(dep) {
					t.Errorf("%s reaches %s: %s%s", who, dep, f.why, through(p, dep))
				}
			}
		}
	}
	for _, f := range forbidden {
		if !seen[f.who] {
			t.Errorf("the promise about %s is about nobody: there is no such package", f.who)
		}
	}
}

// through names the direct import by which p reaches dep.
func through(p Package, dep string) string {
	pkgs, _ := ours()
	for _, q := range pkgs {
		if slices.Contains(p.Imports, q.ImportPath) && slices.Contains(q.Deps, dep) {
			return fmt.Sprintf(" (through %s)", short(q.ImportPath))
		}
	}
	return ""
}

func TestLibrariesStayBehindTheirBorders(t *testing.T) {
	for _, p := range packages(t) {
		who := short(p.ImportPath)
		all := slices.Concat(p.Imports, p.TestImports, p.XTestImports)
		for _, b := range borders {
			if owner, _, _ := strings.Cut(who, "/internal/"); slices.Contains(b.known, who) || slices.Contains(b.known, owner+"/...") {
				continue
			}
			for _, imp := range all {
				// Its own tests may look at what a border package keeps inside.
				if strings.HasPrefix(imp, b.library) {
					t.Errorf("%s imports %s, which only %s may know: %s", who, imp, strings.Join(b.known, ", "), b.why)
				}
			}
		}
	}
}

// The machine must hash alike on every board: no floating point, no clock, no
// randomness of its own in mesh and mesh/routing. The syntax is checked where
// those packages are; that they cannot reach a clock's rounding is checked
// here by what they import.
func TestTheMachineDrawsOnNothing(t *testing.T) {
	for _, p := range packages(t) {
		who := short(p.ImportPath)
		if who != "mesh/routing" && who != "mesh/reconcile" {
			continue
		}
		for _, bad := range []string{"math/rand", "math/rand/v2", "crypto/rand", "net", "os"} {
			if slices.Contains(p.Imports, bad) {
				t.Errorf("%s imports %s: it decides from its inputs alone", who, bad)
			}
		}
	}
}
