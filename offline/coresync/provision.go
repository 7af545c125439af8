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
	"strconv"
	"strings"

	"outrider/store/keep"
)

// Provision writes all the files of a production core into one directory, from which the
// operator copies them to the machines:
//
//	home/         core.json, both CAs with their keys, a backup key; stays with the operator
//	server1/ ...  all that one server and its mailbox service need
//	nodes/NAME/   core.toml, and core/ with the node's credentials

const (
	clusterPortOffset   = 2000 // a server's cluster port is its client port plus this: 4222 and 6222
	defaultPort         = 4222
	maxProvisionedNodes = 1000 // most nodes of one core
)

// Errors of Provision and AddNode. ErrInTheWay means that the target already exists, ErrPlan
// that the Plan is invalid, and ErrNoCore that the directory holds no core.
var (
	ErrInTheWay = errors.New("coresync: the directory exists and is not empty; nothing is overwritten")
	ErrPlan     = errors.New("coresync: this cannot be a core")
	ErrNoCore   = errors.New("coresync: there is no provisioned core in this directory")
)

// A Plan describes the core that Provision creates.
type Plan struct {
	Servers []string // host or host:port at which nodes reach each server; one or three
	Nodes   []string // names of the nodes that get credentials
	BoxGB   int      // storage limit for mail, in GB
	FilesGB int      // storage limit for files, in GB
}

// provisionState is the content of core.json.
type provisionState struct {
	Servers []provisionServer `json:"servers"`
	BoxGB   int               `json:"box_gb"`
	FilesGB int               `json:"files_gb"`
	Pins    []string          `json:"pins"`  // hashes of the servers' public keys and of the backup key
	Desk    string            `json:"desk"`  // public NATS key (nkey) of the mailbox service, which file names call "desk"
	Nodes   map[string]string `json:"nodes"` // name to nkey
}

type provisionServer struct {
	Name string `json:"name"`
	Host string `json:"host"`
	Port int    `json:"port"`
}

// Provisioned is a directory with the keys and configuration of a production core and its nodes.
type Provisioned struct {
	keyDir
	state provisionState
}

// Provision writes a core's files into dir, which must be absent or empty. It writes all or nothing.
func Provision(dir string, plan Plan) (*Provisioned, error) {
	p, err := parsePlan(plan)
	if err != nil {
		return nil, err
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return nil, fmt.Errorf("coresync: %w", err)
	}
	if list, err := os.ReadDir(dir); err == nil && len(list) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s", ErrInTheWay, dir)
	}
	if p.dir, err = os.MkdirTemp(filepath.Dir(dir), ".outrider-core-"); err != nil {
		return nil, fmt.Errorf("coresync: %w", err)
	}
	defer os.RemoveAll(p.dir)
	if err := p.writeAll(plan.Nodes); err != nil {
		return nil, err
	}
	if err := keep.Rename(p.dir, dir); err != nil {
		return nil, fmt.Errorf("coresync: %w", err)
	}
	return &Provisioned{keyDir{dir}, p.state}, nil
}

// writeAll writes the CAs, and the files of the servers, the mailbox service and the nodes.
func (p *Provisioned) writeAll(nodes []string) error {
	if err := p.mkdir("home"); err != nil {
		return err
	}
	if err := errors.Join(p.makeCA("home/ca", "a core"), p.makeCA("home/cluster-ca", "servers of a core")); err != nil {
		return err
	}
	for i := range p.state.Servers {
		if err := p.makeServer(i); err != nil {
			return err
		}
	}
	backup, err := p.makeBackup("home/backup.key")
	if err != nil {
		return err
	}
	p.state.Pins = append(p.state.Pins, backup)
	if err := p.makeService(); err != nil {
		return err
	}
	for _, name := range nodes {
		if err := p.makeNode(name); err != nil {
			return err
		}
	}
	return errors.Join(p.writeAccounts(), p.write("README.txt", []byte(p.readme()), 0o644), p.save())
}

// parsePlan validates a plan and converts it. It writes nothing.
func parsePlan(plan Plan) (*Provisioned, error) {
	if len(plan.Servers) != 1 && len(plan.Servers) != 3 {
		return nil, fmt.Errorf("%w: it has one server or three", ErrPlan)
	}
	if len(plan.Nodes) > maxProvisionedNodes {
		return nil, fmt.Errorf("%w: it has %d nodes at most", ErrPlan, maxProvisionedNodes)
	}
	if plan.BoxGB < 1 || plan.FilesGB < 1 {
		return nil, fmt.Errorf("%w: messages and files need 1 GB each at least", ErrPlan)
	}
	for i, name := range plan.Nodes {
		if !validName(name) || slices.Contains(plan.Nodes[:i], name) {
			return nil, ErrNodeName
		}
	}
	p := &Provisioned{state: provisionState{BoxGB: plan.BoxGB, FilesGB: plan.FilesGB, Nodes: map[string]string{}}}
	taken := map[string]bool{}
	for i, s := range plan.Servers {
		host, port, err := splitServer(s)
		if err != nil {
			return nil, err
		}
		for _, at := range []int{port, port + clusterPortOffset} {
			if addr := net.JoinHostPort(host, strconv.Itoa(at)); taken[addr] {
				return nil, fmt.Errorf("%w: two servers use %s", ErrPlan, addr)
			} else {
				taken[addr] = true
			}
		}
		p.state.Servers = append(p.state.Servers, provisionServer{fmt.Sprintf("server%d", i+1), host, port})
	}
	return p, nil
}

