// The node's HTTP API as functions. Paths and shapes are those of API.md.
import { learnClock } from './i18n.mjs';
import { idleSeconds } from './idle.mjs';

const BASE = '/v1';
const TIMEOUT_MS = 20000;

/**
 * Why a call did not work. code is the node's stable code, or 'unreachable'
 * when no answer came; message and hint are the node's English prose.
 */
export class ApiError extends Error {
  constructor(status, code, message = '', hint = '', retryAfter = 0, body = null) {
    super(message || code);
    Object.assign(this, { status, code, hint, retryAfter, body });
  }
}

let onSessionGone = () => {};
let sessions = 0; // counts logins

/** Is called whenever the node says that there is no session (any more). */
export function whenSessionGone(fn) {
  onSessionGone = fn;
}

let onClockStep = () => {};
/** Sets what is called when the node's clock has stepped. @param {() => void} fn */
export function whenClockSteps(fn) {
  onClockStep = fn;
}

/** Reports whether a request has failed because the node does not run, or is out of reach. */
export const isAway = (e) => e.code === 'unreachable' || e.code === 'storage_locked';

let onOutcome = () => {};
/** Sets what is called after each request, with its error or null. @param {(error: any) => void} fn */
export function afterEachCall(fn) {
  onOutcome = fn;
}

/** Tells it for a request that did not go through call. */
export const sessionGone = () => onSessionGone();

/** The error of an answer that refuses. */
export function refusal(status, body, retryAfter) {
  const e = body?.error ?? {};
  const wait = Number(retryAfter);
  return new ApiError(status, String(e.code || `http_${status}`), String(e.message || ''), String(e.hint || ''),
    Number.isFinite(wait) && wait > 0 ? Math.min(wait, 86400) : 0, body);
}

const failure = async (response) => refusal(response.status, await response.json().catch(() => null), response.headers.get('Retry-After'));

/** What every request says. With user it holds only in that user's session: another tab may have logged in anew. */
export const headersFor = (user) => ({ Accept: 'application/json', 'X-Outrider': '1', 'Outrider-Rooms': '1', 'Outrider-Idle': String(idleSeconds()), ...(user && { 'Outrider-User': user }) });

/**
 * @param {string} method
 * @param {string} path
 * @param {{body?: any, quiet?: boolean, once?: string, last?: boolean, user?: string, signal?: AbortSignal}} [how] signal: ends it in place of the usual limit
 */
export function call(method, path, how = {}) {
  const outcome = request(method, path, how);
  outcome.then(() => onOutcome(null), onOutcome);
  return outcome;
}

async function request(method, path, { body, quiet, once, last, user, signal }) {
  const [mine, asked] = [sessions, Date.now()];
  const headers = headersFor(user);
  if (once) headers['Idempotency-Key'] = once;
  if (body !== undefined) headers['Content-Type'] = 'application/json';
  let response;
  try {
    response = await fetch(BASE + path, {
      method, headers, credentials: 'same-origin', cache: 'no-store', redirect: 'error', keepalive: last === true,
      body: body === undefined ? undefined : JSON.stringify(body),
      signal: signal ?? AbortSignal.timeout(TIMEOUT_MS),
    });
  } catch (cause) {
    throw new ApiError(0, 'unreachable', String(cause));
  }
  const stepped = learnClock(response.headers.get('Date'), asked);
  if (stepped) onClockStep();
  if (!response.ok) {
    const e = await failure(response);
    if (e.status === 401 && !quiet && mine === sessions) onSessionGone(); // of an earlier session it says nothing
    throw e;
  }
  if (response.status === 204) return null;
  try {
    return await response.json();
  } catch (cause) {
    throw new ApiError(response.status, 'unreachable', String(cause)); // cut off in the middle
  }
}

/**
 * A name for one act of sending. Browsers repeat a request by themselves when a
 * connection closes without an answer, and people press Send again; under the
 * same name a node takes a message once.
 */
export const newKey = () => Array.from(crypto.getRandomValues(new Uint8Array(16)), (b) => b.toString(16).padStart(2, '0')).join('');

/** A list answer is an array, or an object that holds it under name. */
function listed(answer, name) {
  const l = Array.isArray(answer) ? answer : answer?.[name];
  return Array.isArray(l) ? l : [];
}

const id = encodeURIComponent;
export const query = (o) => {
  const q = new URLSearchParams();
  for (const [k, v] of Object.entries(o)) if (v !== undefined && v !== null && v !== '') q.set(k, String(v));
  const s = q.toString();
  return s && `?${s}`;
};

