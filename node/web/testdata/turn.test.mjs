import assert from 'node:assert/strict';
import test from 'node:test';
import { register } from 'node:module';

// The modules of a Turn and its panel that need a browser are replaced. They report to `page`.
const FAKES = {
  '../lib/idle.mjs': 'export const touched = () => {};',
  '../model.mjs': 'export const changed = () => {}, on = () => {}, conversationIn = () => {}, state = { get archive() { return page.archive; } };',
  '../keep/outbox.mjs': `
    export const addFile = (to, file, how) => { page.notes += how.held ? 0 : 1; return 'note'; };
    export const release = () => { page.notes++; }, hide = () => {}, remove = () => { page.removed = true; };`,
  '../voice/nets.mjs': 'export const FRAME_S = 0.06, kept = {}, save = () => {};',
  '../voice/note.mjs': 'export const noteOf = () => ({}), minutes = () => {};',
  '../voice/play.mjs': 'export const stopPlaying = () => {};',
  '../ui/parts.mjs': `export const PRECEDENCES = [], nameText = (who) => who.id;
    export const dialog = () => {}, iconButton = () => {}, name = () => {}, percentText = () => {};`,
  '../lib/dom.mjs': `
    export const replace = (node, ...parts) => { node.textContent = parts.map((p) => p?.textContent ?? p ?? '').join(''); };
    export const h = (tag, first) => {
      const node = { textContent: typeof first === 'string' ? first : '', classList: { toggle() {} }, addEventListener() {}, setAttribute() {} };
      if (first?.id === 'net-state') page.statusLine = node;
      return node;
    };
    export const reconcile = () => {}, svg = () => {};`,
  '../lib/icons.mjs': 'export const icon = () => {};',
  '../lib/i18n.mjs': 'export const clock = () => {}, t = (key, values) => (values?.names ? key + " " + values.names : key);',
  '../keep/looks.mjs': 'export const glyph = () => {};',
  './keys.mjs': 'export const holdable = () => {};',
  './nets.mjs': 'export const choose = () => {}, maySpeak = () => true, nets = new Map(), now = { get turn() { return page.turn; } };',
  './net.mjs': 'export const hex = () => "spurt", placeOf = () => {};',
  './opus.mjs': 'export class Encoder { encode(frame) { return frame; } close() {} }',
  './player.mjs': 'export const hush = () => {}, ALERT = 2;',
  './sound.mjs': `export const tone = () => {}, capture = async (onFrame) => { page.onFrame = onFrame; return () => {}; };
    export const withheld = () => false, microphoneLost = () => false;`,
};
const source = (text) => `data:text/javascript,${encodeURIComponent(text)}`;
const urls = Object.fromEntries(Object.entries(FAKES).map(([name, text]) => [name, source(text)]));
register(source(`const urls = ${JSON.stringify(urls)};
  export const resolve = (name, context, next) => next(urls[name] ?? name, context);`));
globalThis.addEventListener = () => {};
const { Turn } = await import('../static/ptt/speak.mjs');
const { panel } = await import('../static/ptt/panel.mjs');
const { Missed } = await import('../static/ptt/missed.mjs');

const settle = () => new Promise(setImmediate);

/** Has alice speak live to a group with bob and carol, and release the button. */
async function speak(t, listeners, archive) {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'] });
  t.mock.method(performance, 'now', () => Date.now());
  const page = { notes: 0, removed: false, archive, said: [] };
  globalThis.page = page;
  const net = {
    user: 'alice', connected: true, spoken: new Map(), members: ['alice', 'bob', 'carol'].map((user) => ({ user })),
    listens: (user) => listeners.includes(user), say: (command) => page.said.push(command),
    missed: new Missed(), player: { history: [] }, floor: {},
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
  page.turn = turn;
  const paint = panel({ dataset: {} }, net);
  const status = () => {
    paint();
    return page.statusLine.textContent;
  };
  return { page, net, tell, outcome, status };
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

test('the status says that all have heard, although an archive gets a note', async (t) => {
  const { tell, status } = await speak(t, ['bob', 'carol'], { readers: ['archive'] });
  tell({ type: 'heard', users: ['bob', 'carol'] });
  assert.equal(status(), 'net.end.heard');
});

test('the names are shown although the speaker has pressed again', async (t) => {
  const { page, net, tell, status } = await speak(t, ['bob', 'carol']);
  tell({ type: 'heard', users: ['bob'] });
  page.turn = { net, speaking: true, state: 'live', missed: [] };
  t.mock.timers.tick(10000);
  assert.equal(status(), 'net.you');
  t.mock.timers.tick(20000);
  Object.assign(page.turn, { speaking: false, state: 'waiting' });
  assert.equal(status(), 'net.end.missed carol');
  t.mock.timers.tick(6000);
  assert.equal(status(), 'net.listening');
  assert.deepEqual(net.missed.members, [{ user: 'carol' }]);
});

test('the names return after an answer has covered them', async (t) => {
  const { net, status } = await speak(t, ['bob', 'carol']);
  t.mock.timers.tick(10000);
  assert.equal(status(), 'net.end.missed bob, carol');
  t.mock.timers.tick(100);
  Object.assign(net, { floor: { user: 'bob' }, member: () => ({}) });
  assert.equal(status(), 'net.speaks');
  t.mock.timers.tick(20000);
  net.floor = {};
  assert.equal(status(), 'net.end.missed bob, carol');
  t.mock.timers.tick(5900);
  assert.equal(status(), 'net.listening');
});

test('a later result replaces only names that were shown', () => {
  const missed = new Missed();
  missed.record([{ user: 'bob' }], 0);
  missed.record([{ user: 'carol' }], 1000);
  assert.deepEqual(missed.members, [{ user: 'carol' }, { user: 'bob' }]);
  missed.show(2000);
  missed.record([], 9000);
  assert.deepEqual(missed.members, []);
});
