import assert from 'node:assert/strict';
import { test } from 'node:test';
import { toMGRS } from '../static/lib/mgrs.mjs';
import { freshness, hasOldFix } from '../static/place/age.mjs';
import { GPS } from '../static/place/gps.mjs';
import { complete, findGrids } from '../static/place/grids.mjs';

/** A started GPS on a virtual clock. pass(seconds, each) calls each once a second. */
function phone(t) {
  const p = { now: 1e12, watches: 0 };
  t.mock.method(Date, 'now', () => p.now);
  t.mock.method(globalThis, 'setInterval', (tick) => { p.tick = tick; });
  p.gps = new GPS({ clearWatch() {}, watchPosition(found, failed) { Object.assign(p, { found, failed }); p.watches++; } }, () => {});
  p.fix = (timestamp = p.now, speed = 1) => p.found({ timestamp, coords: { latitude: 48, longitude: 11, accuracy: 8, speed } });
  p.pass = (seconds, each) => { for (let i = 0; i < seconds; i++) { p.now += 1000; each?.(); p.tick(); } };
  p.gps.start();
  return p;
}

for (const [how, each] of Object.entries({
  silence: () => {},
  errors: (p) => p.failed({ code: 2, PERMISSION_DENIED: 1 }),
  'a repeated fix': (p) => p.fix(1e12),
  'a withdrawn permission': (p) => p.failed({ code: 1, PERMISSION_DENIED: 1 }),
})) {
  test(`${how} is noticed within 11 s, and the fix keeps its time`, (t) => {
    const p = phone(t);
    p.fix();
    assert.equal(p.gps.state, 'live');
    p.pass(11, () => each(p));
    assert.match(p.gps.state, /lost|denied/);
    assert.equal(p.gps.fix.at, 1e12);
    p.fix();
    assert.equal(p.gps.state, 'live');
  });
}

test('a device at rest is asked again, and stays live', (t) => {
  const p = phone(t);
  let answered = 0;
  p.pass(300, () => {
    if (answered < (answered = p.watches)) p.fix();
    assert.equal(p.gps.state, 'live');
  });
});

test('a position from Wi-Fi may repeat for two minutes', (t) => {
  const p = phone(t);
  p.pass(110, () => p.fix(1e12, null));
  assert.equal(p.gps.state, 'live');
  p.pass(21, () => p.fix(1e12, null));
  assert.equal(p.gps.state, 'lost');
});

test('a cached fix is old, and a wrong clock is no loss', (t) => {
  const p = phone(t);
  p.fix(p.now - 600000);
  assert.deepEqual([p.gps.state, p.gps.fix.at], ['searching', p.now - 600000]);
  p.pass(3, () => p.fix(p.now - 90000));
  assert.deepEqual([p.gps.state, p.gps.fix.at], ['live', p.now]);
});

test('a position ages from its fix, not from its message', () => {
  const minute = (n) => new Date(n * 60000).toISOString();
  const is = (location) => freshness({ sent: minute(60), location }, 60 * 60000);
  assert.deepEqual([{}, { time: minute(40) }, { live: true }, { live: true, time: minute(53) }, { live: true, stale_at: minute(59) }, { live: true, live_until: minute(59) }].map(is),
    ['recent', 'old', 'live', 'lost', 'lost', 'ended']);
  assert.deepEqual([[57, 57], [57, 60], [50, 50]].map(([fix, sent]) => hasOldFix({ fix_time: minute(fix), changed: minute(sent) }, 60 * 60000)), [false, true, true]);
});

test('grids are found, and other numbers are not', () => {
  for (const grid of ['32U PU 91611 34783', '32upu916347', 'PU 916 347', '8457 4884', '48.13715, -11.57612', '46.94809° N, 7.44744° E']) {
    assert.deepEqual(findGrids(`meet at ${grid}, 2 trucks`).map((g) => [g.index, g.text]), [[8, grid]]);
  }
  assert.equal(findGrids('GR 916347.')[0].text, '916347');
  for (const words of ['call +49 1712 3456', '4111 1111 1111 1111', '916347', '10.100.200.1', '2026-03-04 1200', '99.123, 11.456', '32U PU 9161 347', '32U PU 9161…']) {
    assert.deepEqual(findGrids(words), [], words);
  }
});

test('a short grid is completed across the edge of a square or zone', () => {
  for (const [lat, lon] of [[48, 11.66], [48, 11.98], [-33.86, 151.2], [-0.05, 9]]) {
    const full = toMGRS(lat + 0.06, lon + 0.05, 4);
    for (const parts of [2, 3]) {
      const p = complete(full.split(' ').slice(-parts).join(' '), { lat, lon });
      assert.equal(toMGRS(p.lat, p.lon, 4), full);
    }
  }
  assert.equal(complete('AA 123 456', { lat: 48, lon: 11 }), undefined);
});
