package coresync

import (
	"context"
	"crypto/hmac"
	"encoding/base64"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// The last quarter of each stream is rationed, so that one node cannot fill it. A quota only
// refuses uploads; it deletes nothing. CORE.md, section 9.

const (
	rationedFromPercent = 75
	rationedToPercent   = 70  // lower, so that the servers are not reloaded for each message
	urgentQuotas        = 2   // FLASH and purge records may fill this many quotas
	storedOverhead      = 200 // bytes that a message takes in BOX besides its content, about
	fileSamples         = 64  // messages read to estimate the size of one node's files
	fileQuotaEvery      = time.Minute

	headerUploader = "Or-By"
)

// quotas is the state of rationing. All but mailRationed belongs to watchAccess.
type quotas struct {
	mailRationed  atomic.Bool
	filesExceeded map[string]bool // by nkey; nil unless FILES is rationed
	filesMeasured time.Time
}

// An uploader is the pseudonym of a node in the header of a rationed message. Zero means none.
type uploader [6]byte

func (k serviceKey) uploader(node string) uploader { return uploader(k.mac("uploader", []byte(node))) }

// stamp returns the value of headerUploader. Its MAC keeps a node from charging another.
func (k serviceKey) stamp(by uploader, subject string) string {
	mac := k.mac("stamp", append(by[:], subject...))
	return base64.RawURLEncoding.EncodeToString(slices.Concat(by[:], mac[:6]))
}

func (k serviceKey) readStamp(stamp, subject string) uploader {
	raw, _ := base64.RawURLEncoding.DecodeString(stamp)
	if len(raw) < len(uploader{}) || !hmac.Equal([]byte(stamp), []byte(k.stamp(uploader(raw), subject))) {
		return uploader{}
	}
	return uploader(raw)
}

// charged adds the header that counts a message against a node's quota, while mail is rationed.
func (d *MailboxService) charged(h nats.Header, node, subject string) nats.Header {
	if d.quotas.mailRationed.Load() {
		h.Set(headerUploader, d.key.stamp(d.key.uploader(node), subject))
	}
	return h
}

func (d *MailboxService) quota(streamBytes int64) int64 {
	return streamBytes / 100 * int64(d.cfg.QuotaPercent)
}

// overQuota reports whether a node's rationed mail fills the given number of quotas.
func (d *MailboxService) overQuota(node string, count int64) bool {
	return d.quotas.mailRationed.Load() && d.index.chargedTo(d.key.uploader(node)) >= count*d.quota(d.cfg.BoxBytes)
}

func (x *index) chargedTo(by uploader) int64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.charged[by]
}

// put handles askPut. It publishes one item for a node, and passes on the servers' answer.
func (d *MailboxService) put(ctx context.Context, node string, q question) (answer, error) {
	subject, _, _, err := unpackName(q.Name)
	if err == nil {
		_, err = openParcel(subject, q.Data)
	}
	if err != nil {
		return answer{Verdict: verdictForged}, nil
	}
	if d.overQuota(node, 1) {
		return answer{Verdict: verdictAbsent}, nil
	}
	reply, err := d.js.Conn().RequestMsgWithContext(ctx, &nats.Msg{Subject: subject, Data: q.Data, Header: d.charged(boxHeader(q.Origin, q.Again), node, subject)})
	if err != nil {
		return answer{}, err
	}
	return answer{Data: reply.Data}, nil
}

// rationed reports whether a stream is to be rationed, given whether it was.
func rationed(st jetstream.Stream, was bool) bool {
	percent := int64(rationedFromPercent)
	if was {
		percent = rationedToPercent
	}
	limit := configuredLimit(st.CachedInfo().Config)
	return limit > 0 && int64(st.CachedInfo().State.Bytes) >= limit/100*percent
}

// measureQuotas brings d.quotas up to date.
func (d *MailboxService) measureQuotas(ctx context.Context) error {
	if d.cfg.QuotaPercent == 0 {
		return nil
	}
	q := &d.quotas
	box, err := d.stream(ctx, streamBox)
	if err != nil {
		return err
	}
	q.mailRationed.Store(rationed(box, q.mailRationed.Load()))
	files, err := d.stream(ctx, streamFiles)
	switch {
	case err != nil:
		return err
	case !rationed(files, q.filesExceeded != nil):
		q.filesExceeded, q.filesMeasured = nil, time.Time{}
	case time.Since(q.filesMeasured) >= fileQuotaEvery:
		q.filesMeasured = time.Now()
		exceeded, err := filesOver(ctx, files, d.quota(d.cfg.FilesBytes))
		if err != nil {
			return err
		}
		q.filesExceeded = exceeded
	}
	return nil
}

// filesOver returns the nodes whose files take at least quota bytes.
func filesOver(ctx context.Context, files jetstream.Stream, quota int64) (map[string]bool, error) {
	ctx, cancel := context.WithTimeout(ctx, streamWait)
	defer cancel()
	info, err := files.Info(ctx, jetstream.WithSubjectFilter("or.f.>"))
	if err != nil {
		return nil, err
	}
	byNode := map[string][]string{}
	for subject := range info.State.Subjects {
		node, _, _ := strings.Cut(strings.TrimPrefix(subject, "or.f."), ".")
		byNode[node] = append(byNode[node], subject)
	}
	over := map[string]bool{}
	for node, subjects := range byNode {
		if int64(len(subjects))*maxChunk < quota {
			continue
		}
		size, err := estimateSize(ctx, files, subjects)
		if err != nil {
			return nil, err
		}
		over[node] = size >= quota
	}
	return over, nil
}

// estimateSize extrapolates the size of messages from a sample, because the servers only count
// them. Each counts as at least a piece, so that many small ones cannot hide the large ones.
func estimateSize(ctx context.Context, files jetstream.Stream, subjects []string) (int64, error) {
	sample := rand.Perm(len(subjects))[:min(len(subjects), fileSamples)]
	var sum int64
	for _, i := range sample {
		m, err := files.GetLastMsgForSubject(ctx, subjects[i])
		switch {
		case ctx.Err() != nil:
			return 0, ctx.Err()
		case errors.Is(err, jetstream.ErrMsgNotFound):
		case err != nil: // such as malformed headers
			sum += maxChunk
		default:
			sum += int64(max((&nats.Msg{Header: m.Header, Data: m.Data}).Size(), pieceSize))
		}
	}
	return sum * int64(len(subjects)) / int64(len(sample)), nil
}
