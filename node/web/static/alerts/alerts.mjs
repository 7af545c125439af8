// @ts-check
// Making what is urgent noticed: a bar on every screen, a signal, the window's title, a notification.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import * as text from '../lib/text.mjs';
import { addWords, t } from '../lib/i18n.mjs';
import { isRoom, messageLink } from '../lib/conversation.mjs';
import { changed, listen, on, state } from '../model.mjs';
import { preview } from '../ui/line.mjs';
import { aged, iconButton, nameText, styles } from '../ui/parts.mjs';
import { followPolicy, notify, WATCH_TAG, withdraw } from './notify.mjs';
import { complete, follow, levelOf, markOpened, pending } from './pending.mjs';
import { askForSound, repeat, signal, soundWithheld } from './signal.mjs';

/** @typedef {import('./pending.mjs').Alert} Alert */
/** @typedef {import('./pending.mjs').Message} Message */
/** @typedef {{id: string, with: {id: string, name?: string}, outgoing: boolean, state: string}} Call */

const RING_MS = 50000; // a little longer than the node lets it ring: the news of the end may be lost
const LOOK_MS = 5000; // for what ends by the clock

/** Loads the words in the user's language, and the looks. */
export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('alerts-styles', new URL('./alerts.css', import.meta.url).pathname),
]);

/** @type {Map<string, number>} when each alert and call that stands was signalled first */
const told = new Map();
/** @type {Set<string>} the alerts whose signal the user has stopped */
const silenced = new Set();

/**
 * Shows alerts in bar, and in hint that the browser withholds sound. Returns a function that ends it.
 * @param {HTMLElement} bar
 * @param {HTMLElement} hint
 */
export function watch(bar, hint) {
  const home = bar.parentElement;
  let painted = '';
  const update = () => {
    const list = pending();
    const signature = JSON.stringify(list.length ? [list[0].key, words(list[0]), list.length, list.every(isSilenced)] : '');
    if (signature !== painted) paint(bar, list); // what is made anew under a finger is not pressed
    painted = signature;
    const place = (list.length && [...document.querySelectorAll('dialog[open]')].at(-1)) || home; // nothing beside a dialog can be seen or pressed
    if (bar.parentElement !== place) place?.prepend(bar);
    tell(list);
  };
  const paintHint = () => replace(hint, soundWithheld() ? [icon('muted'), t('alert.touch')] : null);
  const touches = new AbortController();
  for (const type of ['click', 'keyup']) addEventListener(type, askForSound, { capture: true, signal: touches.signal });
  const timer = setInterval(update, LOOK_MS);
  const stops = [follow(), on(['alerts', 'calls', 'conversations', 'dialogs'], update), on('sound', paintHint), on('policy', followPolicy), listen(notifyOfOrdinary)];
  askForSound();
  paintHint();
  update();
  return () => {
    stops.forEach((stop) => stop());
    touches.abort();
    clearInterval(timer);
    repeat(undefined);
    withdrawAll();
    bar.remove();
  };
}

/** Takes all notifications off the device: its user is leaving. */
export const withdrawAll = () => withdraw(() => false);

const isSilenced = (/** @type {Alert} */ a) => silenced.has(a.key);

/** @param {Message} m */
const sender = (m) => (isRoom(m.in) ? t('alert.in', { name: nameText(m.from), room: nameText(m.to) }) : nameText(m.from));

/**
 * What burns is shown in its chat only, where reading it starts the clock.
 * @param {Message} m
 */
const said = (m) => (m.burn_s ? t('alert.burns') : preview(m));

