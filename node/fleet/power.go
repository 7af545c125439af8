package fleet

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// power returns the machine's power source and battery level, from the sysfs tree at sys
// (Documentation/ABI/testing/sysfs-class-power, hwmon/raspberrypi-hwmon).
func power(sys string) (source string, percent *uint8) {
	read := func(dir, name string) string {
		raw, _ := os.ReadFile(filepath.Join(dir, name)) // a driver need not provide the file
		return strings.TrimSpace(string(raw))
	}
	supplies, _ := filepath.Glob(filepath.Join(sys, "class/power_supply/*"))
	for _, dir := range supplies {
		switch kind := read(dir, "type"); {
		case read(dir, "scope") == "Device": // a peripheral's battery, such as a mouse's
		case kind == "Battery" || kind == "UPS":
			if n, err := strconv.ParseUint(read(dir, "capacity"), 10, 8); err == nil && (percent == nil || uint8(n) < *percent) {
				percent = new(uint8(min(n, 100)))
			}
			if status := read(dir, "status"); status == "Discharging" {
				source = "battery"
			} else if source == "" && (status == "Charging" || status == "Full") {
				source = "mains"
			}
		case source == "" && read(dir, "online") == "1":
			source = "mains"
		}
	}
	monitors, _ := filepath.Glob(filepath.Join(sys, "class/hwmon/*"))
	for _, dir := range monitors {
		if read(dir, "name") == "rpi_volt" && read(dir, "in0_lcrit_alarm") == "1" {
			source = "undervoltage"
		}
	}
	return source, percent
}
