package modem

import (
	"slices"
	"time"
)

const (
	nodesOnly   = 69421            // asks for the list of known nodes, which says which are ignored
	listTimeout = 10 * time.Second // the device delivers no packets while it sends that list
	restartWait = 10 * time.Second // it restarts 7 s after most changes
	auditPeriod = 10 * time.Minute // it does not announce changes from a phone
)

// An auditPhase is a step of an audit. A session begins with readingSettings, and a change with writing.
type auditPhase int

const (
	readingSettings auditPhase = iota
	settingsRead
	readingNodes
	audited
	writing
	awaitingRestart
)

// auditProgress is the state of reading and changing a Meshtastic device's settings.
type auditProgress struct {
	phase auditPhase
	due   time.Time // when the phase or the pending write times out

	writes  []message // admin requests that are not yet sent
	pending uint32    // id of the write that is not yet acknowledged
	silent  bool      // whether silence was ordered when the writes were made
}

func (m *meshtastic) audit(now time.Time, fix []Finding) {
	switch {
	case !m.complete: // the handshake reads everything
	case len(fix) > 0 && !m.switching:
		m.progress = auditProgress{phase: writing, writes: m.settings.requests(fix), silent: m.silent}
	default:
		m.progress = auditProgress{phase: readingSettings}
		m.askSettings(now)
	}
}

// advanceAudit takes the step that is due.
func (m *meshtastic) advanceAudit(now time.Time) {
	p := &m.progress
	switch {
	case p.phase == writing:
		m.writeNext(now)
	case p.phase == settingsRead && !m.switching:
		m.settings.ignored = nil
		m.write(message{}.withUint(toWantConfig, nodesOnly))
		*p = auditProgress{phase: readingNodes, due: now.Add(listTimeout)}
	case now.Before(p.due):
	case p.phase == awaitingRestart:
		m.audit(now, nil)
	case p.phase == readingNodes, p.phase == audited: // this request also ends an unfinished list
		m.write(message{}.withUint(toWantConfig, configWithoutNodes))
		m.finishAudit(now)
	}
}

// readingComplete takes the end of the device's answer to the request with that id.
func (m *meshtastic) readingComplete(now time.Time, id uint32) {
	switch {
	case id == nodesOnly && m.progress.phase == readingNodes:
		m.finishAudit(now)
	case id == configWithoutNodes && m.begun && m.settings.node != 0 && m.settings.lora() != nil:
		m.begun = false
		m.answered(now)
		if m.progress.phase == readingSettings {
			m.progress.phase = settingsRead
		}
	}
}

func (m *meshtastic) finishAudit(now time.Time) {
	m.progress = auditProgress{phase: audited, due: now.Add(auditPeriod)}
	m.auditing = false
	if !m.switching {
		m.review()
	}
}

// writeNext sends one change at a time, because the device holds only four unprocessed packets.
// It opens no transaction: after a lost connection, that would keep later changes from being saved.
func (m *meshtastic) writeNext(now time.Time) {
	p := &m.progress
	if p.pending != 0 && now.Before(p.due) {
		return
	}
	// The writes hold the transmit switch as it was, so they must not outlast a change of silence.
	if len(p.writes) == 0 || p.pending != 0 || p.silent != m.silent {
		*p = auditProgress{phase: awaitingRestart, due: now.Add(restartWait)}
		return
	}
	request := p.writes[0]
	if lora := request.bytes(adminSetConfig).bytes(configLoRa); lora != nil {
		if m.silent {
			lora = lora.without(loraTransmit)
			request = sectionLoRa.request(lora)
		}
		if lora.uint(loraTransmit) != 0 { // a silence that begins now has to switch it off
			m.settings.sections[sectionLoRa] = lora
			m.autonomous = true
		}
	}
	p.writes = p.writes[1:]
	p.pending = m.admin(request)
	p.due = now.Add(meshtasticAnswer)
}

// An edit gives a setting a value. Zero also clears a text or a list.
type edit struct {
	setting
	value int
}

// requests returns the admin requests that make the findings' edits. The device replaces whole
// sections, so each request repeats all other fields, including unknown ones.
func (s *meshtasticSettings) requests(fix []Finding) (list []message) {
	var order []section
	edited := map[section]message{}
	for _, f := range fix {
		for _, e := range f.edits {
			if !slices.Contains(order, e.section) {
				order = append(order, e.section)
				edited[e.section] = s.sections[e.section]
			}
			edited[e.section] = edited[e.section].withValueAt(e.path, e.value)
		}
		if f.Setting == ignoredNodes {
			for _, node := range s.ignored {
				list = append(list, message{}.withVarint(adminUnignore, uint64(node)))
			}
		}
	}
	for _, sec := range order {
		list = append(list, sec.request(edited[sec]))
		if sec == sectionDevice && s.roleOverridesMode(edited[sec]) {
			list = append(list, sec.request(edited[sec]))
		}
	}
	return list
}

// roleOverridesMode reports whether the firmware would not keep the rebroadcast mode in this device
// section. It sets LOCAL_ONLY when the role becomes CLIENT_HIDDEN, so any other mode takes a second write.
func (s *meshtasticSettings) roleOverridesMode(device message) bool {
	becomesHidden := s.value(deviceRole) != roleHidden && device.uint(deviceRole.path[0]) == roleHidden
	return becomesHidden && device.uint(rebroadcastMode.path[0]) != rebroadcastLocal
}
