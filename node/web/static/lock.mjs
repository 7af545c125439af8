// @ts-check
// A page that is left open locks itself. The node decides: another window of the
// same session may be in use. Only when it cannot be asked does the page decide.
import * as api from './lib/api.mjs';
import { idle, isTold } from './lib/idle.mjs';

const SHORTEST_MS = 1000;
const LONGEST_MS = 60000;

/** @type {ReturnType<typeof setTimeout> | undefined} */
let timer;
let look = async () => {};
let leave = () => {};
let toAccount = false; // the account screen is another document, and needs the session

/**
 * Watches over a session. onover is called when it is over; left says that the
 * node could not be asked.
 * @param {{lock_in_s?: number}} session as the node answered; without lock_in_s it is never locked
 * @param {(how: {left: boolean}) => void} onover
 */
export function watch({ lock_in_s: seconds }, onover) {
  unwatch();
  if (seconds === undefined) return;
  const limit = seconds * 1000; // whoever loads the page has touched it: all of the time is left
  const every = Math.min(LONGEST_MS, Math.max(SHORTEST_MS, limit / 10));
  let elsewhere = 0; // until when another window keeps the session open
  look = async () => {
    clearTimeout(timer);
    if (!isTold() || (idle() >= limit && Date.now() >= elsewhere)) {
      try {
        elsewhere = Date.now() + (await api.session()).lock_in_s * 1000;
      } catch (e) {
        const gone = e instanceof api.ApiError && Reflect.get(e, 'status') === 401;
        if (gone || idle() >= limit) {
          onover({ left: !gone });
          return;
        }
      }
    }
    timer = setTimeout(look, every);
  };
  timer = setTimeout(look, every);
}

/** Locks the session at the node. If that is out of reach, the next load of the page does. */
export const now = () => api.call('POST', '/session/lock', { quiet: true, last: true }).catch(() => {});

/** Locks whenever the page is left or returned to, while a policy wants that. @type {(wanted: () => unknown, onlocked: () => void) => void} */
export function onLeaving(wanted, onlocked) {
  leave = () => {
    if (!wanted() || (toAccount && document.hidden)) return;
    now();
    onlocked();
  };
}

/** Ends the watch. */
export function unwatch() {
  clearTimeout(timer);
  look = async () => {};
  leave = () => {};
}

document.addEventListener('click', (e) => { toAccount = e.target instanceof Element && e.target.closest('a[href$="#account"]') !== null; });
document.addEventListener('visibilitychange', () => leave());
// A device that slept wakes with its timers late.
document.addEventListener('visibilitychange', () => { if (!document.hidden) look(); });