export const status = (quiet = false) => call('GET', '/status', { quiet });
export const session = () => call('GET', '/session', { quiet: true });
/** With a signal, which limits its time, it is the login of a visitor from another node. */
export const login = async (user, password, signal) => {
  const session = await call('POST', signal ? '/linking/visit' : '/session', { body: { user, password }, quiet: true, signal });
  sessions++;
  return session;
};
/** Tells the node what this device's own clock shows, for a node without a better source. */
export const reportClock = () => call('POST', '/clock/phone', { body: { now: new Date().toISOString() }, quiet: true });
export const logout = () => call('DELETE', '/session', { quiet: true });
export const users = () => call('GET', '/users').then((answer) => ({ users: listed(answer, 'users'), announcements: answer?.announcements ?? [] }));
export const trust = (user, fingerprint, verified) => call('POST', `/users/${id(user)}/key`, { body: { fingerprint, verified } });
export const verify = (user, fingerprint, step) => call('POST', `/users/${id(user)}/verify`, { body: { fingerprint, step } });
export const release = (user) => call('POST', `/users/${id(user)}/release`);
export const peers = async () => listed(await call('GET', '/peers'), 'peers');
export const links = async () => listed(await call('GET', '/links'), 'links');
export const contacts = async () => listed(await call('GET', '/contacts'), 'contacts');
export const conversations = async () => listed(await call('GET', '/conversations'), 'conversations');
/** A page of a conversation, the newest last: {messages, more}. */
export const messages = async (conversation, before, limit) => {
  const answer = await call('GET', `/conversations/${id(conversation)}/messages${query({ before, limit })}`);
  return { messages: listed(answer, 'messages'), more: answer?.more === true };
};
/** A page of the files of all conversations, the newest first: {messages, more}. */
export const files = async (before, limit) => {
  const answer = await call('GET', `/files${query({ before, limit })}`);
  return { messages: listed(answer, 'messages'), more: answer?.more === true };
};
/** A call to /rooms, or to one of them, or to a change of it. */
export const rooms = (method, to, change = '', body = /** @type {object | undefined} */ (undefined), once = '') => call(method, ['/rooms', id(to), change].filter(Boolean).join('/'), { body, once });
export const failures = async () => listed(await call('GET', '/failures'), 'messages');
export const message = (m) => call('GET', `/messages/${id(m)}`);
export const why = (m) => call('GET', `/messages/${id(m)}/why`);
export const retry = (m) => call('POST', `/messages/${id(m)}/retry`);
export const recall = (m) => call('POST', `/messages/${id(m)}/recall`);
export const requestFile = (m) => call('POST', `/files/${id(m)}/request`);
/** The rate in bit/s of the slowest radio on the way to a conversation, or 0 if none is known. */
export const pathRate = (/** @type {string} */ to) => call('GET', `/files/path${query({ in: to })}`, { quiet: true }).then((path) => Number(path.rate_bps) || 0, () => 0);
export const dismiss = (m) => call('POST', `/messages/${id(m)}/dismiss`);
export const read = (m) => call('POST', `/messages/${id(m)}/read`);
export const send = (draft, once) => call('POST', '/messages', { body: draft, once });
/** Where the node is: {state, fix}; fix is null when it does not know. */
export const policy = () => call('GET', '/policy');
/** Who archives what this user says: {readers, refused}. */
export const archive = () => call('GET', '/archive');
export const position = () => call('GET', '/position');
/** Positions of others: the live one of each, and those of the last day. */
export const places = async () => listed(await call('GET', '/locations'), 'messages');
export const liveShares = async () => listed(await call('GET', '/locations/live'), 'shares');
export const shareLive = (draft) => call('POST', '/locations/live', { body: draft });
export const stopLive = (to) => call('DELETE', `/locations/live${query({ in: to })}`);
export const sendLocation = (draft, once) => call('POST', '/locations', { body: draft, once });
/** The calls that run or ring: each {id, with, outgoing, state, ...}. */
export const calls = async () => listed(await call('GET', '/calls'), 'calls');
/** One step of a call, to POST /calls + path. last: the page goes away and waits for no answer. */
export const callStep = (path, body, last = false) => call('POST', `/calls${path}`, { body, last });
export const fileURL = (m) => `${BASE}/files/${id(m)}`;
export const eventsURL = `${BASE}/events`;

/** A complete file's bytes as a Blob of at most limit bytes. */
export const fileBlob = async (m, limit) => {
  const response = await fetch(fileURL(m), { credentials: 'same-origin', headers: { 'X-Outrider': '1' }, signal: AbortSignal.timeout(120000) })
    .catch((cause) => { throw new ApiError(0, 'unreachable', String(cause)); });
  if (!response.ok) throw await failure(response);
  const blob = await response.blob();
  if (blob.size > limit) throw new ApiError(0, 'too_large');
  return blob;
};
