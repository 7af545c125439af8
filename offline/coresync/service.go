package coresync

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// Settings of the mailbox service.
const (
	boxAge            = 30 * 24 * time.Hour // the longest lifetime of a bundle
	consumerIdleLimit = 60 * 24 * time.Hour // an idle consumer is then deleted; a node that returns later lists its mailboxes
	serviceQueue      = "desk"              // NATS queue group of all instances
	serviceWorkers    = 32                  // requests handled concurrently
	ackWait           = time.Minute         // before an unacknowledged item is redelivered
	metaCore          = "outrider-core"     // key of the core's id in the metadata of the stream BOX
	serviceTimeout    = 15 * time.Second    // for the servers' answer; below askTimeout, so that the node learns of the failure
	streamWait        = 30 * time.Second    // for the servers to elect a leader
	nearlyFullPercent = 80                  // the operator is warned when a stream is fuller than this
	spaceCheckEvery   = 10 * time.Minute    // interval of that check
	serverMajor       = 2                   // oldest supported nats-server: 2.14 can reset a consumer
	serverMinor       = 14
)

// MailboxConfig holds the mailbox service's connection settings and storage limits.
type MailboxConfig struct {
	Config
	Replicas   int   // number of servers that store each message
	BoxBytes   int64 // size limit of the stream of mail
	FilesBytes int64 // size limit of the stream of files
	// Recreate replaces streams of an earlier release, which forbid deletion, by empty ones.
	Recreate bool
	// ServerDir is the directory of the provisioned server on this machine, whose accounts the
	// service restricts, and which it stops for a restart after a disk error. If it is empty, there
	// are no quotas, and only the service itself refuses revoked nodes.
	ServerDir string
	// QuotaPercent is each node's share of a stream that is three quarters full; 0 means no quota.
	QuotaPercent int
}

// A MailboxService answers the requests of nodes at the core. It creates the JetStream streams
// (BOX for mail, FILES for file chunks), lets each node read the mailboxes that it names, and
// serves files. It stores nothing outside the streams, so several instances may run; each
// request is answered by one of them.
//
// Nodes cannot be given JetStream's own API, because that accepts wildcards: a node that may
// set its consumer's filter, or get a message by subject, could read all mailboxes.
type MailboxService struct {
	cfg        MailboxConfig
	seed       Seed
	trust      *serverTrust
	log        *slog.Logger
	core       [16]byte // the core's id
	js         jetstream.JetStream
	leaderJS   nats.JetStreamContext // reads messages from a stream's leader, which js does not
	nodeLocks  keyedMutex            // serializes the changes to each node's consumer
	ended      chan error            // receives the reason when the NATS client closes the connection for good
	chunkCache recentChunks

	suspects   suspectSet    // chunks whose last read failed
	streamGone chan struct{} // capacity 1; signals that one of the streams no longer exists

	instance  [4]byte     // random id; prefix of the handles of this instance's feeds (nodes' subscriptions to mailboxes)
	index     *index      // in-memory index of the items in BOX
	current   atomic.Bool // the index has reached the end of BOX, and follows new messages
	polling   nodeCounts  // each node's feed requests in progress
	fileGrace time.Duration

	key      serviceKey
	access   *accessLog
	accounts serverAccounts
	quotas   quotas

	diskFails atomic.Bool // disk errors keep the servers from storing mail
}

// errServiceCut ends a mailbox service whose connection will not come back by itself.
var errServiceCut = errors.New("coresync: core service: the connection to the servers is closed; restart outrider core desk")

// errOldServer means that the nats-server lacks features that the mailbox service needs.
var errOldServer = fmt.Errorf("coresync: core service: the nats-server is too old; a core needs %d.%d or later (`make bin/nats-server` builds one)", serverMajor, serverMinor)

// NewMailboxService makes a mailbox service; Run starts it.
func NewMailboxService(c MailboxConfig, log *slog.Logger) (*MailboxService, error) {
	d := &MailboxService{cfg: c, log: log, index: newIndex(), polling: nodeCounts{n: map[string]int{}}, fileGrace: fileGrace}
	d.streamGone = make(chan struct{}, 1)
	_, _ = rand.Read(d.instance[:])
	var err error
	if d.seed, err = ReadSeed(c.SeedFile); err != nil {
		return nil, err
	}
	if d.key, err = d.seed.pair.Seed(); err != nil {
		return nil, fmt.Errorf("%w: %v", ErrCredentials, err)
	}
	d.access = newAccessLog(d.key, c.Replicas)
	d.accounts.dir = c.ServerDir
	d.trust, err = newServerTrust(c.Config, func(error) {})
	return d, err
}

