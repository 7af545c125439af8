package trust

import (
	"time"

	"outrider/mesh"
	"outrider/mesh/cla/p2p"
	"outrider/mesh/identity"
	"outrider/node/home"
	"outrider/offline/roster"
)

// Admission gives the links the roster's judgement of neighbours.
type Admission struct {
	*roster.Roster
	Void func() bool // this node's own join is invalid
}

func (a Admission) Admit(peer identity.NodeID, hello []byte) (until time.Time, err error) {
	if a.Void() {
		return time.Time{}, home.ErrJoinVoid
	}
	return a.AdmitNode(peer, hello)
}

// Hello is empty while this node's own enrolment does not count.
func (a Admission) Hello() []byte {
	if a.Void() {
		return nil
	}
	return a.Roster.Hello()
}

func (a Admission) RootRecord() []byte { return a.Root().Raw() }

// Judge gives the agent the roster's verdicts on control objects.
type Judge struct{ *roster.Roster }

var verdicts = map[roster.Code]mesh.VerdictCode{
	roster.Accept: mesh.VerdictAccept, roster.Superseded: mesh.VerdictSuperseded,
	roster.Forged: mesh.VerdictForged, roster.Later: mesh.VerdictLater,
}

func (j Judge) Judge(payload []byte) mesh.Verdict {
	v := j.Roster.Judge(payload)
	return mesh.Verdict{
		Code: verdicts[v.Code], Key: v.Key, Number: v.Number, NotAfter: v.End,
		Urgent: v.Kind.Urgent(),
	}
}

// Neighbours combines admission with the hand-over of secrets, as channels and gateways need it.
type Neighbours struct {
	p2p.Admission
	p2p.Secrets
}
