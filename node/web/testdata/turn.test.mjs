import assert from 'node:assert/strict';
import test from 'node:test';
import { register } from 'node:module';

// The modules of a Turn that need a browser are replaced. They report to `page`.
const FAKES = {
  '../lib/idle.mjs': 'export const touched = () => {};',
  '../model.mjs': 'export const changed = () => {}, state = { get archive() { return page.archive; } };',
  '../keep/outbox.mjs': `
    export const addFile = (to, file, how) => { page.notes += how.held ? 0 : 1; return 'note'; };
    export const release = () => { page.notes++; }, hide = () => {}, remove = () => { page.removed = true; };`,
  '../voice/nets.mjs': 'export const FRAME_S = 0.06;',
  '../voice/note.mjs': 'export const noteOf = () => ({});',
  '../voice/play.mjs': 'export const stopPlaying = () => {};',
  '../ui/parts.mjs': 'export const PRECEDENCES = [];',
  './net.mjs': 'export const hex = () => "spurt", placeOf = () => {};',
  './opus.mjs': 'export class Encoder { encode(frame) { return frame; } close() {} }',
  './player.mjs': 'export const hush = () => {};',
  './sound.mjs': 'export const tone = () => {}, capture = async (onFrame) => { page.onFrame = onFrame; return () => {}; };',
};
const source = (text) => `data:text/javascript,${encodeURIComponent(text)}`;
const urls = Object.fromEntries(Object.entries(FAKES).map(([name, text]) => [name, source(text)]));
register(source(`const urls = ${JSON.stringify(urls)};
  export const resolve = (name, context, next) => next(urls[name] ?? name, context);`));
globalThis.addEventListener = () => {};
const { Turn } = await import('../static/ptt/speak.mjs');

const settle = () => new Promise(setImmediate);

/** Has alice speak live to a group with bob and carol, and release the button. */
async function speak(t, listeners, archive) {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const page = { notes: 0, removed: false, archive, said: [] };
  globalThis.page = page;
  const net = {
    user: 'alice', connected: true, spoken: new Map(), members: ['alice', 'bob', 'carol'].map((user) => ({ user })),
    listens: (user) => listeners.includes(user), say: (command) => page.said.push(command),
  };
  const turn = new Turn(net, 0);
  await settle();
  const tell = net.spoken.get(turn.id);
  tell({ type: 'granted' });
  for (let i = 0; i < 10; i++) page.onFrame(new Uint8Array(45));
  turn.release();
  t.mock.timers.tick(200);
  await settle();
  const outcome = () => ({ state: turn.state, notes: page.notes, missed: turn.missed.map((m) => m.user) });
  return { page, tell, outcome };
}

test('no note is sent if all confirm', async (t) => {
  const { page, tell, outcome } = await speak(t, ['bob', 'carol']);
  tell({ type: 'heard', users: ['bob'] });
  tell({ type: 'heard', users: ['carol'] });
  assert.deepEqual(outcome(), { state: 'heard', notes: 0, missed: [] });
  assert.ok(page.removed);
});

test('a listener who does not confirm is named, and gets the note', async (t) => {
  const { tell, outcome } = await speak(t, ['bob', 'carol']);
  tell({ type: 'heard', users: ['bob'] });
  assert.deepEqual(outcome(), { state: 'waiting', notes: 0, missed: [] });
  t.mock.timers.tick(10000);
  assert.deepEqual(outcome(), { state: 'noted', notes: 1, missed: ['carol'] });
});

test('the note for an absent member goes at once, and the listeners are still asked', async (t) => {
  const { page, tell, outcome } = await speak(t, ['bob']);
  assert.deepEqual(page.said.at(-1), { type: 'release', whole: true });
  assert.deepEqual(outcome(), { state: 'waiting', notes: 1, missed: [] });
  tell({ type: 'heard', users: ['bob'] });
  assert.deepEqual(outcome(), { state: 'noted', notes: 1, missed: ['carol'] });
});

test('a listener who leaves is not waited for', async (t) => {
  const listeners = ['bob', 'carol'];
  const { tell, outcome } = await speak(t, listeners);
  tell({ type: 'heard', users: ['bob'] });
  listeners.pop();
  tell({ type: 'people' });
  assert.deepEqual(outcome(), { state: 'noted', notes: 1, missed: ['carol'] });
});

test('an archive gets its note although all confirm', async (t) => {
  const { page, tell, outcome } = await speak(t, ['bob', 'carol'], { readers: ['archive'] });
  assert.equal(page.notes, 1);
  tell({ type: 'heard', users: ['bob', 'carol'] });
  assert.deepEqual(outcome(), { state: 'noted', notes: 1, missed: [] });
  assert.ok(!page.removed);
});