// splitServer parses host or host:port, where host is a DNS name or an IP address.
func splitServer(s string) (host string, port int, err error) {
	host, port = strings.TrimSpace(s), defaultPort
	if h, p, err := net.SplitHostPort(host); err == nil {
		if port, err = strconv.Atoi(p); err != nil || port < 1 || port > 65535-clusterPortOffset {
			return "", 0, fmt.Errorf("%w: %q: the port must be 1 to %d", ErrPlan, s, 65535-clusterPortOffset)
		}
		host = h
	}
	host = strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")
	bad := strings.Trim(strings.ToLower(host), "abcdefghijklmnopqrstuvwxyz0123456789.-") != "" || strings.Trim(host, ".-") != host
	if host == "" || len(host) > 253 || net.ParseIP(host) == nil && bad {
		return "", 0, fmt.Errorf("%w: %q is not a server: give a name or an address, with or without :port", ErrPlan, s)
	}
	return host, port, nil
}

// makeServer makes the keys and the configuration of one server.
func (p *Provisioned) makeServer(i int) error {
	s := p.state.Servers[i]
	if err := p.mkdir(s.Name); err != nil {
		return err
	}
	if err := p.certify("home/ca", s.Name+"/server", s.Name, s.Host); err != nil {
		return err
	}
	cert, err := p.readCert(s.Name + "/server.crt")
	if err != nil {
		return err
	}
	p.state.Pins = append(p.state.Pins, PinOf(cert))
	if len(p.state.Servers) > 1 {
		if err := errors.Join(p.certify("home/cluster-ca", s.Name+"/cluster", s.Name, s.Host), p.copy("home/cluster-ca.crt", s.Name+"/cluster-ca.crt")); err != nil {
			return err
		}
	}
	return errors.Join(p.copy("home/ca.crt", s.Name+"/ca.crt"), p.write(s.Name+"/nats-server.conf", []byte(p.serverConf(i)), 0o600))
}

func (p *Provisioned) copy(from, to string) error {
	raw, err := os.ReadFile(p.path(from))
	if err != nil {
		return fmt.Errorf("coresync: %w", err)
	}
	return p.write(to, raw, 0o600)
}

// makeService creates the mailbox service's credentials and settings, and copies them to every
// server. Each server runs an instance of the service. The instances share the requests, so any
// of them may be down.
func (p *Provisioned) makeService() (err error) {
	if p.state.Desk, err = p.writeSeed("home/desk.seed"); err != nil {
		return err
	}
	if err := p.certify("home/ca", "home/desk", "desk"); err != nil {
		return err
	}
	raw, err := json.MarshalIndent(serviceFile{Servers: p.addrs(), Pins: p.state.Pins, Replicas: len(p.state.Servers), BoxGB: p.state.BoxGB, FilesGB: p.state.FilesGB}, "", "  ")
	if err != nil {
		return fmt.Errorf("coresync: %w", err)
	}
	for _, s := range p.state.Servers {
		err = errors.Join(err, p.write(s.Name+"/desk.json", append(raw, '\n'), 0o600))
		for _, file := range []string{"desk.seed", "desk.crt", "desk.key"} {
			err = errors.Join(err, p.copy("home/"+file, s.Name+"/"+file))
		}
	}
	return err
}

// serviceFile is the content of desk.json, the settings of the mailbox service beside a
// provisioned server.
type serviceFile struct {
	Servers  []string `json:"servers"`
	Pins     []string `json:"pins"`
	Replicas int      `json:"replicas"`
	BoxGB    int      `json:"box_gb"`
	FilesGB  int      `json:"files_gb"`
}

// ReadMailboxConfig reads the settings of a mailbox service from the folder of a provisioned server.
func ReadMailboxConfig(dir string) (c MailboxConfig, err error) {
	d := keyDir{dir}
	raw, err := os.ReadFile(d.path("desk.json"))
	if err != nil {
		return c, fmt.Errorf("coresync: core service: %w", err)
	}
	var f serviceFile
	if err := json.Unmarshal(raw, &f); err != nil || f.Replicas < 1 || f.BoxGB < 1 || f.FilesGB < 1 {
		return c, fmt.Errorf("coresync: %s is damaged: %v", d.path("desk.json"), err)
	}
	return MailboxConfig{
		Config: Config{
			Servers: f.Servers, Pins: f.Pins, SeedFile: d.path("desk.seed"), CertFile: d.path("desk.crt"), KeyFile: d.path("desk.key"), CAFile: d.path("ca.crt"),
		},
		Replicas: f.Replicas, BoxBytes: int64(f.BoxGB) * 1e9, FilesBytes: int64(f.FilesGB) * 1e9,
	}, nil
}

