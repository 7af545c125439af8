import assert from 'node:assert/strict';
import test from 'node:test';
import { excerpt, MAX_MESSAGES, newest, withMessage } from '../static/keep/excerpt.mjs';
import { Alarms, Contact, PROBE_LIMIT_MS, TICK_MS } from '../static/watch/alarms.mjs';

/** Plays five minutes. respond gives a probe's outcome and delay. Returns the first loss and its time. */
function firstLoss(respond, tick = TICK_MS) {
  const contact = new Contact();
  let probe = null;
  for (let now = 0; now < 300000; now += 100) {
    if (probe && now >= probe.at) {
      contact.settle(probe.outcome);
      probe = null;
    }
    if (now % tick !== 0) continue;
    if (contact.due(now)) probe = { outcome: respond(now)[0], at: now + respond(now)[1] };
    if (contact.lost(now)) return [contact.lost(now), now];
  }
  return null;
}

test('a loss is noticed within 15 s, whenever it happens', () => {
  for (const [want, ...failure] of [['node', 'failed', PROBE_LIMIT_MS], ['node', 'failed', 0], ['login', 'refused', 100]]) {
    for (let cut = 10000; cut < 20000; cut += 100) {
      const [what, at] = firstLoss((now) => (now < cut ? ['answered', 100] : failure));
      assert.equal(what, want);
      assert.ok(at - cut < 15000, `${at - cut} ms`);
    }
  }
});

test('a slow link, a short gap, one refusal and a throttled tab are no loss', () => {
  assert.equal(firstLoss(() => ['answered', 7000]), null);
  assert.equal(firstLoss((now) => [now > 10000 && now < 15000 ? 'failed' : 'answered', 100]), null);
  assert.equal(firstLoss((now) => [now === 3000 ? 'refused' : 'answered', 100]), null);
  assert.equal(firstLoss(() => ['answered', 100], 60000), null);
});

test('an alarm repeats until silenced, and sounds again for a new cause', () => {
  const alarms = new Alarms();
  const [gps, flash, text] = [{ id: 'gps', kind: 'LOST' }, { id: '1', kind: 'FLASH' }, { id: '2', kind: 'MESSAGE' }];
  assert.deepEqual([0, 9000, 10000].map((now) => alarms.update([gps], now)), [gps, undefined, gps]);
  alarms.silence();
  assert.equal(alarms.update([gps], 30000), undefined);
  assert.equal(alarms.update([gps, text, flash], 31000), flash);
  assert.equal(alarms.update([text], 900000), undefined);
  assert.deepEqual([901000, 911000].map((now) => alarms.update([gps], now)), [gps, gps]);
});

test('the store has nothing that burns or has expired, not even as a quote', () => {
  const gone = [{ id: 'b', text: 'secret', burn_s: 5 }, { id: 'e', text: 'secret', expires: new Date(1000).toISOString() }];
  const replies = ['a', 'b', 'e'].map((id) => ({ id: `re ${id}`, reply_to: { id, text: 'secret' } }));
  const chat = excerpt([{ id: 'a', text: 'edited' }, ...replies, ...gone], 1000);
  assert.doesNotMatch(JSON.stringify(chat), /secret/);
  assert.deepEqual(chat.map((m) => m.reply_to?.text), [undefined, 'edited', undefined, undefined]);
});

test('the store is bounded and ordered', () => {
  const many = Array.from({ length: 300 }, (_, i) => ({ id: String(i), place: String(100 + i) }));
  assert.deepEqual([...many, ...many].reverse().reduce(withMessage, []), many.slice(-MAX_MESSAGES));
  assert.deepEqual([0, 4, 7, 100].map((chars) => newest([111, 222, 333], chars)), [[], [333], [222, 333], [111, 222, 333]]);
});
