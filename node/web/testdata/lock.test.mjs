import assert from 'node:assert/strict';
import test from 'node:test';
import { setImmediate as settled } from 'node:timers/promises';

globalThis.addEventListener = () => {};
globalThis.document = new EventTarget();
const lock = await import('../static/lock.mjs');

/** Watches a session until its check asks the node. Returns the function that answers its requests. */
function checkInFlight(t, onover) {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'], now: Date.now() });
  const status = Promise.withResolvers();
  const fetch = t.mock.method(globalThis, 'fetch', async () => Response.json({}, { status: await status.promise }));
  t.after(lock.unwatch);
  lock.watch({ lock_in_s: 10 }, onover);
  t.mock.timers.tick(11000);
  assert.equal(fetch.mock.callCount(), 1);
  return (code) => {
    status.resolve(code);
    return settled();
  };
}

test('a refused check locks the page', async (t) => {
  const onover = t.mock.fn();
  const answer = checkInFlight(t, onover);
  await answer(401);
  assert.deepEqual(onover.mock.calls.map((c) => c.arguments), [[{ left: false }]]);
});

test('a check that is refused after the next login does not lock the page', async (t) => {
  const onover = t.mock.fn();
  const answer = checkInFlight(t, onover);
  lock.watch({ lock_in_s: 10 }, onover);
  await answer(401);
  assert.equal(onover.mock.callCount(), 0);
});

test('overlapping checks of an earlier session do not stop those of the next', async (t) => {
  const answer = checkInFlight(t, () => {});
  globalThis.document.dispatchEvent(new Event('visibilitychange'));
  await answer(200);
  const onover = t.mock.fn();
  lock.watch({ lock_in_s: 20 }, onover);
  globalThis.fetch.mock.mockImplementation(() => Promise.reject(new Error('unreachable')));
  for (let second = 0; second < 20 && onover.mock.callCount() === 0; second++) {
    t.mock.timers.tick(1000);
    await settled();
  }
  assert.deepEqual(onover.mock.calls.map((c) => c.arguments), [[{ left: true }]]);
});
