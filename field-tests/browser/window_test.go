package browser

import (
	"strings"
	"testing"
)

// A later test's server can get the same port, and must not be served from the window's cache.
func TestAClearedWindowLoadsEverythingAgain(t *testing.T) {
	t.Parallel()
	st := newStage(t, PageOptions{})
	st.must(st.Open(st.s.URL()))
	st.must(st.clear())
	st.must(st.Open(st.s.URL()))
	cached := eval[[]string](st, `performance.getEntriesByType('resource').filter((r) => r.deliveryType === 'cache' && /\.(mjs|css)$/.test(r.name)).map((r) => r.name)`)
	if len(cached) > 0 {
		t.Errorf("taken from the cache: %s", strings.Join(cached, " "))
	}
}
