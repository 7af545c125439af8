package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"outrider/field-tests/scenario"
)

// Window opens a window and closes it when the test ends. Each of the page's Problems then
// fails the test, such as an exception, a violation of the Content Security Policy or a request
// to another origin.
func (b *Browser) Window(tb testing.TB, o PageOptions) *Page {
	tb.Helper()
	p, err := b.Page(o)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		for _, problem := range p.Problems() {
			tb.Errorf("the page: %s", problem)
		}
		if tb.Failed() {
			if shown, err := Eval[string](p, `document.body.innerText.slice(0, 1500)`); err == nil {
				tb.Logf("the page shows:\n%s", shown)
			}
		}
		p.Close()
	})
	return p
}

var axeSource = sync.OnceValues(func() (string, error) {
	root, err := scenario.Root()
	if err != nil {
		return "", err
	}
	source, err := os.ReadFile(filepath.Join(root, "bin", "axe", "node_modules", "axe-core", "axe.min.js"))
	if err != nil {
		return "", fmt.Errorf("browser: axe-core is not here (%w): run `make setup`, which needs the npm registry once", err)
	}
	return string(source), nil
})

// withoutYielding is the setTimeout that axe gets. Axe yields to the page after each rule,
// and throws if the page replaces an element meanwhile. With microtasks it checks one
// state of the document.
const withoutYielding = `(f, ms, ...more) => ms === 0 ? queueMicrotask(() => f(...more)) : setTimeout(f, ms, ...more)`

// Axe checks the page's accessibility with axe-core (WCAG 2.2 AA and best practices), and
// returns a line for each element that violates a rule.
func (p *Page) Axe() ([]string, error) {
	source, err := axeSource()
	if err != nil {
		return nil, err
	}
	if there, _ := Eval[bool](p, `'axe' in window`); !there {
		if _, err := Eval[bool](p, "((setTimeout) => {"+source+"\n})("+withoutYielding+"), true"); err != nil {
			return nil, err
		}
	}
	// preload is off, because fetching style sheets would violate the page's Content Security Policy.
	return Eval[[]string](p, `axe.run(document, { preload: false, resultTypes: ['violations'], rules: { 'target-size': { enabled: true }, 'label-content-name-mismatch': { enabled: true } } })
		.then((r) => r.violations.flatMap((v) => v.nodes.map((n) => v.id + ' at ' + n.target.join(' ') + ': ' + n.failureSummary.replace(/\s+/g, ' '))))`)
}

// Throttle emulates a cheap phone on weak Wi-Fi: a CPU six times slower, 256 kbit/s each way,
// and 50 ms of latency.
func (p *Page) Throttle() error {
	const bytesPerSecond = 256_000 / 8
	p.reusable = false
	return chromedp.Do(p.ctx,
		do(emulation.SetCPUThrottlingRate, emulation.SetCPUThrottlingRateParams{Rate: 6}),
		do(network.EmulateNetworkConditionsByRule, network.EmulateNetworkConditionsByRuleParams{
			MatchedNetworkConditions: []*network.Conditions{{Latency: 50, DownloadThroughput: bytesPerSecond, UploadThroughput: bytesPerSecond}},
		}))
}

// SlowDown makes the page's processor so many times slower.
func (p *Page) SlowDown(times float64) error {
	p.reusable = false
	return chromedp.Do(p.ctx, do(emulation.SetCPUThrottlingRate, emulation.SetCPUThrottlingRateParams{Rate: times}))
}
