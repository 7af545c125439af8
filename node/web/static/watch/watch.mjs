// @ts-check
// Sounds the alerts of a locked page. During a watch or a job it also keeps the screen on, and sounds when something is lost.
import * as api from '../lib/api.mjs';
import { addWords, t } from '../lib/i18n.mjs';
import { changed, on, reconnect, state, unreachable } from '../model.mjs';
import { notify, withdraw, WATCH_TAG } from '../alerts/notify.mjs';
import { askForSound, signal } from '../alerts/signal.mjs';
import { keep } from '../ui/keeping.mjs';
import { placeModules, styles } from '../ui/parts.mjs';
import { Alarms, Contact, PROBE_LIMIT_MS, TICK_MS } from './alarms.mjs';
import { keepAwake } from './awake.mjs';
import { showBar, titleOf } from './bar.mjs';
import { duty, setOwner, setWatch } from './load.mjs';

/** @typedef {import('./alarms.mjs').Alarm} Alarm */

export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('watch-styles', new URL('./watch.css', import.meta.url).pathname),
]);

const SIGNALLED_ONCE = ['UNCONFIRMED', 'ALL_CLEAR']; // on an open page, by obligations/

const alarms = new Alarms();
let contact = new Contact();
/** @type {Alarm[]} what the node has for the user, without content */
let waiting = [];
/** @type {string[]} alerts that the open page has dealt with, and for which the node has no read state */
let opened = [];
/** What the lock or the session's end has stopped: everything, or only push-to-talk. @type {'' | 'login' | 'talk'} */
let interrupted = '';
let ownerIsServed = false; // the node has listed alerts for this phone, so its user relies on them
let timer = 0;

const jobsGoOn = () => duty.login === 'open' || Boolean(duty.user);

/** Whether losing the node sounds an alarm. A call reports its connection itself. */
const needsNode = () => Boolean(duty.watcher) || (jobsGoOn() && (duty.jobs.has('ptt') || duty.jobs.has('position')));

export function loginChanged() {
  const stopsAll = duty.login === 'ended' || !duty.user;
  if (duty.login === 'open') [interrupted, contact] = ['', new Contact()];
  else if (stopsAll && (duty.watcher || ownerIsServed || duty.jobs.size > 0)) interrupted = 'login';
  else if (!duty.watcher && duty.jobs.has('ptt')) interrupted = 'talk';
  if (duty.login !== 'locked') takeCounts({});
  if (!duty.user) waiting = [];
  if (!duty.owner) ownerIsServed = false;
  update();
}

export function beginWatch() {
  contact = new Contact();
  setWatch(state.me?.id ?? '');
  signal('MESSAGE'); // shows how loud the phone is
}

export function endWatch() {
  api.call('DELETE', '/watch', { quiet: true }).catch(() => {}); // the node also ends one that is not renewed
  [contact, waiting, interrupted] = [new Contact(), [], ''];
  takeCounts({});
  if (duty.login !== 'open') keep?.pause();
  setWatch('');
}

/** A short request, since a browser has only six connections to the node. */
async function probe() {
  const [mine, how] = [contact, { quiet: duty.login !== 'open', user: duty.user, signal: AbortSignal.timeout(PROBE_LIMIT_MS) }];
  try {
    const answer = await api.call(duty.watcher ? 'PUT' : 'GET', duty.user ? '/watch' : '/session', how);
    if (mine !== contact) return;
    if (mine.settle('answered') && state.connection !== 'live') reconnect();
    if (duty.user && interrupted === 'login') interrupted = ''; // another tab has logged in
    if (answer.locked && duty.login === 'open') api.sessionGone();
    ownerIsServed = Boolean(duty.owner);
    takeAlerts(answer.alerts ?? []);
    takeCounts((answer.locked && answer.obligations) || {});
    if (state.silentWatch !== Boolean(answer.silent)) {
      state.silentWatch = Boolean(answer.silent);
      changed('status');
    }
  } catch (e) {
    mine.settle([401, 403].includes(/** @type {{status: number}} */ (e).status) ? 'refused' : 'failed');
    if (duty.login !== 'open' && mine.lost(performance.now()) === 'login') setOwner('');
  }
  update();
}

/** @param {Record<string, number>} counts */
function takeCounts(counts) {
  if (JSON.stringify(counts) !== JSON.stringify(duty.open)) changed('status');
  duty.open = counts;
}

/** @param {Alarm[]} list */
function takeAlerts(list) {
  const known = (/** @type {Alarm} */ a) => waiting.some((b) => b.id === a.id);
  if (duty.login === 'open' && !state.alarm) {
    if (list.some((a) => !['MESSAGE', ...SIGNALLED_ONCE].includes(a.kind) && !known(a))) reconnect(); // the event stream may have died unnoticed
    opened = list.filter((a) => ['EMERGENCY', ...SIGNALLED_ONCE].includes(a.kind) && known(a)).map((a) => a.id);
  }
  waiting = list;
}

/** @param {number} now @returns {Alarm[]} */
function standing(now) {
  const loss = needsNode() ? contact.lost(now) : '';
  const jobs = jobsGoOn() && !loss && interrupted !== 'login' ? [...duty.jobs] : []; // else they fail for that reason
  const lost = new Set([loss, interrupted, ...jobs.filter(([, how]) => how === 'lost').map(([job]) => (job === 'position' ? 'gps' : 'microphone'))]);
  const alerts = duty.starting ? [] : waiting.filter((a) => (duty.login === 'open' ? duty.watcher && a.kind === 'MESSAGE' : !opened.includes(a.id))); // an open page has its own alert bar
  return [...alerts, ...[...lost].filter(Boolean).map((id) => /** @type {Alarm} */ ({ id, kind: 'LOST' }))];
}

/** @param {import('./alarms.mjs').Kind} kind @param {string} what */
function sound(kind, what) {
  signal(kind);
  if (kind !== 'MESSAGE' || duty.login !== 'open') notify({ tag: WATCH_TAG, kind, what, who: '', text: '', hash: location.hash });
}

function silence() {
  alarms.silence();
  if (!duty.watcher) interrupted = '';
  update();
}

export function update() {
  const now = performance.now();
  const active = Boolean(duty.watcher || interrupted) || (jobsGoOn() && duty.jobs.size > 0);
  clearTimeout(timer);
  if (active || duty.owner) timer = setTimeout(update, TICK_MS);
  keepAwake(active);
  // An open page of a phone has its event stream. It asks only to know, at the lock, which alerts it has dealt with.
  if (!needsNode() && !duty.owner) contact = new Contact();
  else if (contact.due(now, !needsNode() && duty.login === 'open')) probe();
  if (needsNode() && contact.lost(now) === 'node') unreachable();
  const due = alarms.update(standing(now), now);
  if (due) sound(due.kind, titleOf(due));
  if (alarms.standing.length === 0 && !document.hidden) withdraw((tag) => tag !== WATCH_TAG);
  showBar(alarms, { silence, endWatch }, contact.lost(now) === 'node');
  if ((duty.user && duty.login !== 'open') || placeModules.here()) placeModules().then((/** @type {any} */ place) => place.equipLock(), () => {}); // again at the next tick
}

// A phone is about to suspend the page, which then cannot warn of anything.
document.addEventListener('visibilitychange', () => {
  if (document.hidden && duty.watcher && matchMedia('(pointer: coarse)').matches) sound('LOST', t('watch.hidden'));
});
for (const type of ['click', 'keyup']) addEventListener(type, askForSound, true);
askForSound();
on(['dialogs', 'route', 'sound'], () => { if (timer) update(); });
