// @ts-check
// The part of watch mode that is in the first load. The rest is fetched for a user's phone, a watch or a job.
import { recall, retain } from '../lib/local.mjs';
import { onDemand } from '../ui/parts.mjs';

const KEY = 'outrider.watch';
const OWNER = 'outrider.phone';

/** @typedef {'open' | 'locked' | 'ended'} Login */

export const duty = {
  /** The id of whoever is on watch in this tab. */ watcher: '',
  /** The id of the user whose phone this is. */ owner: recall(OWNER) ?? '',
  /** The user for whom alerts, an SOS and a position share go on behind the lock. */
  get user() { return this.watcher || this.owner; },
  /** The page does not know yet whether it is locked. */ starting: true,
  login: /** @type {Login} */ ('locked'),
  /** The state of each job that has not ended. @type {Map<string, string>} */ jobs: new Map(),
  /** Counts the obligations. @type {Record<string, number>} */ open: {},
};

/** @type {typeof import('./watch.mjs') | null} */
let watch = null;
const load = onDemand('../watch/watch.mjs');

/** Also loads the texts again after a change of language. */
export async function superviseDuty() {
  if (!watch && !duty.user && duty.jobs.size === 0) return;
  try {
    watch = await load();
    watch?.update();
  } catch {
    setTimeout(superviseDuty, 3000);
  }
}

/** @param {string} user '' ends the watch */
export function setWatch(user) {
  duty.watcher = user;
  try {
    if (user) sessionStorage.setItem(KEY, user);
    else sessionStorage.removeItem(KEY);
  } catch { /* it lasts until a reload */ }
  superviseDuty();
}

/** @param {string} user '' for a browser that is nobody's phone */
export function setOwner(user) {
  if (user === duty.owner) return;
  if (user || recall(OWNER) === duty.owner) retain(OWNER, user); // or it is of a login in another tab
  duty.owner = user;
  watch?.loginChanged();
  superviseDuty();
}

/** @param {Login} login @param {string} [owner] */
export function setLogin(login, owner = duty.owner) {
  duty.login = login;
  duty.starting = false;
  setOwner(owner);
  watch?.loginChanged();
}

try {
  duty.watcher = sessionStorage.getItem(KEY) ?? '';
} catch { /* the browser stores nothing */ }

addEventListener('outrider:job', (e) => {
  const { job, state } = /** @type {CustomEvent<{job: string, state: string}>} */ (e).detail;
  if (state === 'ended') duty.jobs.delete(job);
  else duty.jobs.set(job, state);
  superviseDuty();
});
