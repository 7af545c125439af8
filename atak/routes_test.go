package atak

import "testing"

func TestEveryHandlerHasARoute(t *testing.T) {
	handlers := new(Server).handlers()
	for _, route := range Routes() {
		if handlers[route.Pattern] == nil {
			t.Errorf("%s has no handler, or two rows", route.Pattern)
		}
		delete(handlers, route.Pattern)
	}
	for pattern := range handlers {
		t.Errorf("%s is not served: give it a row in Routes", pattern)
	}
}