// makeNode writes a node's credentials, and the [core] section for its settings.
func (p *Provisioned) makeNode(name string) error {
	to := filepath.Join("nodes", name, "core")
	if err := p.mkdir(to); err != nil {
		return err
	}
	nkey, err := p.writeSeed(filepath.Join(to, "node.seed"))
	if err != nil {
		return err
	}
	p.state.Nodes[name] = nkey
	quoted := func(list []string) string {
		var out []string
		for _, s := range list {
			out = append(out, strconv.Quote(s))
		}
		return strings.Join(out, ", ")
	}
	toml := fmt.Sprintf("\n[core]\nservers   = [%s]\nseed_file = \"core/node.seed\"\ncert_file = \"core/node.crt\"\nkey_file  = \"core/node.key\"\nca_file   = \"core/ca.crt\"\npins      = [%s]\n",
		quoted(p.addrs()), quoted(p.state.Pins))
	return errors.Join(p.certify("home/ca", filepath.Join(to, "node"), name), p.copy("home/ca.crt", filepath.Join(to, "ca.crt")),
		p.write(filepath.Join("nodes", name, "core.toml"), []byte(toml), 0o600))
}

func (p *Provisioned) addrs() (list []string) {
	for _, s := range p.state.Servers {
		list = append(list, net.JoinHostPort(s.Host, strconv.Itoa(s.Port)))
	}
	return list
}

func (p *Provisioned) writeAccounts() (err error) {
	for _, s := range p.state.Servers {
		err = errors.Join(err, p.write(s.Name+"/accounts.conf", []byte(accountsConf(accountsHead, p.state.Desk, p.state.Nodes)), 0o600))
	}
	return err
}

func (p *Provisioned) save() error {
	raw, err := json.MarshalIndent(p.state, "", "  ")
	if err != nil {
		return fmt.Errorf("coresync: %w", err)
	}
	return p.write("home/core.json", append(raw, '\n'), 0o600)
}

func openProvisioned(dir string) (*Provisioned, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("coresync: %w", err)
	}
	p := &Provisioned{keyDir: keyDir{dir}}
	raw, err := os.ReadFile(p.path("home/core.json"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrNoCore
	}
	if err == nil {
		err = json.Unmarshal(raw, &p.state)
	}
	if err != nil || p.state.Nodes == nil {
		return nil, fmt.Errorf("coresync: %s cannot be used: %v", p.path("home/core.json"), err)
	}
	return p, nil
}

// AddNode creates the credentials of one more node in a provisioned core's directory, and
// updates each server's accounts.conf there.
func AddNode(dir, name string) (*Provisioned, error) {
	p, err := openProvisioned(dir)
	if err != nil {
		return nil, err
	}
	if _, there := p.state.Nodes[name]; there {
		return nil, fmt.Errorf("%w: %s", ErrInTheWay, p.path(filepath.Join("nodes", name)))
	}
	if !validName(name) {
		return nil, ErrNodeName
	}
	if len(p.state.Nodes) >= maxProvisionedNodes {
		return nil, fmt.Errorf("coresync: at most %d nodes", maxProvisionedNodes)
	}
	return p, errors.Join(p.makeNode(name), p.writeAccounts(), p.save())
}

// ErrNoNode means that a provisioned core has no credentials of that name.
var ErrNoNode = errors.New("coresync: this core has no node of that name")

// RemoveNode deletes a node's credentials from a provisioned core's directory, and from each
// server's accounts.conf there. If it is interrupted, repeating the call finishes the work.
func RemoveNode(dir, name string) (*Provisioned, error) {
	p, err := openProvisioned(dir)
	if err != nil {
		return nil, err
	}
	if _, there := p.state.Nodes[name]; !there || !validName(name) {
		return nil, ErrNoNode
	}
	delete(p.state.Nodes, name)
	if err := errors.Join(p.writeAccounts(), os.RemoveAll(p.path(filepath.Join("nodes", name)))); err != nil {
		return nil, err
	}
	return p, p.save()
}

// Dir returns the directory that holds the core's files.
func (p *Provisioned) Dir() string { return p.dir }

// Servers returns the addresses to which nodes connect.
func (p *Provisioned) Servers() []string { return p.addrs() }

// Nodes returns the sorted names of the core's nodes.
func (p *Provisioned) Nodes() (names []string) {
	for n := range p.state.Nodes {
		names = append(names, n)
	}
	slices.Sort(names)
	return names
}

// Next returns the operator's instructions for installing the files.
func (p *Provisioned) Next() (steps []string) {
	for _, s := range p.state.Servers {
		ports := fmt.Sprintf("port %d", s.Port)
		if len(p.state.Servers) > 1 {
			ports += fmt.Sprintf(" to nodes, %d to the other servers only", s.Port+clusterPortOffset)
		}
		steps = append(steps, fmt.Sprintf("On %s: install the package outrider-core, copy the files of %s into /var/lib/outrider-core, open %s.", s.Host, s.Name, ports))
	}
	return append(steps, "There: systemctl enable --now outrider-core outrider-core-desk",
		"On each node, with its directory from nodes: outrider core use nodes/NAME, then restart it. Check the connection with outrider core status.")
}
