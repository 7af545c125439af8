package scenario

import (
	"context"
	"os"
	"os/exec"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/field-tests/wait"
)

// Main runs a package's tests and removes the programs that were built for them.
// Under a plain `go test` it skips the package.
func Main(m *testing.M) {
	if tier.SkipPackage() {
		return
	}
	defer Clean()
	m.Run()
}

// A Rig runs the node processes of one test. Its methods end the test on an error.
// When the test ends the nodes are killed, and their logs are shown if it failed.
type Rig struct {
	Dir   string // holds the nodes' folders
	tb    testing.TB
	limit time.Duration // for one step
	atEnd func(func())  // schedules the removal of a node or folder
	host  Host          // nil: processes
}

// stepLimit is for one step on a busy machine; a quiet one needs seconds.
const stepLimit = 2 * wait.Limit

// NewRig returns a rig without nodes.
func NewRig(tb testing.TB) *Rig {
	tb.Helper()
	return newRig(tb, tb.Cleanup)
}

func newRig(tb testing.TB, atEnd func(func())) *Rig {
	tb.Helper()
	tier.Harness(tb)                     // before a folder is made
	dir, err := os.MkdirTemp("", "rig-") // shorter than tb.TempDir: the path of a socket is limited
	r := NewRigIn(tb, dir)
	r.Must(err)
	r.atEnd = atEnd
	atEnd(func() { _ = os.RemoveAll(dir) })
	return r
}

// NewRigIn is NewRig in a folder that the caller removes, such as one on a particular disk.
func NewRigIn(tb testing.TB, dir string) *Rig {
	tb.Helper()
	tier.Harness(tb)
	return &Rig{Dir: dir, limit: stepLimit, tb: tb, atEnd: tb.Cleanup}
}

// Patient sets a longer limit for each step and returns r.
func (r *Rig) Patient(limit time.Duration) *Rig {
	r.limit = limit
	return r
}

// Must ends the test if err is not nil.
func (r *Rig) Must(err error) {
	r.tb.Helper()
	if err != nil {
		r.tb.Fatal(err)
	}
}

// Step returns a context with the deadline for one step.
func (r *Rig) Step() context.Context {
	ctx, cancel := context.WithTimeout(r.tb.Context(), r.limit)
	r.tb.Cleanup(cancel)
	return ctx
}

// Await waits until ask returns true.
func (r *Rig) Await(what string, ask func() (bool, error)) {
	r.tb.Helper()
	wait.Within(r.tb, r.limit, what, ask)
}

// Blank returns a device that has the program bin and no node folder yet.
func (r *Rig) Blank(name, bin, ip string) *Box {
	r.tb.Helper()
	b, err := NewBox(r.Dir, name, bin, ip)
	r.Must(err)
	return r.own(b)
}

// Alone is Blank for a device that has ip for itself and uses the default ports. If enter
// is not nil, the node is started inside it: pass the Do of a network namespace.
func (r *Rig) Alone(name, bin, ip string, enter func(func() error) error) *Box {
	b := NewBoxAlone(r.Dir, name, bin, ip)
	if enter != nil {
		b.Launch = func(cmd *exec.Cmd) error { return enter(cmd.Start) }
	}
	return r.own(b)
}

// own kills b when the rig ends, and shows its log if the test failed.
func (r *Rig) own(b *Box) *Box {
	if r.host != nil {
		b.host = r.host
		b.API = b.Client()
	}
	r.tb.Cleanup(func() {
		if r.tb.Failed() {
			r.tb.Logf("log of %s:\n%s", b.Name, b.Tail())
		}
	})
	r.atEnd(b.Kill)
	return b
}

// Node returns a stopped node that is in no network yet, and its ID.
func (r *Rig) Node(name, ip string) (*Box, string) {
	r.tb.Helper()
	var bin string
	if r.host == nil {
		bin = Binary(r.tb)
	}
	b := r.Blank(name, bin, ip)
	return b, r.Prepare(b, "\n[store]\nfree_floor_mb = 16\n")
}

// Prepare makes b's node folder with the profile lan and further settings. It returns the node's ID.
func (r *Rig) Prepare(b *Box, settings string) string {
	r.tb.Helper()
	id, err := b.Init(r.Step())
	r.Must(err)
	r.Must(b.Configure("lan", settings))
	return id
}

// ThreeNodes returns a stopped Trio on loopback.
func (r *Rig) ThreeNodes(people [3]string) *Trio {
	r.tb.Helper()
	bin := Binary(r.tb)
	trio, err := NewTrio(r.Step(), func(name string) (*Box, error) { return r.Blank(name, bin, "127.0.0.1"), nil }, people)
	r.Must(err)
	return trio
}

// Ports returns n ports that are free on loopback.
func (r *Rig) Ports(n int) []int {
	r.tb.Helper()
	ports, err := FreePorts("127.0.0.1", n)
	r.Must(err)
	return ports
}

// Found creates a network on b, with its first user.
func (r *Rig) Found(b *Box, network, user string) {
	r.tb.Helper()
	r.Must(b.CreateNetwork(r.Step(), network))
	r.Must(b.HostUser(r.Step(), user))
}

// Join has admin invite a user who joins on b. It returns the user's ID.
func (r *Rig) Join(admin, b *Box, user string) string {
	r.tb.Helper()
	invitation, err := admin.Invite(r.Step(), user, admin.GossipAddr())
	r.Must(err)
	r.Must(b.Join(r.Step(), invitation))
	return invitation.User
}

// Start starts b and logs the user in. It returns the user's ID.
func (r *Rig) Start(b *Box, user string) string {
	r.tb.Helper()
	r.Must(b.Up(r.Step()))
	return r.Login(b, user)
}

// Login logs the user in at b's API, once the node is ready. It returns the user's ID.
func (r *Rig) Login(b *Box, user string) (id string) {
	r.tb.Helper()
	ctx := r.Step()
	r.Await(user+" to log in", func() (bool, error) {
		me, err := b.API.Login(ctx, user, UserPassword)
		id = me.ID
		return err == nil, err
	})
	return id
}
