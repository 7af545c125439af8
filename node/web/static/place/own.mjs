// @ts-check
// The user's own position, and the job of reporting it to the node for live shares and
// an emergency. The job outlives screens and the lock. Its topic is 'own'.
import * as api from '../lib/api.mjs';
import { now, t } from '../lib/i18n.mjs';
import { recall, retain } from '../lib/local.mjs';
import { JOB } from '../lib/myphone.mjs';
import { changed, on, state } from '../model.mjs';
import { duty } from '../watch/load.mjs';
import { GPS } from './gps.mjs';

/** @typedef {import('./gps.mjs').Fix} Fix */
/** @typedef {Fix & {time: string, source: string, old: boolean}} OwnPlace time is by the node's clock */

const LOCATE_MS = 30000;
const REPORT_MS = 5000;
const FRESH_MS = 45000; // the receiver's fix holds 30 s, and is asked for every 15
const TYPED_MS = 15 * 60000;
const DAY_S = 86400;

const blank = () => ({
  /** The answer of GET /v1/position. @type {any} */ receiver: null,
  /** @type {Fix | null} */ typed: null,
  /** @type {any[]} */ shares: [],
});
export const own = blank();
export const gps = new GPS(navigator.geolocation, () => update());

/** What this device reports for. It is stored so that the job resumes here, and not at the user's desk. */
const job = { user: '', until: 0, emergency: '', unsent: 0 };
try {
  Object.assign(job, JSON.parse(recall(JOB) ?? '{}'));
} catch { /* nothing resumes */ }

const report = { at: 0, busy: false, failed: false, timer: 0, state: 'ended' };
let viewers = 0;
let locating = 0;
let allowed = false;
let told = '';

const askPermission = () => navigator.permissions?.query({ name: 'geolocation' }).catch(() => null);

askPermission()?.then((permission) => {
  if (!permission) return;
  const take = () => {
    allowed = permission.state === 'granted';
    if (gps.state === 'denied' && allowed) gps.stop();
    update();
  };
  permission.addEventListener('change', take);
  take();
});

on('forgotten', () => {
  Object.assign(own, blank());
  update();
  if (gps.state === 'off') gps.fix = null;
});

/** A locked page that was reloaded knows only whose phone it is, or who is on watch. */
export const userID = () => state.me?.id ?? duty.user;

const working = () => job.user === userID() && (job.emergency !== '' || job.until > now());

/** The emergency that follows this device. */
export const followed = () => (working() ? job.emergency : '');

/** When that emergency was raised, by this device's clock, or 0 once the node has it. */
export const unsentSince = () => job.unsent;

/** @param {{until?: number, emergency?: string, unsent?: number}} change */
export function setJob(change) {
  if (job.user !== userID()) Object.assign(job, { user: userID(), until: 0, emergency: '' });
  if ('emergency' in change) job.unsent = 0;
  Object.assign(job, change);
  retain(JOB, working() ? JSON.stringify(job) : '');
  report.at = 0;
  update();
}

/** Keeps the position current, if the browser need not ask. Returns a function that ends it. */
export function keepCurrent() {
  viewers++;
  update();
  return () => { viewers--; update(); };
}

/** @type {(fix: Fix, source: string, old: boolean) => OwnPlace} */
const dated = (fix, source, old) => ({ ...fix, source, old, time: new Date(fix.at + Math.round((now() - Date.now()) / 1000) * 1000).toISOString() });

const devicePlace = () => gps.fix && dated(gps.fix, 'device', gps.state !== 'live' && (['lost', 'denied'].includes(gps.state) || Date.now() - gps.fix.at > FRESH_MS));

function receiverPlace() {
  const r = own.receiver?.fix;
  const age = now() - Date.parse(r?.time);
  return r ? { ...dated({ lat: r.lat, lon: r.lon, accuracy: r.accuracy_m, course: r.course_deg, speed: r.speed_ms, at: Date.now() - age }, 'receiver', age > FRESH_MS), time: String(r.time) } : null;
}

const typedPlace = () => own.typed && dated(own.typed, 'entered', Date.now() - own.typed.at > TYPED_MS);

/** The first that is current, else the newest. @type {(...places: (OwnPlace | null)[]) => OwnPlace | null} */
function best(...places) {
  const all = places.filter((p) => p !== null);
  return all.find((p) => !p.old) ?? all.sort((a, b) => b.at - a.at)[0] ?? null;
}

/** The place to measure from. */
export const ownPlace = () => best(typedPlace(), devicePlace(), receiverPlace());

