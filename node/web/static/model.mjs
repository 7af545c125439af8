// How what the page knows is kept true: a snapshot by HTTP, then events.
// After every gap (a stream that ended, a node that restarted) the snapshot is
// taken again, so a lost event can delay the page but never leave it wrong.
// Screens import this module; its parts are in model/.
import * as api from './lib/api.mjs';
import { stream } from './lib/events.mjs';
import { now } from './lib/i18n.mjs';
import { drop, dropMessage, onMessage, takeRow } from './model/messages.mjs';
import { refresh, refreshers, soon } from './model/refresh.mjs';
import { conversationIn } from './model/rows.mjs';
import { blank, changed, happen, state } from './model/state.mjs';

export { act, drop, dropMessage, sent, stuck, take, takeRow } from './model/messages.mjs';
export { loadOlderFiles, refresh, soon } from './model/refresh.mjs';
export { conversationIn, loud, unread } from './model/rows.mjs';
export * from './model/sending.mjs';
export { changed, isOwn, on, state } from './model/state.mjs';
export { extend, held, moveTo } from './model/threads.mjs';

const POLL_MS = 5000;
const STATUS_MS = 30000;

// ---- session ---------------------------------------------------------------

let live = null;
let poll = 0;
let statusTimer = 0;

/** Takes the session of an answer and starts to follow the node. A copy from the phone's store is shown until it answers. */
export async function begin(session, copy) {
  if (state.me && state.me.id !== session.user_id) forget();
  state.me = { id: session.user_id, name: session.name };
  if (copy) Object.assign(state, copy, { connection: 'down' });
  changed('session');
  if (copy) follow();
  else await refresh().finally(follow); // a node that went away meanwhile is followed too: it comes back
}

/** Drops everything that belongs to a user. */
export function forget() {
  halt();
  Object.assign(state, blank(), { version: state.version });
  changed('forgotten', 'session', 'conversations', 'thread', 'users', 'nodes', 'contacts', 'files', 'failures', 'connection', 'status');
}

/** Drops what a user could read, keeps what was typed: the page is locked. */
export function lock() {
  halt();
  const { me, drafts, version } = state;
  Object.assign(state, blank(), { me, drafts, version });
  changed('forgotten');
}

/** Stops following, keeps what is shown and typed: the session is gone, the user may come back. */
export function halt() {
  live?.stop();
  live = null;
  clearInterval(poll);
  clearInterval(statusTimer);
  poll = 0;
}

export const logout = () => {
  halt();
  api.whenSessionGone(() => {}); // what is still on its way finds no session, and that is meant
  return api.logout().then(() => true, () => false); // the next load repeats one that the node has missed
};

// ---- following the node ----------------------------------------------------

function follow() {
  halt();
  live = stream(api.eventsURL, { onOpen, onEvent, onDown, onGone: () => gone() });
  statusTimer = setInterval(() => refreshers.status().catch(() => {}), STATUS_MS);
}

let gone = () => {};
/** Is called when the session has ended on the node. */
export function whenGone(fn) {
  gone = () => { halt(); fn(); };
  api.whenSessionGone(gone);
}

function setConnection(value) {
  if (state.connection === value) return;
  state.connection = value;
  changed('connection');
}

function onOpen(resumed = false) {
  clearInterval(poll);
  poll = 0;
  state.copiedAt = null;
  setConnection('live');
  api.reportClock().catch(() => {}); // the node works without it
  refresh().catch(() => {}); // covers whatever the gap swallowed
  tell('reset', { resumed }); // if it cannot resume, the node sends 'reset' too
}

// The times that the page holds are by the old clock, so an emergency would look expired.
api.whenClockSteps(() => { if (live && state.connection === 'live') onOpen(); });

function onDown() {
  if (state.connection === 'live') {
    state.copiedAt = new Date(now()).toISOString();
    setConnection('connecting');
  }
  if (poll) return;
  const answers = () => { // without poll, the stream has reopened since
    if (!poll) return;
    if (state.connection === 'down') poke();
    state.copiedAt = new Date(now()).toISOString();
    setConnection('polling');
  };
  const tick = () => refresh().then(answers, (e) => {
    if (!poll) return;
    state.nodeLocked = e.code === 'storage_locked';
    setConnection('down');
    changed('status');
  });
  poll = setInterval(tick, POLL_MS);
  tick();
}

/** Tries to reach the node at once. */
export const poke = () => live?.poke();

/** Replaces a stream that may have died without an error. */
export const reconnect = () => { if (live) follow(); };

/** Shows the node as down before the stream has timed out. */
export function unreachable() {
  if (!live || state.connection === 'down') return;
  state.copiedAt ??= new Date(now()).toISOString();
  setConnection('down');
  follow();
}

const listeners = new Set();

/**
 * Calls fn with each event of the node once it is taken, and with 'reset' after each gap. Returns a function that ends it.
 * @param {(type: string, data: any) => void} fn
 */
export function listen(fn) {
  listeners.add(fn);
  return () => { listeners.delete(fn); };
}

const tell = (type, data) => listeners.forEach((fn) => queueMicrotask(() => fn(type, data))); // one that fails ends no stream

function onEvent(event) {
  let data;
  try {
    data = JSON.parse(event.data) ?? {};
  } catch {
    return; // an event we cannot read is as good as lost; the next refresh repairs it
  }
  switch (event.type) {
    case 'message': case 'state': case 'file': onMessage(event.type, data); break;
    case 'banner': setBanner(data.banner ?? data); break;
    case 'contact': soon('users'); break;
    case 'room': onRoom(data); break;
    case 'marks': onMarks(data); break;
    case 'read': takeRow(data.row); if (data.row?.id === state.open) soon('thread'); break;
    case 'link': ['nodes', 'contacts', 'status'].filter((part) => state[part]).forEach(soon); break;
    case 'call': onCall(data); break;
    case 'archive': soon('archive'); break;
    case 'policy': refresh().catch(() => {}); break; // what is withheld may be free now, or the other way round
    case 'reset': refresh().catch(() => {}); break; // the node no longer has the events in between
    default: // hello, and what a later version may tell
  }
  tell(event.type, data);
}

/** Without a row a room is not in the list yet, or no longer. */
function onRoom(data) {
  const listed = conversationIn(data.in);
  if (data.row || listed) takeRow(data.row, { newest: !listed });
  changed('rooms');
}

function onMarks(data) {
  if (data.deleted) dropMessage(data.deleted);
  if (data.emptied) {
    drop((m) => m.in === data.in);
    soon('thread'); // what is still on its way stays
    soon('failures');
  }
  takeRow(data.row);
}

/** A call changed; one that is over is told once and then gone. */
function onCall(c) {
  if (!c || typeof c.id !== 'string') return;
  happen(() => {
    state.calls = [...(state.calls ?? []).filter((x) => x.id !== c.id && !CALL_OVER.includes(x.state)), c];
    changed('calls');
  });
}

const CALL_OVER = ['ended', 'declined', 'missed', 'cancelled', 'failed'];

function setBanner(b) {
  if (typeof b.state !== 'string') return;
  happen(() => { state.banner = b; });
  changed('status');
}

/** The group whose policy forbids the user a thing ('files', 'location', or another switch that is off), or ''. */
export const forbidden = (what) => {
  const s = state.policy?.switches?.[what];
  const set = state.policy?.switches?.settings?.[what];
  return s?.allowed === false || set?.value === 'off' ? String((s ?? set).group ?? '') || '?' : '';
};

/** Says that the user compared somebody's key, or has taken note of it. */
export async function trust(user, verified) {
  await api.trust(user.id, user.fingerprint, verified);
  await refreshers.users();
}
