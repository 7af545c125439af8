// @ts-check
// Notifications of the device, for a page that nobody looks at. They show on locked screens, so they hold
// a text only where both the policy and the user allow it.
import { state } from '../model.mjs';
import { chosen } from './choices.mjs';
import { rhythmOf } from './signal.mjs';

/**
 * @typedef {object} Note
 * @property {string} tag one with the same takes its place
 * @property {string} what says the kind, and nothing else
 * @property {string} who
 * @property {string} text
 * @property {string} hash where a press leads
 * @property {import('./signal.mjs').Kind} [kind] of an urgent one
 */

/** Of the one notification of watch mode. */
export const WATCH_TAG = 'watch';

/** Whether the device notifies: granted, or why not: insecure, unable, denied, default (not asked yet). */
export function permission() {
  if (!isSecureContext) return 'insecure';
  return globalThis.Notification?.permission ?? 'unable';
}

/** The group whose policy keeps texts out of notifications, or ''. A policy that is not known yet does too. */
export const previewForbidden = () => (state.policy?.switches ? state.policy.switches.no_previews ?? '' : '?');

/** @type {Map<string, Notification>} those shown without a service worker */
const own = new Map();
/** @type {Set<string>} */
const shown = new Set();

const worker = () => navigator.serviceWorker?.getRegistration().then((r) => (r?.active ? r : undefined), () => undefined);
/**
 * A browser that lists its notifications while it shows one may forget that one, which then is never taken back.
 * @template T
 * @param {() => Promise<T>} job
 */
const inTurn = (job) => navigator.locks?.request('notifications', job) ?? job();
const workersOwn = () => inTurn(async () => await (await worker())?.getNotifications?.() ?? []);

workersOwn().then((all) => all.forEach((n) => shown.add(n.tag)), () => {}); // they outlast a reload

/** @param {Note} note */
export async function notify({ tag, what, who, text, hash, kind }) {
  if (permission() !== 'granted' || (document.visibilityState === 'visible' && document.hasFocus())) return;
  const [preview, how] = [chosen('preview'), chosen('signal')];
  const title = preview === 'nothing' || !who ? what : `${what} · ${who}`;
  const options = {
    tag, body: preview === 'text' && !previewForbidden() ? text : '', data: { hash }, renotify: true, requireInteraction: Boolean(kind),
    icon: new URL('../icon-192.png', import.meta.url).pathname,
    ...(how === 'tone' ? { vibrate: kind && rhythmOf(kind) } : { silent: true }),
  };
  shown.add(tag);
  await show(title, options);
}

/**
 * @param {string} title
 * @param {NotificationOptions & {tag: string}} options
 */
async function show(title, options) {
  const { tag, data } = options;
  const registration = await worker();
  if (!shown.has(tag)) return;
  try {
    own.get(tag)?.close();
    own.delete(tag);
    if (registration) await inTurn(() => registration.showNotification(title, options));
    else own.set(tag, Object.assign(new Notification(title, options), { onclick: () => { focus(); location.hash = data.hash; } }));
  } catch { /* the bar and the tone are there all the same */ }
}

/** Takes the texts out of the notifications that are shown, once a policy forbids them. */
export async function followPolicy() {
  if (!state.policy?.switches?.no_previews) return;
  for (const { title, body, tag, data, icon, requireInteraction } of [...own.values(), ...await workersOwn().catch(() => [])]) {
    if (body) show(title, { tag, data, icon, requireInteraction, silent: true });
  }
}

/**
 * Takes back the notifications whose reason is gone.
 * @param {(tag: string) => boolean} stays
 */
export async function withdraw(stays) {
  const gone = [...shown].filter((tag) => !stays(tag));
  if (gone.length === 0) return;
  for (const tag of gone) {
    shown.delete(tag);
    own.get(tag)?.close();
    own.delete(tag);
  }
  for (const n of await workersOwn().catch(() => [])) if (!shown.has(n.tag) && gone.includes(n.tag)) n.close();
}
