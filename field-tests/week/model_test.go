package week

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"testing"
	"testing/synctest"

	"outrider/node/home"
)

// TestModel plays deployments on whole nodes in virtual time. A seed draws a script (modeldraw_test.go)
// of operations (modelops_test.go), and the invariants (modelcheck_test.go, modelclaims_test.go) must
// hold within their bounds (modelrun_test.go). field-tests/README.md lists its variables.
func TestModel(t *testing.T) {
	if dir := os.Getenv(networkEnv); dir != "" {
		modelChild(t, dir, os.Getenv("MODEL_SCRIPT"))
		return
	}
	playScripts(t, chooseScripts(t))
}

// TestModelWays plays two short scripts that use every way between sites.
func TestModelWays(t *testing.T) {
	playScripts(t, map[string]string{
		"core and channel":        "split C D 0s; split B - 0s; core A C 0s; channel A B 20s; flash B D 5s; photo D B 0s",
		"link, packet radio, USB": "split B - 0s; split C - 0s; split D - 0s; link A B 0s; packet A C 0s; usb A D 20s; send B C 0s; photo D B 0s",
	})
}

// TestModelVisits has a person visit another node over links of 64 kb/s, for longer than a visit
// lasts, and again after its keys were erased.
func TestModelVisits(t *testing.T) {
	const stay = "send A C 5s; visit C D 0s; first C A 0s; say B - 5s; settle A - 0s; visitor C - 0s; settle A - 0s; "
	playScripts(t, map[string]string{
		"three stays": "preset A standard 0s; ntp A - 0s; rate A 64000 0s; archive A - 0s; group A - 70s; " +
			stay + "skip A 3d 20s; flash A C 0s; visitor C B 0s; settle A - 0s; skip A 5d 20s; " + stay + "skip A 45d 70s; " + stay + "back C - 0s",
	})
}

// chooseScripts returns the scripts of past faults and of a few seeds, unless the environment asks for others.
func chooseScripts(t *testing.T) map[string]string {
	if text := os.Getenv("MODEL_SCRIPT"); text != "" {
		return map[string]string{"script": text}
	}
	first, count, scripts := uint64(1), uint64(2), maps.Clone(pastFaults)
	if os.Getenv("MODEL_FIRST") != "" {
		first = number(t, "MODEL_FIRST")
	}
	if os.Getenv("MODEL_SEEDS") != "" {
		count = number(t, "MODEL_SEEDS")
		clear(scripts)
	}
	for seed := first; seed < first+count; seed++ {
		scripts[fmt.Sprint("seed=", seed)] = withClocks(drawScript(seed), seed).String()
	}
	return scripts
}

// playScripts founds one network for each preset in use, and plays each script on a copy.
func playScripts(t *testing.T, scripts map[string]string) {
	t.Parallel()
	root := scratch(t)
	founding := map[string]func() (string, error){}
	for name, text := range scripts {
		sc, err := readScript(text)
		if err != nil {
			t.Fatal(err)
		}
		preset := cmp.Or(sc.setting("preset"), bareNetwork)
		dir := filepath.Join(root, preset)
		if founding[preset] == nil {
			founding[preset] = sync.OnceValues(func() (string, error) { return playScript(dir, "") })
		}
		found := founding[preset]
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if out, err := found(); err != nil {
				t.Fatalf("founding the network: %v\n%s", err, out)
			}
			checkScript(t, dir, sc)
		})
	}
}

var violation = regexp.MustCompile(`VIOLATION: [a-z ]+:`)

func checkScript(t *testing.T, dir string, sc script) {
	out, err := playScript(dir, sc.String())
	if err == nil {
		if os.Getenv("MODEL_LOG") != "" {
			t.Log(out)
		}
		return
	}
	if os.Getenv("MODEL_SHRINK") != "" {
		sc = sc.shrink(func(less script) bool {
			said, err := playScript(dir, less.String())
			if err == nil || violation.FindString(said) != violation.FindString(out) {
				return false
			}
			out = said
			return true
		})
	}
	t.Errorf("MODEL_SCRIPT='%v'\n%s", sc, out)
}

// networkEnv names the directory of the network that a script starts from. It is named after its preset.
const networkEnv = "MODEL_NETWORK"

// playScript uses a child process, for the reasons of apartFrom. The empty script founds the network.
func playScript(dir, text string) (string, error) {
	cmd := exec.Command(os.Args[0], "-test.run=^TestModel$", "-test.timeout=5m")
	cmd.Env = append(os.Environ(), "GOGC=300", "GOMAXPROCS=1", networkEnv+"="+dir, "MODEL_SCRIPT="+text)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func modelChild(t *testing.T, network, text string) {
	home.SealAtFloor()
	r := modelRig{t: t, template: network, dir: scratch(t), pool: newRealTimePool()}
	defer r.pool.close()
	synctest.Test(t, func(t *testing.T) {
		r.t = t
		if text == "" {
			r.found()
			return
		}
		sc, err := readScript(text)
		r.must(err)
		r.play(sc)
	})
}
