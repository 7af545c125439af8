package node

import (
	"errors"
	"slices"
	"time"

	"outrider/node/figures"
)

// ErrJoinVoid means that the link this node joined with had ended.
var ErrJoinVoid = errors.New("the join link of this node had expired when it was used, according to the corrected clock; ask the admin for a new link and run outrider join")

// judgeJoin decides about a join that was accepted unverified; ran is how long
// this node has been up, stepped whether its clock was set since. An admin's final
// certificate settles it whatever the clock said. Void means that the node says
// hello to nobody and admits nobody until it has a new link; what it holds it keeps.
func (n *member) judgeJoin(ran time.Duration, stepped bool) error {
	m := n.home.Network()
	if m.Unverified == nil {
		return nil
	}
	now := n.clock.Now()
	void := m.Unverified.Late(now, ran, stepped) && !n.roster.Confirmed()
	if err := n.home.SettleJoin(void); err != nil {
		return err
	}
	if void {
		n.log.Error("this node's join is invalid: the join link had expired", "err", ErrJoinVoid)
		n.reach.Recheck()
	}
	return nil
}

// A warning is something about the node that an operator must know.
func (n *member) warnings() (codes []string) {
	m := n.home.Network()
	switch {
	case n.clock.Suspect():
		codes = append(codes, "clock_behind")
	case !n.clock.Trusted():
		codes = append(codes, "clock_unconfirmed")
	}
	if _, date := n.clock.Disputed(); !date.IsZero() {
		codes = append(codes, "clock_disputed")
	}
	st := n.status()
	if st.AgeUncertain {
		codes = append(codes, "age_uncertain")
	}
	if figures.Full(st, n.store, n.cfg) {
		codes = append(codes, "store_full")
	}
	if m.Unverified != nil {
		codes = append(codes, "join_unverified")
	}
	if m.Void {
		codes = append(codes, "join_void")
	}
	codes = append(codes, n.ofNetwork.get(n.admin.NetworkWarnings)...)
	codes = append(codes, n.chat.CopyWarnings()...)
	codes = append(codes, n.admin.Warnings()...)
	codes = append(codes, n.rules.Warnings(n.clock.Now())...)
	slices.Sort(codes)
	return slices.Compact(codes)
}
