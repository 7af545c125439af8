// @ts-check
// The user's own emergency. It goes out at once with the best position there is, and is
// repeated until the node has it. The node then moves it with what own.mjs reports.
import * as api from '../lib/api.mjs';
import { SOS_RESUME_MS } from '../lib/myphone.mjs';
import { changed, listen, on, state } from '../model.mjs';
import { answered, happen } from '../model/state.mjs';
import { duty } from '../watch/load.mjs';
import { isUnplaced } from './age.mjs';
import { followed, refreshReceiver, rescuePlace, setJob, unsentSince, userID } from './own.mjs';

const AGAIN_MS = 1000;
const PATIENCE_MS = 5000;

export const emergency = {
  /** The user's, as the node has them. @type {Map<string, any>} */ standing: new Map(),
  /** The id of one that the node has not confirmed. */ sending: '',
  /** That one waits for a login, not for the node. */ needsLogin: false,
  /** Why the node refused it. @type {unknown} */ refusal: null,
};

on('forgotten', () => { emergency.standing.clear(); emergency.refusal = null; });

const pathOf = (/** @type {string} */ id) => `/objects/${encodeURIComponent(id)}`;

/** Whether an emergency is at its sender, and not at a place chosen by hand. @param {any} o */
export const atSender = (o) => Boolean(o.fix_time) || isUnplaced(o);

/** The fields that put an emergency where the user is now. */
export function here(p = rescuePlace()) {
  return { points: [[p?.lat ?? 0, p?.lon ?? 0]], fix_time: p?.time };
}

/** @param {any} o */
function take(o) {
  if (o.kind === 'emergency' && o.mine && !o.deleted) emergency.standing.set(o.id, o);
  else if (!emergency.standing.delete(o.id)) return;
  if (followed() === o.id && (o.deleted || !atSender(o))) setJob({ emergency: '' });
  changed('own');
}

/** Makes an emergency follow this device. @param {any} o */
export function follow(o) {
  happen(() => { if (!emergency.standing.has(o.id)) take(o); });
  setJob({ emergency: o.id });
  refreshReceiver();
}

export const lockedOnWatch = () => Boolean(duty.user) && duty.login !== 'open';

/** Resolves with the object, or with null behind the lock. @type {(id: string, user: string, p: ReturnType<typeof rescuePlace>) => Promise<any>} */
function send(id, user, p) {
  const how = { user, signal: AbortSignal.timeout(PATIENCE_MS) };
  if (lockedOnWatch()) return api.call('PUT', `/watch/emergency/${id}`, { ...how, quiet: true, body: { lat: p?.lat, lon: p?.lon, fix_time: p?.time } });
  return api.call('PUT', pathOf(id), { ...how, body: { kind: 'emergency', label: `SOS ${state.me?.name}`, in: 'everybody', ...here(p) } });
}

export async function raise(id = api.newKey()) {
  const user = userID();
  if (emergency.sending || !user) return;
  Object.assign(emergency, { sending: id, refusal: null, needsLogin: false });
  setJob({ emergency: id, unsent: Date.now() });
  let place = rescuePlace();
  while (emergency.sending === id && userID() === user) {
    try {
      place = rescuePlace() ?? place; // the lock drops a typed one
      const o = await send(id, user, place);
      if (emergency.sending !== id || userID() !== user) break;
      if (o) follow(o);
      else setJob({ emergency: id });
      break;
    } catch (/** @type {any} */ e) {
      emergency.needsLogin = e.status === 401 && duty.login !== 'open';
      changed('own');
      if (e.status >= 400 && e.status < 500 && ![401, 429].includes(e.status)) {
        emergency.refusal = e;
        setJob({ emergency: '' });
        break;
      }
      await new Promise((resolve) => { setTimeout(resolve, AGAIN_MS); });
    }
  }
  if (emergency.sending === id) emergency.sending = '';
  changed('own');
}

/** One that was unconfirmed and did arrive is shown again when the node is back. @param {string} id */
export async function end(id) {
  const unconfirmed = emergency.sending === id;
  if (unconfirmed) {
    emergency.sending = '';
    setJob({ emergency: '' });
  }
  await api.call('DELETE', pathOf(id)).catch((e) => { if (e.status !== 404 && !unconfirmed) throw e; });
  happen(() => take({ id, deleted: true }));
}

/** Goes on with the stored emergency. A reload may have cut off its sending. @param {string} id */
function resume(id) {
  if (emergency.standing.has(id)) setJob({ emergency: id });
  else if (Date.now() - unsentSince() < SOS_RESUME_MS) raise(id);
  else setJob({ emergency: '' });
}

/** Behind the lock or out of range the node does not say what stands, so only what is unsent is resumed. */
export function resumeUnsent() {
  if (followed() && unsentSince() && !emergency.sending) resume(followed());
}

/** A locked page cannot end its last emergency, so it repeats that one if the node takes its id. */
export const raiseBehindLock = () => raise(/^[0-9a-f]{32}$/.test(followed()) ? followed() : undefined);

/** Keeps standing true until the function that it returns is called. */
export function track() {
  const load = () => answered(() => api.call('GET', '/objects?kind=emergency'), ({ objects }) => {
    emergency.standing.clear();
    objects.forEach(take);
  }).then(() => {
    if (followed() && !emergency.sending) resume(followed());
    changed('own');
  }, resumeUnsent); // again after the gap
  if (state.connection === 'down') resumeUnsent();
  load();
  return listen((type, data) => {
    if (type === 'object') happen(() => take(data));
    else if (type === 'reset') load();
  });
}
