package coresync

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Limits of a development core.
const (
	devServers = 3
	devNodeMax = 64
)

// ErrNodeName means that a node's name is not 1 to 32 lower-case letters, digits and hyphens.
var ErrNodeName = errors.New("coresync: a node's name is 1 to 32 lower-case letters, digits and -")

func validName(name string) bool {
	return name != "" && len(name) <= 32 && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789-") == "" && name[0] != '-'
}

// ErrNoDev means that the directory holds no development core.
var ErrNoDev = errors.New("coresync: there is no development core in this directory")

// devState is the content of dev.json.
type devState struct {
	Client []int             `json:"client_ports"`
	Route  []int             `json:"route_ports"` // ports on which the servers connect to each other
	Desk   string            `json:"desk"`        // public NATS key (nkey) of the mailbox service, which file names call "desk"
	Nodes  map[string]string `json:"nodes"`       // name to nkey
}

// A Dev is a development core: three nats-server processes and a mailbox service on the
// loopback interface. All of its state is in one directory:
//
//	dev.json               ports and nodes
//	ca.crt ca.key          this core's own CA
//	server.crt server.key  shared by the three servers; backup.pin is the pin of backup.key
//	core-n1.conf ...       the servers' settings, which include accounts.conf
//	n1/ ...                each server's data
//	desk.*                 credentials of the mailbox service
//	nodes/NAME.*           credentials of nodes
type Dev struct {
	keyDir
	state devState
}

// OpenDev opens an existing development core.
func OpenDev(dir string) (*Dev, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("coresync: %w", err)
	}
	d := &Dev{keyDir: keyDir{dir}}
	raw, err := os.ReadFile(d.path("dev.json"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrNoDev
	}
	if err == nil {
		err = json.Unmarshal(raw, &d.state)
	}
	if err == nil && (len(d.state.Client) != devServers || len(d.state.Route) != devServers) {
		err = errors.New("it names no ports")
	}
	if err != nil {
		return nil, fmt.Errorf("coresync: %s: %v", d.path("dev.json"), err)
	}
	return d, nil
}

// MakeDev creates a development core in dir, or opens the existing one and rewrites its server
// configuration. A new core uses six consecutive ports starting at port, or free ones if port
// is 0. An existing core keeps its ports.
func MakeDev(dir string, port int) (*Dev, error) {
	d, err := OpenDev(dir)
	if err == nil {
		return d, d.writeConf()
	}
	if !errors.Is(err, ErrNoDev) {
		return nil, err
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return nil, fmt.Errorf("coresync: %w", err)
	}
	d = &Dev{keyDir: keyDir{dir}, state: devState{Nodes: map[string]string{}}}
	if err := os.MkdirAll(d.path("nodes"), 0o700); err != nil {
		return nil, fmt.Errorf("coresync: %w", err)
	}
	if err := d.choosePorts(port); err != nil {
		return nil, err
	}
	if err := d.makeKeys(); err != nil {
		return nil, err
	}
	if err := d.writeConf(); err != nil {
		return nil, err
	}
	return d, d.save() // last: a directory without dev.json counts as holding no core
}

func (d *Dev) save() error {
	raw, err := json.MarshalIndent(d.state, "", "  ")
	if err != nil {
		return fmt.Errorf("coresync: %w", err)
	}
	return d.write("dev.json", append(raw, '\n'), 0o600)
}

func (d *Dev) choosePorts(port int) error {
	var ports []int
	var open []net.Listener
	defer func() {
		for _, l := range open {
			l.Close()
		}
	}()
	for i := range 2 * devServers {
		want := 0
		if port != 0 {
			want = port + i
		}
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", want))
		if err != nil {
			return fmt.Errorf("coresync: port %d is taken: %v", want, err)
		}
		open = append(open, l)
		ports = append(ports, l.Addr().(*net.TCPAddr).Port)
	}
	d.state.Client, d.state.Route = ports[:devServers], ports[devServers:]
	return nil
}

// makeKeys makes the CA, the servers' certificate, a backup key with its pin,
// and the mailbox service's credentials.
func (d *Dev) makeKeys() (err error) {
	if err := d.makeCA("ca", "outrider development core"); err != nil {
		return err
	}
	if err := d.certify("ca", "server", "core", "127.0.0.1"); err != nil {
		return err
	}
	pin, err := d.makeBackup("backup.key")
	if err != nil {
		return err
	}
	if err := d.write("backup.pin", []byte(pin+"\n"), 0o644); err != nil {
		return err
	}
	if err := d.certify("ca", "desk", "desk"); err != nil {
		return err
	}
	d.state.Desk, err = d.writeSeed("desk.seed")
	return err
}

// Add returns the settings with which the named node connects. For a new name it first creates
// credentials and makes the running servers accept them.
func (d *Dev) Add(name string) (Config, error) {
	if !validName(name) {
		return Config{}, ErrNodeName
	}
	if _, ok := d.state.Nodes[name]; !ok {
		if len(d.state.Nodes) >= devNodeMax {
			return Config{}, fmt.Errorf("coresync: a development core has at most %d nodes", devNodeMax)
		}
		file := filepath.Join("nodes", name)
		if err := d.certify("ca", file, name); err != nil {
			return Config{}, err
		}
		key, err := d.writeSeed(file + ".seed")
		if err != nil {
			return Config{}, err
		}
		d.state.Nodes[name] = key
		if err := errors.Join(d.writeConf(), d.save()); err != nil {
			return Config{}, err
		}
		if err := d.reload(); err != nil {
			return Config{}, err
		}
	}
	return d.nodeConfig(filepath.Join("nodes", name))
}

// nodeConfig returns the settings for the credentials in file+".seed", file+".crt" and file+".key".
func (d *Dev) nodeConfig(file string) (Config, error) {
	server, err := d.readCert("server.crt")
	if err != nil {
		return Config{}, err
	}
	backup, err := os.ReadFile(d.path("backup.pin"))
	if err != nil {
		return Config{}, fmt.Errorf("coresync: %w", err)
	}
	return Config{
		Servers: d.Servers(), SeedFile: d.path(file + ".seed"), CertFile: d.path(file + ".crt"), KeyFile: d.path(file + ".key"),
		CAFile: d.path("ca.crt"), Pins: []string{PinOf(server), strings.TrimSpace(string(backup))},
	}, nil
}

// Servers returns the addresses to which nodes connect.
func (d *Dev) Servers() (list []string) {
	for _, p := range d.state.Client {
		list = append(list, fmt.Sprintf("127.0.0.1:%d", p))
	}
	return list
}

// Nodes returns the sorted names of the nodes that were added.
func (d *Dev) Nodes() []string {
	var names []string
	for n := range d.state.Nodes {
		names = append(names, n)
	}
	slices.Sort(names)
	return names
}