// Run serves requests until ctx ends, the streams cannot be created, or the connection closes
// for good. It calls ready, unless nil, when it first accepts requests. If the servers lose
// their data or are restored from a backup, it starts over by itself.
func (d *MailboxService) Run(ctx context.Context, ready func()) error {
	nc, err := d.connect()
	for end := time.Now().Add(serverStartWait); errors.Is(err, errNotListening) && time.Now().Before(end) && pause(ctx, ctx, retryWait/4); {
		nc, err = d.connect()
	}
	if err != nil {
		return err
	}
	defer nc.Close()
	if v := nc.ConnectedServerVersion(); !newEnough(v) {
		return fmt.Errorf("%w; it is %s", errOldServer, v)
	}
	if nc.MaxPayload() < maxChunk {
		return fmt.Errorf("coresync: core service: the servers take messages of %d bytes only, and files need %d: set max_payload to 1MB in their settings", nc.MaxPayload(), maxChunk)
	}
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	if d.cfg.ServerDir != "" { // before makeStreams, which may need the restart
		watcher.Go(func() { d.watchDisks(ctx, nc) })
	}
	if err := d.makeStreams(ctx); err != nil || ctx.Err() != nil {
		return err
	}
	_ = d.access.sync(ctx, d.js) // mail must pass even if this fails; watchAccess retries and reports it
	if ready != nil {
		ready = sync.OnceFunc(ready)
	}
	for {
		err := d.serve(ctx, nc, ready)
		if !errors.Is(err, errStreamReplaced) {
			return err
		}
		d.log.Warn("the core's data was removed or restored; reading it again, and nodes upload what is missing")
		if !d.startOver(ctx) {
			return nil
		}
	}
}

// startOver forgets all that was derived from the streams, and creates the streams that are
// missing. It chooses a new instance id, which ends all feeds. It returns false if ctx has
// ended.
func (d *MailboxService) startOver(ctx context.Context) bool {
	d.core = [16]byte{}
	d.index = newIndex()
	d.chunkCache = recentChunks{}
	_, _ = rand.Read(d.instance[:])
	for pause(ctx, context.Background(), retryWait) {
		err := d.makeStreams(ctx)
		if err == nil {
			select {
			case <-d.streamGone: // reported before the streams were made
			default:
			}
			return true
		}
		d.log.Warn("cannot create the core's streams; retrying", "err", err)
	}
	return false
}

// serve builds the index and then takes requests. Until the index is built, other instances get
// the requests.
func (d *MailboxService) serve(ctx context.Context, nc *nats.Conn, ready func()) error {
	var workers sync.WaitGroup
	defer workers.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	built, failed := make(chan struct{}, 1), make(chan error, 1)
	workers.Go(func() { failed <- d.tail(ctx, sync.OnceFunc(func() { signal(built) })) })
	for {
		select {
		case err := <-failed:
			return err
		case <-d.streamGone:
			return errStreamReplaced
		case err := <-d.ended:
			return errors.Join(errServiceCut, err)
		case <-built:
		}
		questions := make(chan *nats.Msg, 4096) // the NATS client drops any overflow, and the node asks again
		if err := d.subscribe(ctx, nc, questions, &workers); err != nil {
			return fmt.Errorf("coresync: core service: %v", err)
		}
		if ready != nil {
			ready()
		}
		for range serviceWorkers {
			workers.Go(func() { d.work(ctx, questions, &workers) })
		}
		workers.Go(func() { d.watchSpace(ctx) })
		workers.Go(func() { d.watchAccess(ctx) })
		workers.Go(func() { d.sweep(ctx) })
		workers.Go(func() { d.sweepFiles(ctx) })
	}
}

// subscribe receives the requests of nodes and of other instances until ctx ends.
func (d *MailboxService) subscribe(ctx context.Context, nc *nats.Conn, questions chan *nats.Msg, workers *sync.WaitGroup) error {
	forwarded, err := nc.ChanSubscribe(d.instanceSubject(d.instance[:], "*"), questions)
	if err != nil {
		return err
	}
	direct, err := nc.ChanQueueSubscribe(serviceSubject("*"), serviceQueue, questions)
	if err != nil {
		return err
	}
	workers.Go(func() {
		<-ctx.Done()
		_, _ = forwarded.Unsubscribe(), direct.Unsubscribe() // they fail only on a closed connection
	})
	return nc.FlushTimeout(askTimeout)
}

