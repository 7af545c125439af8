package files

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"
	"time"

	"outrider/field-tests/bench"
	"outrider/field-tests/scenario"
)

// syncthing has two instances share a folder. When they are connected the cargo is
// moved into one and a scan is asked for; it syncs each file before it names it.
var syncthing = peer{"syncthing", "syncthing", func(b *testing.B, c cargo) (time.Duration, time.Duration) {
	ctx, cancel := context.WithTimeout(b.Context(), runLimit)
	defer cancel()
	must := func(err error) {
		if b.Helper(); err != nil {
			b.Fatal(err)
		}
	}
	dir := bench.Dir(b)
	defer os.RemoveAll(dir)
	ports, err := scenario.FreePorts("127.0.0.1", 4)
	must(err)
	from, to := newInstance(ctx, b, filepath.Join(dir, "a"), ports[:2]), newInstance(ctx, b, filepath.Join(dir, "b"), ports[2:])
	var pids []int
	spent := func() (sum time.Duration) {
		for _, pid := range pids {
			cpu, err := bench.CPU(pid)
			must(err)
			sum += cpu
		}
		return sum
	}
	for _, pair := range [][2]instance{{from, to}, {to, from}} {
		pid, stop, err := pair[0].start(pair[1])
		must(err)
		defer stop()
		pids = append(pids, pid)
		must(scenario.Poll(ctx, "syncthing's folder to be idle", func() (bool, error) {
			var st struct{ State string }
			err := pair[0].call(ctx, "GET", "db/status?folder=f", &st)
			return st.State == "idle", err
		}))
	}
	must(scenario.Poll(ctx, "syncthing to connect", func() (bool, error) {
		var st struct {
			Connections map[string]struct{ Connected bool }
		}
		err := from.call(ctx, "GET", "system/connections", &st)
		return st.Connections[to.id].Connected, err
	}))
	shared := filepath.Join(from.folder(), c.name())
	must(os.Rename(c.path, shared))
	defer func() { must(os.Rename(shared, c.path)) }()
	before, start := spent(), time.Now()
	must(from.call(ctx, "POST", "db/scan?folder=f", nil))
	must(scenario.Poll(ctx, "syncthing to deliver", func() (bool, error) { return c.arrived(to.folder()), nil }))
	took, cpu := time.Since(start), spent()-before
	c.compare(b, to.folder())
	return took, cpu
}}

// An instance is one syncthing.
type instance struct {
	home, id, key string
	port, gui     int
}

var deviceID = regexp.MustCompile(`([A-Z2-7]{7}-){7}[A-Z2-7]{7}`)

func newInstance(ctx context.Context, b *testing.B, home string, ports []int) instance {
	said := output(ctx, b, "syncthing", "generate", "--home", home, "--no-default-folder", "--skip-port-probing")
	return instance{home: home, id: deviceID.FindString(said), key: rand.Text(), port: ports[0], gui: ports[1]}
}

func (s instance) folder() string { return filepath.Join(s.home, "folder") }

// syncthingConfig keeps an instance on loopback: no discovery, relays, NAT, upgrades or
// reports. It does not lower its priority, as it would by default.
const syncthingConfig = `<configuration version="36">
<folder id="f" path=%q type="sendreceive" rescanIntervalS="3600" fsWatcherEnabled="false">
<device id=%[2]q/><device id=%[3]q/></folder>
<device id=%[2]q/>
<device id=%[3]q><address>tcp://127.0.0.1:%[4]d</address></device>
<gui enabled="true"><address>127.0.0.1:%[5]d</address><apikey>%[6]s</apikey></gui>
<options>
<listenAddress>tcp://127.0.0.1:%[7]d</listenAddress>
<globalAnnounceEnabled>false</globalAnnounceEnabled><localAnnounceEnabled>false</localAnnounceEnabled>
<relaysEnabled>false</relaysEnabled><natEnabled>false</natEnabled><stunKeepaliveStartS>0</stunKeepaliveStartS>
<autoUpgradeIntervalH>0</autoUpgradeIntervalH><urAccepted>-1</urAccepted><crashReportingEnabled>false</crashReportingEnabled>
<startBrowser>false</startBrowser><setLowPriority>false</setLowPriority>
</options></configuration>`

func (s instance) start(other instance) (pid int, stop func(), err error) {
	conf := fmt.Sprintf(syncthingConfig, s.folder(), s.id, other.id, other.port, s.gui, s.key, s.port)
	if err := os.WriteFile(filepath.Join(s.home, "config.xml"), []byte(conf), 0o600); err != nil {
		return 0, nil, err
	}
	cmd := exec.Command("syncthing", "serve", "--home", s.home, "--no-browser", "--no-restart", "--no-upgrade", "--no-default-folder")
	cmd.Env = append(os.Environ(), "STMONITORED=yes") // or a child process would do the work
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM, Setpgid: true}
	if err := cmd.Start(); err != nil {
		return 0, nil, err
	}
	return cmd.Process.Pid, func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
	}, nil
}

func (s instance) call(ctx context.Context, method, path string, out any) error {
	req, err := http.NewRequestWithContext(ctx, method, fmt.Sprintf("http://127.0.0.1:%d/rest/%s", s.gui, path), nil)
	if err != nil {
		return err
	}
	req.Header.Set("X-API-Key", s.key)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("syncthing answers %s", resp.Status)
	}
	if out == nil {
		return nil
	}
	return json.NewDecoder(resp.Body).Decode(out)
}
