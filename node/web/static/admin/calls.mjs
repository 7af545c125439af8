// @ts-check
// The admin's calls (API.md, "The admin's session, second factor and record").
import { learnClock } from '../lib/i18n.mjs';
import { idleSeconds } from '../lib/idle.mjs';

// Half of the session's token stays with this tab, so that a reload asks for no password. It is
// worth nothing without the other half, a cookie that no script reads.
const KEPT = 'outrider.admin';
const PATIENCE_MS = 120000; // a small board seals for seconds, others before us

/** Why a call did not work. */
export class Refusal extends Error {
  /**
   * @param {string} code
   * @param {string} [message]
   * @param {number} [wait] seconds
   */
  constructor(code, message = '', wait = 0) {
    super(message);
    this.code = code;
    this.wait = wait;
  }
}

/** @type {(cause: unknown, ...codes: string[]) => boolean} */
export const is = (cause, ...codes) => cause instanceof Refusal && codes.includes(cause.code);

/** @typedef {{ password: string, code: string }} Proof */

export const session = {
  token: '',
  network: '',
  /** @type {string[]} */
  roles: [],
  /** Is told that the node knows the session no more. */
  ended: () => {},
};

try {
  session.token = sessionStorage.getItem(KEPT) ?? '';
} catch { /* storage is off: a reload ends the session */ }

/** @param {string} token */
export function keep(token) {
  session.token = token;
  try {
    if (token) sessionStorage.setItem(KEPT, token);
    else sessionStorage.removeItem(KEPT);
  } catch { /* as above */ }
}

/** Whether the admin has all of these roles. */
export const may = (/** @type {string[]} */ ...roles) => roles.every((r) => session.roles.includes(r));
export const mayAll = () => may('issue', 'revoke', 'config', 'federate');

/**
 * @param {string} method
 * @param {string} path
 * @param {object | Blob} [body]
 * @param {string} [code] the second factor
 * @returns {Promise<any>}
 */
export async function call(method, path, body, code = '') {
  const raw = body instanceof Blob;
  const { token } = session;
  const headers = new Headers({ 'X-Outrider': '1', 'Outrider-Idle': String(idleSeconds()) });
  if (token) headers.set('Outrider-Admin', token);
  if (code) headers.set('Outrider-Second', code.replace(/[^ -~]/g, '?'));
  if (body) headers.set('Content-Type', raw ? 'application/octet-stream' : 'application/json');
  const asked = Date.now();
  let response;
  try {
    response = await fetch(`/v1${path}`, {
      method, headers, body: raw ? body : JSON.stringify(body), cache: 'no-store', redirect: 'error', signal: raw ? null : AbortSignal.timeout(PATIENCE_MS),
    });
  } catch {
    throw new Refusal('unreachable');
  }
  learnClock(response.headers.get('Date'), asked);
  const answer = await response.json().catch(() => ({}));
  if (response.ok) return answer;
  const refusal = new Refusal(String(answer.error?.code ?? response.status), String(answer.error?.message ?? ''), Number(response.headers.get('Retry-After')) || 0);
  if (refusal.code === 'no_admin_session' && token === session.token) session.ended();
  throw refusal;
}

export const get = (/** @type {string} */ path) => call('GET', path);

/** Asks what an act would do. */
export const rehearse = (/** @type {string} */ path, /** @type {object} */ body) => call('POST', path, { ...body, dry_run: true });

/**
 * Makes a call that takes the admin password, for which the session stands in unless it was typed.
 * @param {string} path
 * @param {object} body
 * @param {Proof} [proof]
 */
export const signed = (path, body, proof) => call('POST', path, { ...body, admin_password: proof?.password ?? 'session' }, proof?.code);
