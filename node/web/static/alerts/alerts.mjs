// @ts-check
// Alerts the user to urgent messages, emergencies and incoming calls: with a bar on every screen, a
// tone or vibration, the window title and a system notification.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import * as text from '../lib/text.mjs';
import { addWords, clock, t } from '../lib/i18n.mjs';
import { isRoom, messageLink } from '../lib/conversation.mjs';
import { changed, listen, on, state } from '../model.mjs';
import { preview } from '../ui/line.mjs';
import { addToBar, noticeBar, post, removeFromBar } from '../ui/notices.mjs';
import { aged, ageNote, iconButton, nameText, styles } from '../ui/parts.mjs';
import { slots } from '../ui/slots.mjs';
import { followPolicy, notify, OBLIGATION_TAG, WATCH_TAG, withdraw } from './notify.mjs';
import { complete, follow, levelOf, markOpened, pending } from './pending.mjs';
import { askForSound, repeat, signal, soundWithheld } from './signal.mjs';

/** @typedef {import('./pending.mjs').Alert} Alert */
/** @typedef {import('./pending.mjs').Message} Message */
/** @typedef {{id: string, with: {id: string, name?: string}, outgoing: boolean, state: string}} Call */

// A little longer than the node lets a call ring, in case the event that ends the call is lost.
const RING_MS = 50000;
const REFRESH_MS = 5000; // catches alerts that expire without an event

/** Loads this module's translations and style sheet. */
export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('alerts-styles', new URL('./alerts.css', import.meta.url).pathname),
]);

/**
 * When each active alert or call was first signalled, by key.
 * @type {Map<string, number>}
 */
const firstSignalled = new Map();
/** @type {Set<string>} the alerts whose signal the user has stopped */
const silenced = new Set();

/** Starts showing alerts, and a notice while the browser blocks sound. Returns a function that stops both. */
export function watch() {
  const bar = h('div', { class: 'alert-bar', id: 'alert', role: 'alert' });
  const hint = h('p', { class: 'sound-hint', id: 'sound-hint' });
  addToBar(bar, hint);
  let painted = '';
  const update = () => {
    const list = pending();
    const signature = JSON.stringify(list.length ? [list[0].key, describe(list[0]), list[0].message?.sent, list[0].thing?.dated, list.every(isSilenced)] : '');
    // Repaint only on change: a button that is replaced during a press loses the click.
    if (signature !== painted) paint(bar, list);
    painted = signature;
    const way = bar.querySelector('.alert-way'); // changes as the user moves
    if (way && way.textContent !== wayTo(list[0])) way.textContent = wayTo(list[0]);
    // A modal dialog hides and disables everything outside it, so the bar moves into the topmost
    // dialog.
    const parent = (list.length && [...document.querySelectorAll('dialog[open]')].at(-1)) || noticeBar;
    if (bar.parentElement !== parent) parent.prepend(bar);
    post(bar, list.length ? 'alert' : '', list.map(itemOf));
    signalAlerts(list);
  };
  const paintHint = () => {
    replace(hint, soundWithheld() ? [icon('muted'), t('alert.touch')] : null);
    post(hint, soundWithheld() ? 'mute' : '');
  };
  const gestureListeners = new AbortController();
  for (const type of ['click', 'keyup']) addEventListener(type, askForSound, { capture: true, signal: gestureListeners.signal });
  const timer = setInterval(update, REFRESH_MS);
  const stops = [follow(), on(['alerts', 'calls', 'conversations', 'dialogs', 'own', 'slots'], update), on('sound', paintHint), on('policy', followPolicy), listen(notifyOfOrdinary)];
  askForSound();
  paintHint();
  update();
  return () => {
    stops.forEach((stop) => stop());
    gestureListeners.abort();
    clearInterval(timer);
    repeat(undefined);
    withdrawAll();
    [bar, hint].forEach(removeFromBar);
  };
}

/** Removes all system notifications, for when the user logs out. */
export const withdrawAll = () => withdraw(() => false);

const isSilenced = (/** @type {Alert} */ a) => silenced.has(a.key);

/** @param {Message} m */
const sender = (m) => (isRoom(m.in) ? t('alert.in', { name: nameText(m.from), room: nameText(m.to) }) : nameText(m.from));

/**
 * Returns a message's preview. A burn-after-reading message is shown only in its chat, where
 * reading it starts the timer.
 * @param {Message} m
 */
function previewText(m) {
  if (m.state === 'recalled') return t('alert.recalled', { time: clock(m.sent) });
  const words = m.burn_s ? t('alert.burns') : preview(m);
  return m.edited ? t('alert.edited', { text: words }) : words;
}

/** @param {Alert} alert */
function describe({ level, message, thing }) {
  if (message) return { what: t(`precedence.${level}`), who: sender(message), text: previewText(message), hash: messageLink(message) };
  return { what: t('alert.emergency'), who: nameText({ name: thing?.author_name, id: thing?.author }), text: text.label(thing?.label, 160), hash: '#/map' };
}

/** Returns the distance and direction of an alert's report, to follow its text. @param {Alert} alert */
const wayTo = ({ message: m }) => (m?.report && !m.burn_s && slots.report?.wayTo(m.report)) || '';

/** Leads to an alert's message, or to its place on the map. @param {Alert} alert */
function open(alert) {
  const { hash } = describe(alert);
  document.querySelectorAll('dialog').forEach((d) => d.close());
  markOpened(alert);
  if (alert.thing) import('../ui/readplace.mjs').then(({ withMap }) => withMap((/** @type {any} */ map) => map.showObject(alert.thing)), () => { location.hash = hash; });
  else location.hash = hash;
}

