// @ts-check
// Locks the page when the user is idle. The node decides when to lock, because another window of
// the same session may be in use. The page decides alone only when the node is unreachable.
import * as api from './lib/api.mjs';
import { idle, isTold } from './lib/idle.mjs';

const MIN_INTERVAL_MS = 1000;
const MAX_INTERVAL_MS = 60000;

/** @type {ReturnType<typeof setTimeout> | undefined} */
let timer;
let checkIdle = async () => {};
let onVisibilityChange = () => {};
let toAccount = false; // the account screen is another document, and needs the session

/**
 * Starts watching a session for idleness, and calls onover() when the session has ended. In that
 * call, `left` is true if the node could not be asked, so the session may have been left open
 * there.
 * @param {{lock_in_s?: number}} session the node's response; without lock_in_s the session never locks
 * @param {(how: {left: boolean}) => void} onover
 */
export function watch({ lock_in_s: seconds }, onover) {
  unwatch();
  if (seconds === undefined) return;
  // Loading the page counts as input, so the full time remains.
  const limit = seconds * 1000;
  const interval = Math.min(MAX_INTERVAL_MS, Math.max(MIN_INTERVAL_MS, limit / 10));
  // The time until which another window keeps the session open.
  let activeUntil = 0;
  const check = async () => {
    if (checkIdle !== check) return; // two checks that overlap leave a timer behind
    clearTimeout(timer);
    if (!isTold() || (idle() >= limit && Date.now() >= activeUntil)) {
      try {
        activeUntil = Date.now() + (await api.session()).lock_in_s * 1000;
      } catch (e) {
        if (checkIdle !== check) return; // the failure concerns an earlier session
        const sessionEnded = e instanceof api.ApiError && Reflect.get(e, 'status') === 401;
        if (sessionEnded || idle() >= limit) {
          onover({ left: !sessionEnded });
          return;
        }
      }
    }
    if (checkIdle === check) timer = setTimeout(check, interval);
  };
  checkIdle = check;
  timer = setTimeout(checkIdle, interval);
}

/** Locks the session at the node. If the node is unreachable, the next page load does so. */
export const now = () => api.call('POST', '/session/lock', { quiet: true, last: true }).catch(() => {});

/**
 * Locks whenever the page is hidden or shown again, as long as wanted() reports that a policy
 * requires it.
 * @type {(wanted: () => unknown, onlocked: () => void) => void}
 */
export function onLeaving(wanted, onlocked) {
  onVisibilityChange = () => {
    if (!wanted() || (toAccount && document.hidden)) return;
    now();
    onlocked();
  };
}

/** Stops watching the session. */
export function unwatch() {
  clearTimeout(timer);
  checkIdle = async () => {};
  onVisibilityChange = () => {};
}

document.addEventListener('click', (e) => { toAccount = e.target instanceof Element && e.target.closest('a[href$="#account"], a[href$="#sheet"]') !== null; });
document.addEventListener('visibilitychange', () => onVisibilityChange());
// Timers fire late after the device has slept, so check as soon as the page is visible again.
document.addEventListener('visibilitychange', () => { if (!document.hidden) checkIdle(); });
