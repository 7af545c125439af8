package coresync

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"slices"
)

// The mailbox service's side of revocations. CORE.md, section 8.

// A serviceKey authenticates what the instances of the mailbox service store for each other. It
// is the seed of their nkey.
type serviceKey []byte

func (k serviceKey) mac(purpose string, data []byte) []byte {
	h := hmac.New(sha256.New, k)
	h.Write(slices.Concat([]byte("outrider core "+purpose+"\x00"), data))
	return h.Sum(nil)
}

// register handles askRegister and askProve. It answers once the record is in the stream.
func (d *MailboxService) register(ctx context.Context, node string, q question) (answer, error) {
	if q.Ask == askProve { // another instance may have taken the signer's certificate
		if err := d.access.sync(ctx, d.js); err != nil {
			return answer{}, err
		}
	}
	accepted := d.access.add(accessRecord{Node: node, Binding: q.Name, Proof: q.Data})
	if !accepted {
		d.log.Warn("a node's registration is forged or beyond a limit", "node", node)
		return answer{Verdict: verdictForged}, nil
	}
	err := d.access.sync(ctx, d.js)
	return answer{Data: d.access.lacking(binding(q.Name), q.ID)}, err
}

// refuses reports whether a request is refused because its node is revoked.
func (d *MailboxService) refuses(node string, q question) bool {
	return !q.registers() && d.access.revoked(node)
}

// watchAccess applies revocations and quotas until ctx ends. It logs the first of a series of
// failures.
func (d *MailboxService) watchAccess(ctx context.Context) {
	for failing := false; pause(ctx, context.Background(), sweepEvery); {
		err := d.updateAccess(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			d.log.Warn("cannot apply revocations and quotas; retrying", "err", err)
		}
		failing = err != nil
	}
}

func (d *MailboxService) updateAccess(ctx context.Context) error {
	if err := d.access.sync(ctx, d.js); err != nil || d.cfg.ServerDir == "" {
		return err
	}
	measured := d.measureQuotas(ctx)
	return errors.Join(measured, d.accounts.restrict(d.forbidden))
}

// forbidden returns the subjects of publishAllowed that the servers must now refuse a node.
func (d *MailboxService) forbidden(node string) (subjects []string) {
	if d.access.revoked(node) {
		return slices.DeleteFunc(publishAllowed(node), func(s string) bool { return s == serviceSubject(node) })
	}
	if d.quotas.mailRationed.Load() && d.access.registered(node) {
		subjects = mailSubjects()
	}
	if d.quotas.filesExceeded[node] {
		subjects = append(subjects, fileSubjects(node))
	}
	return subjects
}
