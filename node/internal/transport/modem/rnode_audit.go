package modem

import (
	"slices"
	"time"
)

// The layout of an RNode's EEPROM.
const (
	eepromSize         = 200
	eepromTNC          = 0xA7
	eepromBluetooth    = 0xB0
	eepromInterference = 0xB9 // 0 if the device waits for interference to end
	eepromWiFi         = 0xBA

	eepromOn                     = 0x73
	wifiStation, wifiAccessPoint = 1, 2
)

func (r *rnode) audit(_ time.Time, fix []Finding) {
	if !r.up { // configure reads the EEPROM
		return
	}
	for _, f := range fix {
		r.out = appendKISS(r.out, f.command, 0)
	}
	r.out = appendKISS(r.out, rnodeReadEEPROM, 0)
}

// inspect judges the stored settings. All others are overwritten by configure.
func (r *rnode) inspect(eeprom []byte) {
	r.findings = nil
	r.auditing = false
	report := func(level Level, code, setting, consequence string, command byte, needed bool) {
		f := newFinding(Note, code, setting, "is on, so "+consequence, "")
		if !needed {
			f.Level, f.Fix = level, "Set it to off."
			f.Safe, f.command = "off", command
		}
		r.findings = append(r.findings, f)
	}
	if mode := eeprom[eepromWiFi]; mode == wifiStation || mode == wifiAccessPoint {
		report(Disclosure, "open-access", "wifi", "anybody on that network can take over the device, and it can be detected during radio silence", rnodeWiFi, r.overTCP)
	}
	if eeprom[eepromBluetooth] == eepromOn {
		report(Disclosure, "bluetooth", "bluetooth", "the device can be detected nearby, and a paired phone takes it away from the node", rnodeBluetooth, r.overBluetooth)
	}
	if eeprom[eepromTNC] == eepromOn {
		report(Warning, "tnc-mode", "tnc", "after a restart the device uses its stored frequency and power until the node notices", rnodeLeaveTNC, false)
	}
	if eeprom[eepromInterference] == 0 {
		r.findings = append(r.findings, newFinding(Note, "interference", "interference_avoidance", "is on, so even urgent frames wait while the device measures interference", ""))
	}
	sortFindings(r.findings)
}

// askRunning requests the settings in force. A device in TNC mode restarts with its radio on,
// so its state alone does not show a restart.
func (r *rnode) askRunning() {
	for _, s := range r.settings {
		query := []byte{0xFF}
		if s.size > 1 {
			query = make([]byte, s.size)
		}
		r.out = appendKISS(r.out, s.command, query...)
	}
	if r.auditing {
		r.out = appendKISS(r.out, rnodeReadEEPROM, 0)
	}
	r.out = appendKISS(r.out, rnodeState, 0xFF)
}

// checkRunning configures the device again if a setting has changed since the radio was switched
// on. The first answer is the reference, because the hardware rounds what it was given.
func (r *rnode) checkRunning(now time.Time, command byte, value int64) {
	if !slices.ContainsFunc(r.settings, func(s rnodeSetting) bool { return s.command == command }) {
		return
	}
	if first, known := r.running[command]; known && first != value {
		r.start(now)
		return
	}
	r.running[command] = value
}
