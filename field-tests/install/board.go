//go:build field

package install

// A Board is a kind of computer that QEMU emulates as a [PC].
type Board struct {
	Arch string // as Debian and Go both call it

	qemu    string
	machine []string
	console string
}

// X86 and ARM are the boards. ARM has the processor of a Raspberry Pi 4, but QEMU's own devices.
var (
	X86 = Board{"amd64", "qemu-system-x86_64", []string{"-machine", "q35,sata=off,smbus=off"}, "ttyS0"}
	ARM = Board{"arm64", "qemu-system-aarch64", []string{"-machine", "virt", "-cpu", "cortex-a72"}, "ttyAMA0"}
)