/** Its key is that of its obligation, if it has one, so that it is counted once. @param {Alert} alert */
function itemOf(alert) {
  const { what, who, text: words } = describe(alert);
  return { key: alert.message?.id ?? alert.key, title: `${what} ${who}`, words: words + wayTo(alert), urgent: true, open: () => open(alert) };
}

/**
 * @param {HTMLElement} bar
 * @param {Alert[]} list
 */
function paint(bar, list) {
  const [first] = list;
  const focused = bar.contains(document.activeElement);
  bar.dataset.level = first?.level ?? '';
  if (!first) {
    replace(bar);
    return;
  }
  const { what, who, text: line } = describe(first);
  const note = first.message?.edited && !first.message.may_be_old ? null : ageNote(first.message ?? first.thing);
  const silence = () => {
    pending().forEach((a) => silenced.add(a.key));
    changed('alerts');
  };
  replace(bar,
    h('button', { type: 'button', class: 'alert-open', id: 'alert-open', onclick: () => open(first) }, icon(first.thing ? 'warn' : first.level),
      h('span', { class: 'alert-words' },
        h('span', { class: 'alert-head' }, h('b', what), ' ', h('bdi', who), ' ', note ? null : aged(first.time)), ' ', note, ' ',
        h('bdi', { class: 'alert-text' }, line, h('span', { class: 'alert-way', 'aria-hidden': 'true' }))), ' ',
      h('span', { class: 'alert-go' }, t('alert.open'))),
    list.every(isSilenced) ? null : iconButton('muted', t('alert.silence'), silence, { id: 'alert-silence' }));
  // Otherwise a screen reader announces the alert again whenever its age changes.
  bar.querySelector('time')?.setAttribute('aria-hidden', 'true');
  if (focused) bar.querySelector('button')?.focus();
}

/**
 * Plays a signal (tone or vibration) and shows a notification for a new alert or call. Also repeats
 * the most urgent signal, withdraws obsolete notifications, and sets state.alarm for the window
 * title.
 * @param {Alert[]} list
 */
function signalAlerts(list) {
  /** @type {Call[]} */
  const calls = [...state.calls ?? [], ...state.rings ?? []].filter((/** @type {Call} */ c) => !c.outgoing && c.state === 'ringing');
  const activeKeys = new Set([...list.map((a) => a.key), ...calls.map((c) => c.id)]);
  for (const key of firstSignalled.keys()) {
    if (activeKeys.has(key)) continue;
    firstSignalled.delete(key);
    silenced.delete(key);
  }
  const alert = list.find((a) => !firstSignalled.has(a.key));
  const call = calls.find((c) => !firstSignalled.has(c.id));
  for (const key of activeKeys) if (!firstSignalled.has(key)) firstSignalled.set(key, Date.now());
  if (alert) notify({ ...describe(alert), tag: alert.key, kind: alert.level });
  if (call) notify({ what: t('alert.call'), who: nameText(call.with), text: '', hash: location.hash || '#/chats', tag: call.id, kind: 'CALL' });
  if (alert || call) signalOnce(alert?.level ?? 'CALL');
  const rings = calls.some((c) => Date.now() - (firstSignalled.get(c.id) ?? 0) < RING_MS);
  repeat(rings ? 'CALL' : list.find((a) => !isSilenced(a))?.level);
  if (complete() && state.conversations) withdraw((tag) => tag === WATCH_TAG || tag.startsWith(OBLIGATION_TAG) || activeKeys.has(tag) || awaitsReading(tag));
  const alarm = list.length ? describe(list[0]).what : rings ? t('alert.call') : '';
  if (alarm === (state.alarm ?? '')) return;
  state.alarm = alarm;
  changed('alarm');
}

/**
 * Reports whether a chat's ordinary notification is still needed. The chat in front of the user
 * needs none, even if an urgent message in it stays unread until it is tapped.
 * @param {string} id
 */
function awaitsReading(id) {
  const inView = state.open === id && !document.hidden && document.hasFocus();
  return !inView && Boolean(state.conversations?.some((c) => c.id === id && c.unread > 0));
}

const BURST_MS = 1500; // as long as the longest signal
let lastSignal = { kind: '', at: 0 };

/**
 * Plays a signal, unless the same kind was played within BURST_MS.
 * @param {import('./signal.mjs').Kind} kind
 */
function signalOnce(kind) {
  if (kind === lastSignal.kind && Date.now() - lastSignal.at < BURST_MS) return;
  lastSignal = { kind, at: Date.now() };
  signal(kind);
}

/**
 * Handles a node event: notifies of a new unread message that is not urgent.
 * @param {string} type
 * @param {any} data
 */
function notifyOfOrdinary(type, data) {
  const m = data.message ?? data;
  if (type !== 'message' || !m.unread || m.outgoing || m.muted || m.began || levelOf(m)) return;
  const isOrder = m.ask_ack && !m.report; // obligations/ signals a report to those whom it asks
  if (isOrder || m.mentions?.some((/** @type {{id: string}} */ p) => p.id === state.me?.id)) signalOnce('MESSAGE');
  notify({ tag: m.conversation, what: t('alert.message'), who: sender(m), text: previewText(m), hash: messageLink(m) });
}
