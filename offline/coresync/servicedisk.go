package coresync

import (
	"context"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"

	"outrider/store/keep"
)

// The mailbox service's handling of the servers' disk errors. CORE.md, section 10.

const (
	healthEvery = 5 * time.Second
	// diskRetryWait spares a node's backhaul while the core cannot store. The restart of the node's
	// server ends the wait.
	diskRetryWait = 15 * time.Second
	// restartRoom is the free space, in bytes, without which a restarted server would soon fail again.
	restartRoom = 64 << 20
	// headerDiskFails is on every answer of the mailbox service while the core cannot store mail.
	// Earlier releases ignore a header, but would reject a new key in the answer.
	headerDiskFails = "Or-Disk-Fails"
)

var errCoreDisk = fmt.Errorf("%w: a server's disk is full or failing, so no new messages are stored; the server is restarted once its disk works", ErrService)

// watchDisks checks the servers' storage until ctx ends. It restarts the server in ServerDir after
// a passing disk error, and leaves each other server to the instance beside it.
func (d *MailboxService) watchDisks(ctx context.Context, nc *nats.Conn) {
	local := localServer{keyDir{d.cfg.ServerDir}}
	restarts := keep.NewRestarts(local.path("data/restarts"))
	logged := false
	for pause(ctx, context.Background(), healthEvery) {
		servers := askHealth(ctx, nc, max(len(d.cfg.Servers), d.cfg.Replicas))
		d.diskFails.Store(mailFails(servers, d.cfg.Replicas))
		fault := local.fault(servers)
		if fault != "" && !logged {
			d.log.Error("a disk error has stopped the server's storage; check the disk and its free space", "err", fault)
		}
		logged = fault != ""
		if fault == "" || !local.hasRoom() {
			continue
		}
		pid, running := runningServer(local.path(serverPIDFile), "nats-server.conf")
		if !running || !restarts.Take() {
			continue
		}
		d.log.Warn("the disk accepts writes again: stopping the server, so that its service manager restarts it")
		if err := syscall.Kill(pid, syscall.SIGTERM); err != nil {
			d.log.Error("cannot stop the server; restart it", "err", err)
		}
	}
}

// A localServer is the directory of the provisioned server beside a mailbox service.
type localServer struct{ keyDir }

// fault returns this server's fault among those of all servers, or "".
func (l localServer) fault(servers []serverHealth) string {
	for _, s := range servers {
		if s.fault != "" && l.isNamed(s.name) {
			return s.fault
		}
	}
	return ""
}

func (l localServer) isNamed(name string) bool {
	conf, err := os.ReadFile(l.path("nats-server.conf"))
	return err == nil && strings.Contains(string(conf), fmt.Sprintf("\nserver_name: %q", name))
}

func (l localServer) hasRoom() bool {
	var disk syscall.Statfs_t
	return syscall.Statfs(l.path("data"), &disk) == nil && disk.Bavail*uint64(disk.Bsize) >= restartRoom
}