/** Where help should go. The node may stand far from a phone that has lost GPS, so its receiver comes last. */
export const rescuePlace = () => best(devicePlace(), typedPlace()) ?? receiverPlace();

const reported = () => (job.until > now() ? devicePlace() : rescuePlace());

/** Whether positions should go out from this device and do not. */
export const interrupted = () => report.state === 'lost';

function update() {
  if (working() || locating > 0 || (viewers > 0 && allowed)) gps.start();
  else gps.stop();
  clearTimeout(report.timer);
  if (working()) {
    report.timer = setTimeout(update, 1000);
    if (!report.busy && Math.abs(Date.now() - report.at) >= REPORT_MS) send();
  } else report.failed = false;
  const lost = report.failed || (gps.state !== 'searching' && reported()?.old !== false);
  const next = !working() ? 'ended' : lost ? 'lost' : 'running';
  if (next !== report.state) dispatchEvent(new CustomEvent('outrider:job', { detail: { job: 'position', state: report.state = next } }));
  const news = JSON.stringify([next, gps.state, gps.fix, job]);
  if (told !== (told = news)) changed('own');
}

async function send() {
  const p = reported();
  if (!p && !hasReceiver()) return;
  Object.assign(report, { at: Date.now(), busy: true });
  if (p) {
    const body = { lat: p.lat, lon: p.lon, accuracy_m: p.accuracy, altitude_m: p.altitude, course_deg: p.course, speed_ms: p.speed,
      age_s: Math.min(DAY_S, Math.max(0, Date.now() - p.at) / 1000), emergency: job.emergency || undefined };
    report.failed = await api.call('PUT', '/locations/live/position', { body, user: job.user, quiet: true }).then(() => false, () => true);
  }
  if (!gps.fix && hasReceiver()) await refreshReceiver();
  report.busy = false;
}

export const hasReceiver = () => own.receiver !== null && own.receiver.state !== 'off';

export async function refreshReceiver() {
  own.receiver = await api.call('GET', '/position', { quiet: true }).catch(() => own.receiver);
  changed('own');
}

let asked = 0;

/** Asks for the shares that go on. Only the answer to the last question counts. */
export async function refreshShares() {
  const [mine, { me }] = [++asked, state];
  const shares = await api.liveShares().catch(() => null);
  if (!shares || mine !== asked || me !== state.me) return;
  own.shares = shares;
  if (job.until && !own.shares.some((s) => s.source === 'device')) setJob({ until: 0 });
  update();
  changed('own');
}

/** Asks this device where it is, and for permission if need be. Rejects with words for the user. @returns {Promise<OwnPlace>} */
export async function locate() {
  if (!isSecureContext || !navigator.geolocation) throw new Error(t('position.insecure'));
  if ((await askPermission())?.state === 'denied') throw new Error(t('position.denied'));
  if (gps.state !== 'live') gps.stop(); // for a new attempt
  const [before, began] = [gps.fix, Date.now()];
  locating++;
  update();
  try {
    // If nothing current comes, an old fix will do: it keeps its time.
    while (gps.state !== 'live' && !(gps.state === 'lost' && gps.fix !== before)) {
      if (gps.state === 'denied') throw new Error(t('position.denied'));
      if (gps.state === 'lost' && gps.failed) throw new Error(t('position.unavailable'));
      if (Date.now() - began > LOCATE_MS) throw new Error(t('position.timeout'));
      await new Promise((resolve) => { setTimeout(resolve, 100); });
    }
    [allowed, own.typed] = [true, null];
    changed('own');
    return /** @type {OwnPlace} */ (devicePlace());
  } finally {
    locating--;
    update();
  }
}

/** The phone's own position, unless the browser gives none and the node has one. */
export const defaultSource = () => (hasReceiver() && !allowed ? 'receiver' : 'device');

/** @type {(to: string, seconds: number, source: string, typed?: Fix | null) => Promise<void>} */
export async function startShare(to, seconds, source, typed) {
  if (source === 'device') await locate();
  const place = source === 'entered' && typed && { lat: typed.lat, lon: typed.lon, accuracy_m: typed.accuracy };
  const share = await api.shareLive({ in: to, for_s: Math.max(10, seconds), source, ...place });
  if (place) own.typed = typed;
  if (source === 'device') setJob({ until: Math.max(job.until, Date.parse(share.until)) });
  await refreshShares();
}

/** Ends the share with a conversation, or all. @param {string} [to] */
export const stopShare = (to) => api.stopLive(to).then(refreshShares);