// newEnough reports whether a nats-server version is supported. It ignores the text after the
// minor number.
func newEnough(version string) bool {
	var major, minor int
	_, err := fmt.Sscanf(version, "%d.%d", &major, &minor)
	return err == nil && (major > serverMajor || major == serverMajor && minor >= serverMinor)
}

// serverStartWait is how long a mailbox service waits for a server that starts together with it.
const serverStartWait = 15 * time.Second

var errNotListening = errors.New("coresync: core service: no server listens")

func (d *MailboxService) connect() (*nats.Conn, error) {
	ended := make(chan error, 1)
	d.ended = ended
	nc, err := nats.Connect(strings.Join(serverURLs(d.cfg.Servers), ","), nats.Nkey(d.seed.Node, d.seed.pair.Sign), nats.Secure(d.trust.tls),
		nats.CustomInboxPrefix(inboxPrefix(d.seed.Node)), nats.MaxReconnects(-1), nats.ReconnectWait(retryWait), nats.ReconnectJitter(retryJitter, retryJitter),
		nats.PingInterval(pingEvery), nats.MaxPingsOutstanding(pingsOut), nats.IgnoreDiscoveredServers(), d.cfg.dialOption,
		nats.IgnoreAuthErrorAbort(), // its key may be missing for a moment while the operator edits the accounts
		nats.ClosedHandler(func(nc *nats.Conn) { ended <- nc.LastError() }))
	if errors.Is(err, nats.ErrNoServers) || errors.Is(err, syscall.ECONNREFUSED) {
		return nil, fmt.Errorf("%w: %w", errNotListening, translateError(err))
	}
	if err != nil {
		return nil, translateError(err)
	}
	if d.js, err = jetstream.New(nc); err != nil {
		nc.Close()
		return nil, fmt.Errorf("coresync: core service: %v", err)
	}
	if d.leaderJS, err = nc.JetStream(); err != nil {
		nc.Close()
		return nil, fmt.Errorf("coresync: core service: %v", err)
	}
	return nc, nil
}

// work is the loop of one request worker. Feed requests and registrations run in goroutines of
// their own, which are added to the wait group polls.
func (d *MailboxService) work(ctx context.Context, questions <-chan *nats.Msg, polls *sync.WaitGroup) {
	for {
		select {
		case <-ctx.Done():
			return
		case m := <-questions:
			node, ok := d.sender(m)
			if !ok {
				d.log.Warn("dropped a request whose reply address belongs to another node")
				continue
			}
			switch q, err := parseQuestion(m.Data); {
			case err != nil:
				d.respond(m, answer{Verdict: verdictBad})
			case d.refuses(node, q):
				d.respond(m, answer{Verdict: verdictRevoked})
			case q.Ask != askPoll && q.Ask != askFollow && !q.registers():
				d.respond(m, d.reply(ctx, node, q))
			case d.polling.add(node, 1): // waiting for new items or another instance must not occupy a worker
				polls.Go(func() {
					defer d.polling.add(node, -1)
					d.respond(m, d.reply(ctx, node, q))
				})
			default:
				d.respond(m, answer{Verdict: verdictFailed})
			}
		}
	}
}

// sender returns the node that sent a request. The service may publish on subjects that are
// forbidden to nodes, so a node must not choose where the answer goes. Therefore ok is true
// only if the reply subject belongs to that node, or to the instance that forwarded the
// request.
func (d *MailboxService) sender(m *nats.Msg) (node string, ok bool) {
	node, direct := strings.CutPrefix(m.Subject, serviceSubject(""))
	asker := node
	if !direct {
		node, asker = strings.TrimPrefix(m.Subject, d.instanceSubject(d.instance[:], "")), d.seed.Node
	}
	return node, validNode(node) && strings.HasPrefix(m.Reply, inboxPrefix(asker)+".")
}

func (d *MailboxService) respond(m *nats.Msg, a answer) {
	raw, err := identity.Marshal(a)
	if err == nil {
		reply := &nats.Msg{Data: raw}
		if d.diskFails.Load() {
			reply.Header = nats.Header{headerDiskFails: {"1"}}
		}
		err = m.RespondMsg(reply)
	}
	if err != nil {
		d.log.Warn("the core service cannot send an answer", "err", err)
	}
}