/** @param {Alert} alert */
function words({ level, message, thing }) {
  if (message) return { what: t(`precedence.${level}`), who: sender(message), text: said(message), hash: messageLink(message) };
  return { what: t('alert.emergency'), who: nameText({ name: thing?.author_name, id: thing?.author }), text: text.label(thing?.label, 160), hash: '#/map' };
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
  const { what, who, text: line, hash } = words(first);
  const open = () => {
    document.querySelectorAll('dialog').forEach((d) => d.close());
    markOpened(first);
    if (first.thing) import('../ui/readplace.mjs').then(({ withMap }) => withMap((/** @type {any} */ map) => map.showObject(first.thing)), () => { location.hash = hash; });
    else location.hash = hash;
  };
  const silence = () => {
    list.forEach((a) => silenced.add(a.key));
    changed('alerts');
  };
  replace(bar,
    h('button', { type: 'button', class: 'alert-open', id: 'alert-open', onclick: open }, icon(first.thing ? 'warn' : first.level),
      h('span', { class: 'alert-words' },
        h('span', { class: 'alert-head' }, h('b', what), ' ', h('bdi', who), ' ', aged(first.time)), ' ',
        h('bdi', { class: 'alert-text' }, line)), ' ',
      h('span', { class: 'alert-go' }, t('alert.open'), ' ', list.length > 1 ? h('small', t('alert.more', { n: list.length - 1 })) : null)),
    list.every(isSilenced) ? null : iconButton('muted', t('alert.silence'), silence, { id: 'alert-silence' }));
  bar.querySelector('time')?.setAttribute('aria-hidden', 'true'); // else the alert is read out anew as it ages
  if (focused) bar.querySelector('button')?.focus();
}

/**
 * Signals what is new, and keeps signalling what is the most urgent.
 * @param {Alert[]} list
 */
function tell(list) {
  /** @type {Call[]} */
  const calls = [...state.calls ?? [], ...state.rings ?? []].filter((/** @type {Call} */ c) => !c.outgoing && c.state === 'ringing');
  const standing = new Set([...list.map((a) => a.key), ...calls.map((c) => c.id)]);
  for (const key of told.keys()) {
    if (standing.has(key)) continue;
    told.delete(key);
    silenced.delete(key);
  }
  const [alert, call] = [list.find((a) => !told.has(a.key)), calls.find((c) => !told.has(c.id))];
  for (const key of standing) if (!told.has(key)) told.set(key, Date.now());
  if (alert) notify({ ...words(alert), tag: alert.key, kind: alert.level });
  if (call) notify({ what: t('alert.call'), who: nameText(call.with), text: '', hash: location.hash || '#/chats', tag: call.id, kind: 'CALL' });
  if (alert || call) signalOnce(alert?.level ?? 'CALL');
  const rings = calls.some((c) => Date.now() - (told.get(c.id) ?? 0) < RING_MS);
  repeat(rings ? 'CALL' : list.find((a) => !isSilenced(a))?.level);
  if (complete() && state.conversations) withdraw((tag) => tag === WATCH_TAG || standing.has(tag) || Boolean(state.conversations?.some((c) => c.id === tag && c.unread > 0)));
  const alarm = list.length ? words(list[0]).what : rings ? t('alert.call') : '';
  if (alarm === (state.alarm ?? '')) return;
  state.alarm = alarm;
  changed('alarm');
}

const BURST_MS = 1500; // as long as the longest signal
let last = { kind: '', at: 0 };

/**
 * Many that come together sound as one.
 * @param {import('./signal.mjs').Kind} kind
 */
function signalOnce(kind) {
  if (kind === last.kind && Date.now() - last.at < BURST_MS) return;
  last = { kind, at: Date.now() };
  signal(kind);
}

/**
 * @param {string} type
 * @param {any} data
 */
function notifyOfOrdinary(type, data) {
  const m = data.message ?? data;
  if (type !== 'message' || !m.unread || m.outgoing || m.muted || levelOf(m)) return;
  if (m.ask_ack || m.mentions?.some((/** @type {{id: string}} */ p) => p.id === state.me?.id)) signalOnce('MESSAGE');
  notify({ tag: m.conversation, what: t('alert.message'), who: sender(m), text: said(m), hash: messageLink(m) });
}
