package wait

import (
	"fmt"
	"os"

	"go.uber.org/goleak"
)

// NoLeaks takes the result of m.Run and returns the exit code, which is 1 if
// goroutines remain. On a busy machine they need longer to end than goleak waits.
func NoLeaks(code int) int {
	if code != 0 {
		return code
	}
	err := For(Limit, "all goroutines to end", func() (bool, error) {
		err := goleak.Find()
		return err == nil, err
	})
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}
