package modem

import (
	"cmp"
	"context"
	"slices"
	"time"
)

// A Level says how a finding affects the radio. Lower levels are more serious.
type Level int

// The levels of findings. Only Fatal stops traffic.
const (
	Fatal      Level = iota // the device cannot carry frames
	Disclosure              // it reveals something to outsiders
	Warning                 // it may lose frames or break the band's rules
	Note                    // worth knowing, but often intended
)

func (l Level) String() string { return [...]string{"fatal", "disclosure", "warning", "note"}[l] }

// A Finding is a setting of the device and its consequence. Its texts contain no key or password.
type Finding struct {
	Problem
	Level   Level
	Setting string // by its name in the device's own tools
	Safe    string // the value that Modem.Audit can set; empty if the operator must act

	edits   []edit // set that value on a Meshtastic device
	command byte   // switches the setting off on an RNode
}

// newFinding returns a finding whose text is the setting's name, followed by what.
func newFinding(level Level, code, setting, what, fix string) Finding {
	return Finding{Problem: Problem{code, setting + " " + what, fix}, Level: level, Setting: setting}
}

func sortFindings(list []Finding) {
	slices.SortStableFunc(list, func(a, b Finding) int { return cmp.Compare(a.Level, b.Level) })
}

// An auditor is a driver that can read and change its device's stored settings.
type auditor interface {
	// audit sets the safe values of the given findings, and then reads all settings. When
	// they have arrived, also on a later connection, it clears device.auditing.
	audit(now time.Time, fix []Finding)
}

// auditTimeout allows for a restart of the device, and for opening its port again.
const auditTimeout = time.Minute

var (
	errNoAudit     = &Problem{"no-audit", "this kind of radio does not report its settings", "Check its frequency, power, beacons and digipeating on the device."}
	errAuditBusy   = &Problem{"audit-busy", "another audit of this radio is running", "Try again in a minute."}
	errUnconfirmed = &Problem{"no-answer", "the device has not reported its settings", "Check its cable and power, and audit it again."}
)

// Audit reads the device's settings again, so that Status has current findings. It then gives
// the named settings their safe values, which may restart the device, and returns those that
// the device has confirmed. Names without such a value are skipped.
func (m *Modem) Audit(ctx context.Context, settings []string) (changed []string, _ *Problem) {
	driver, ok := m.driver.(auditor)
	if !ok {
		return nil, errNoAudit
	}
	if !m.auditMu.TryLock() {
		return nil, errAuditBusy
	}
	defer m.auditMu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, auditTimeout)
	defer cancel()
	before, problem := m.runAudit(ctx, driver, nil)
	fix := slices.DeleteFunc(before, func(f Finding) bool { return f.Safe == "" || !slices.Contains(settings, f.Setting) })
	if len(fix) == 0 {
		return nil, problem
	}
	after, problem := m.runAudit(ctx, driver, fix)
	if problem != nil {
		return nil, problem
	}
	for _, f := range fix {
		remains := slices.ContainsFunc(after, func(g Finding) bool { return g.Setting == f.Setting || g.Code == codeLocked })
		if !remains && !slices.Contains(changed, f.Setting) {
			changed = append(changed, f.Setting)
		}
	}
	return changed, nil
}

// runAudit waits for one reading of the settings. Only after changes does it wait for a lost device.
func (m *Modem) runAudit(ctx context.Context, driver auditor, fix []Finding) ([]Finding, *Problem) {
	m.mu.Lock()
	m.device.auditing = true
	if m.health.failure == nil {
		driver.audit(time.Now(), fix)
	}
	m.mu.Unlock()
	m.poke()
	for {
		m.mu.Lock()
		done, findings := !m.device.auditing, slices.Clone(m.device.findings)
		failure, changed := m.health.failure, m.changed
		m.mu.Unlock()
		switch {
		case done:
			return findings, nil
		case failure != nil && len(fix) == 0:
			return nil, failure
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, errUnconfirmed
		}
	}
}