// reply handles a request with a timeout, and turns an error into verdictFailed.
func (d *MailboxService) reply(ctx context.Context, node string, q question) answer {
	ctx, cancel := context.WithTimeout(ctx, serviceTimeout+q.wait())
	defer cancel()
	a, err := d.dispatch(ctx, node, q)
	if d.refuses(node, q) { // revoked while its poll waited
		return answer{Verdict: verdictRevoked}
	}
	if err != nil {
		d.log.Warn("the core service could not answer", "question", q.Ask, "err", err)
		return answer{Verdict: verdictFailed}
	}
	if a.Verdict == 0 {
		a.Verdict = verdictOK
	}
	return a
}

// dispatch calls the handler of the request's type. A zero verdict means success.
func (d *MailboxService) dispatch(ctx context.Context, node string, q question) (answer, error) {
	switch q.Ask {
	case askHello:
		now, err := d.coreTime(ctx)
		return answer{Core: d.core[:], Now: now.UnixNano(), Data: []byte{accessVersion}}, err
	case askFollow, askPoll:
		return d.feed(ctx, node, q)
	case askStore:
		return d.store(ctx, node, q)
	case askPut:
		return d.put(ctx, node, q)
	case askRegister, askProve:
		return d.register(ctx, node, q)
	case askPresent:
		return d.present(ctx, q)
	case askBoxes, askChange:
		unlock := d.nodeLocks.lock(node)
		defer unlock()
		return d.updateConsumer(ctx, node, q)
	case askList:
		return d.list(ctx, q)
	case askBox:
		return d.fetchItem(ctx, q)
	case askCheck:
		return d.check(ctx, identity.Tag(q.Tag), bundle.ID(q.ID))
	case askHave:
		return d.have(ctx, node, q)
	case askPieces:
		return d.pieces(ctx, node, blob.Root(q.Root), int(q.Index))
	case askUrgent:
		return d.urgent(ctx, node, q)
	default: // askChunk, askPart
		return d.chunk(ctx, q)
	}
}

// list handles askList. It returns one page of the sorted names of the items in mailboxes,
// starting after q.Name.
func (d *MailboxService) list(ctx context.Context, q question) (a answer, err error) {
	st, err := d.stream(ctx, streamBox)
	if err != nil {
		return a, err
	}
	var names []string
	for _, f := range filters(unpackTags(q.Tags), unpackTags(q.Purges)) {
		info, err := st.Info(ctx, jetstream.WithSubjectFilter(f))
		if err != nil {
			return a, err
		}
		for subject := range info.State.Subjects {
			n, err := parseBox(subject)
			if err != nil {
				continue
			}
			if raw := n.pack(); string(raw) > string(q.Name) {
				names = append(names, string(raw))
			}
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	a.More = len(names) > listNames
	a.Data = []byte(strings.Join(names[:min(len(names), listNames)], ""))
	return a, nil
}

// fetchItem handles askBox. It returns the item named q.Name, and when it was stored.
func (d *MailboxService) fetchItem(ctx context.Context, q question) (answer, error) {
	subject, _, _, err := unpackName(q.Name)
	if err != nil {
		return answer{Verdict: verdictBad}, nil
	}
	m, damaged, err := d.readBack(ctx, streamBox, subject)
	if err != nil || m == nil {
		return missing(damaged && q.Again), err
	}
	return answer{Data: m.Data, Stored: m.Time.UnixNano()}, nil
}

// check handles askCheck. It reports whether a bundle's subject holds that bundle.
func (d *MailboxService) check(ctx context.Context, tag identity.Tag, id bundle.ID) (answer, error) {
	subject := boxSubject(tag, id)
	m, damaged, err := d.readBack(ctx, streamBox, subject)
	if err != nil || m == nil {
		return missing(damaged), err
	}
	if _, err := openParcel(subject, m.Data); err != nil {
		return answer{Verdict: verdictForged}, nil
	}
	return answer{}, nil
}

// keyedMutex is a set of mutexes, one for each name in use. The zero value is ready to use.
type keyedMutex struct {
	mu    sync.Mutex
	locks map[string]*countedMutex
}

type countedMutex struct {
	sync.Mutex
	users int // goroutines that hold or await the mutex
}

func (k *keyedMutex) lock(name string) (unlock func()) {
	k.mu.Lock()
	if k.locks == nil {
		k.locks = map[string]*countedMutex{}
	}
	e := k.locks[name]
	if e == nil {
		e = &countedMutex{}
		k.locks[name] = e
	}
	e.users++
	k.mu.Unlock()
	e.Lock()
	return func() {
		e.Unlock()
		k.mu.Lock()
		defer k.mu.Unlock()
		e.users--
		if e.users == 0 {
			delete(k.locks, name)
		}
	}
}
