// @ts-check
// The admin page's API client and session state. See API.md, "The admin's session, second factor
// and record".
import { learnClock } from '../lib/i18n.mjs';
import { idleSeconds } from '../lib/idle.mjs';

// The session token has two halves. One is kept in this tab's session storage, so that a reload
// needs no password. That half is useless without the other, which is a cookie that scripts cannot
// read.
const TOKEN_KEY = 'outrider.admin';
const TIMEOUT_MS = 120000; // A small board takes seconds to encrypt, and other requests may be queued ahead.

/** The error of a failed API call. Its `code` is the API's error code, or 'unreachable'. */
export class Refusal extends Error {
  /**
   * @param {string} code
   * @param {string} [message]
   * @param {number} [wait] seconds until a retry is allowed
   */
  constructor(code, message = '', wait = 0) {
    super(message);
    this.code = code;
    this.wait = wait;
  }
}

/**
 * Reports whether the error `cause` is a Refusal with one of the codes.
 * @type {(cause: unknown, ...codes: string[]) => boolean}
 */
export const is = (cause, ...codes) => cause instanceof Refusal && codes.includes(cause.code);

/**
 * The admin password and, if required, the 2FA code.
 * @typedef {{ password: string, code: string }} Proof
 */

export const session = {
  token: '',
  network: '',
  /** @type {string[]} */
  roles: [],
  /** Called when the node no longer knows the session. */
  ended: () => {},
};

try {
  session.token = sessionStorage.getItem(TOKEN_KEY) ?? '';
} catch { /* storage is off: a reload ends the session */ }

/**
 * Stores the session token. An empty token clears it.
 * @param {string} token
 */
export function keep(token) {
  session.token = token;
  try {
    if (token) sessionStorage.setItem(TOKEN_KEY, token);
    else sessionStorage.removeItem(TOKEN_KEY);
  } catch { /* as above */ }
}

/** Whether the admin has all of these roles. */
export const may = (/** @type {string[]} */ ...roles) => roles.every((r) => session.roles.includes(r));
export const mayAll = () => may('issue', 'revoke', 'config', 'federate');

/**
 * Sends a request to /v1 and returns the JSON response. Throws a Refusal on failure.
 * @param {string} method
 * @param {string} path
 * @param {object | Blob} [body]
 * @param {string} [code] the 2FA code
 * @returns {Promise<any>}
 */
export async function call(method, path, body, code = '') {
  const isBlob = body instanceof Blob;
  const takesMinutes = isBlob || path === '/updates';
  const { token } = session;
  const headers = new Headers({ 'X-Outrider': '1', 'Outrider-Idle': String(idleSeconds()), 'Outrider-Time': new Date().toISOString() });
  if (token) headers.set('Outrider-Admin', token);
  if (code) headers.set('Outrider-Second', code.replace(/[^ -~]/g, '?'));
  if (body) headers.set('Content-Type', isBlob ? 'application/octet-stream' : 'application/json');
  const sentAt = Date.now();
  let response;
  try {
    response = await fetch(`/v1${path}`, {
      method, headers, body: isBlob ? body : JSON.stringify(body), cache: 'no-store', redirect: 'error', signal: takesMinutes ? null : AbortSignal.timeout(TIMEOUT_MS),
    });
  } catch {
    throw new Refusal('unreachable');
  }
  learnClock(response.headers.get('Date'), sentAt);
  const answer = await response.json().catch(() => ({}));
  if (response.ok) return answer;
  const refusal = new Refusal(String(answer.error?.code ?? response.status), String(answer.error?.message ?? ''), Number(response.headers.get('Retry-After')) || 0);
  if (refusal.code === 'no_admin_session' && token === session.token) session.ended();
  throw refusal;
}

export const get = (/** @type {string} */ path) => call('GET', path);

/** Sends a POST as a dry run: the node reports what it would do and changes nothing. */
export const rehearse = (/** @type {string} */ path, /** @type {object} */ body) => call('POST', path, { ...body, dry_run: true });

/**
 * Sends a POST that needs the admin password. If `proof` is omitted, the request asks the node to
 * accept the session in place of the password.
 * @param {string} path
 * @param {object} body
 * @param {Proof} [proof]
 */
export const signed = (path, body, proof) => call('POST', path, { ...body, admin_password: proof?.password ?? 'session' }, proof?.code);
