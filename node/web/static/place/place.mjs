// @ts-check
// What every screen shows of the user's position: the SOS button, and a bar while an
// emergency stands.
import { h, replace } from '../lib/dom.mjs';
import { addWords, ago, t } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { changed, forbidden, listen, on, state } from '../model.mjs';
import { progressLines } from '../obligations/describe.mjs';
import { ofEmergency } from '../obligations/list.mjs';
import * as strip from '../obligations/strip.mjs';
import { followOpenCount } from '../report/badge.mjs';
import { wayTo } from '../report/brief.mjs';
import { headline } from '../report/state.mjs';
import { aged, button, dialog, errorText, styles } from '../ui/parts.mjs';
import { slots } from '../ui/slots.mjs';
import { duty } from '../watch/load.mjs';
import { isUnplaced } from './age.mjs';
import { atSender, emergency, end, follow, lockedOnWatch, raise, raiseBehindLock, resumeUnsent, track } from './emergency.mjs';
import { followNews } from './news.mjs';
import { followed, gps, interrupted, keepCurrent, refreshReceiver, refreshShares } from './own.mjs';

export { openSheet } from '../obligations/sheet.mjs';

const HOLD_MS = 1000; // as in place.css

export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('place-styles', new URL('./place.css', import.meta.url).pathname),
  strip.prepare(),
]);

let barred = false; // by the last policy seen; the lock drops the policy itself

/** The button and the bar. @param {string} prefix of their ids @param {typeof status} describe */
function controls(prefix, describe) {
  const [key, bar] = [Object.assign(sosButton(), { id: `${prefix}sos` }), h('div', { class: 'own-bar', id: `${prefix}own-bar` })];
  const [words, actions] = [h('p'), h('div', { class: 'own-actions' })];
  const head = h('span', { class: 'strong', role: 'alert' });
  const paint = () => {
    const s = describe();
    if (state.policy) barred = Boolean(forbidden('map') || forbidden('location'));
    key.hidden = barred;
    bar.hidden = !s;
    if (head.textContent !== (s?.head ?? '')) replace(head, s?.head);
    replace(words, s?.words);
    if (bar.dataset.state !== s?.state) replace(actions, s?.actions); // a button made anew loses a press
    bar.dataset.state = s?.state ?? '';
  };
  replace(bar, icon('warn'), h('div', { class: 'own-words' }, head, words), actions);
  paint();
  return { key, bar, stop: on(['own', 'policy', 'status', 'obligations'], paint) };
}

/** A dialog makes the header inert, so it gets a button of its own. Outside calls that is the last tab stop. */
function equipDialogs() {
  for (const close of barred ? [] : document.querySelectorAll('dialog:not(.sos-dialog, :has(.sos)) > .dialog-head .close')) {
    if (close.closest('.call-screen, .conf-stage')) close.before(sosButton());
    else close.closest('dialog')?.append(sosButton());
  }
}

/** Returns a function that ends it. An observer runs before the dialog is painted, so nothing jumps. */
function followDialogs() {
  const observer = new MutationObserver(equipDialogs);
  observer.observe(document.body, { childList: true });
  equipDialogs();
  return () => observer.disconnect();
}

/** @type {{brand: Element, leave: () => void} | null} */
let gate = null;

/** Keeps button and bar on the login screen of a user's phone, or of a page on watch. */
export function equipLock() {
  const brand = lockedOnWatch() ? document.querySelector('#gate .brand') : null;
  if (gate?.brand === brand) return;
  gate?.leave();
  gate = null;
  if (!brand) return;
  resumeUnsent();
  const { key, bar, stop } = controls('lock-', lockedStatus);
  const stops = [stop, followDialogs(), () => key.remove(), () => bar.remove()];
  brand.before(bar, key);
  gate = { brand, leave: () => stops.forEach((fn) => fn()) };
}

/** Adds the button, its bar and the strip of obligations to the page's header. Returns a function that ends it. @param {HTMLElement} top */
export function mount(top) {
  const { key, bar, stop } = controls('', status);
  top.querySelector('.bars')?.before(key);
  top.append(bar);
  slots.report = { headline, wayTo };
  changed('slots');
  const stops = [track(), strip.mount(), followNews(), followOpenCount(), followDialogs(), stop, listen((type, m) => {
    if (type === 'reset' || (type === 'message' && m.outgoing && m.location?.live_until)) refreshShares();
  })];
  refreshShares();
  return () => stops.forEach((fn) => fn());
}

const gpsTrouble = () => (gps.state === 'denied' ? t('gps.denied') : gps.state === 'live' ? t('gps.unsent') : gps.fix ? t('gps.lost') : t('gps.none'));

const silence = () => /** @type {{silent_until?: string}} */ (state.banner ?? {}).silent_until && t('sos.silent');

function lockedStatus() {
  if (emergency.sending) return { state: 'sending', head: t('sos.sending'), words: emergency.needsLogin ? t('sos.needs_login') : t('sos.retrying') };
  if (emergency.refusal) return status();
  if (duty.open.answers) return { state: 'answered', head: t('open.answered'), words: t('open.answers', { count: duty.open.answers }) };
  return followed() || duty.open.own ? { state: 'sent', head: t('sos.sent'), words: state.silentWatch ? t('sos.silent') : t('sos.sent_help') } : null;
}

/** @returns {{state: string, head: string, words: unknown, actions?: unknown} | null} */
function status() {
  const o = emergency.standing.get(followed()) ?? [...emergency.standing.values()].at(-1);
  const ending = (/** @type {string} */ id) => button(t('sos.end'), () => ask(t('sos.end_help'), t('sos.end_yes'), () => end(id)), { id: 'sos-end' });
  if (emergency.sending) return { state: `sending ${emergency.sending}`, head: t('sos.sending'), words: t('sos.retrying'), actions: ending(emergency.sending) };
  if (emergency.refusal) return { state: 'refused', head: t('sos.refused'), words: errorText(emergency.refusal), actions: button(t('close'), () => { emergency.refusal = null; changed('own'); }) };
  if (o) {
    const elsewhere = atSender(o) && followed() !== o.id;
    const where = isUnplaced(o) ? t('sos.unplaced') : o.fix_time && aged(o.fix_time, (time) => t('position.fixed', { ago: ago(time) }));
    return {
      state: `standing ${o.id} ${elsewhere}`, head: [t('sos.active'), silence(), interrupted() && gpsTrouble()].filter(Boolean).join(' · '),
      words: [progressLines(ofEmergency(o)).map((line) => h('span', { class: 'own-answer' }, line, ' ')),
        o.readers > 0 && t('sos.reached', { phones: o.fetched ?? 0, have: o.reached ?? 0, all: o.readers }), o.readers > 0 && where && ' · ', where],
      actions: [elsewhere && button(t('sos.follow'), () => follow(o), { id: 'sos-follow' }), ending(o.id)],
    };
  }
  return null;
}

/** @type {(words: string, yes: string, act: () => unknown, onclose?: () => void) => void} */
function ask(words, yes, act, onclose) {
  const [d, error] = [dialog(t('sos.title'), { cls: 'sos-dialog', onclose }), h('p', { class: 'error', role: 'alert' })];
  replace(d.body, h('p', words), error, button(yes, () => Promise.resolve(act()).then(d.close, (e) => replace(error, errorText(e))), { kind: 'danger wide', id: 'sos-yes' }));
}

/** A second call replaces the first, so that it alerts everybody again. */
function call() {
  const earlier = followed();
  if (navigator.userActivation?.hasBeenActive) navigator.vibrate?.(300);
  document.querySelectorAll('dialog').forEach((d) => d.close()); // so that the bar is seen; a call goes on
  if (lockedOnWatch()) raiseBehindLock();
  else if (!emergency.sending) raise().then(() => (earlier && followed() ? end(earlier) : null)).catch(() => {}); // then both stand
}

/** Gets a position ready while the user decides. */
function warmUp() {
  refreshReceiver();
  return keepCurrent();
}

/** Holding sends. A tap, a key or a screen reader asks first. */
function sosButton() {
  let release = () => {};
  let sent = false;
  const key = h('button', { type: 'button', class: 'sos', 'aria-label': t('sos.label'), title: t('sos.label') }, h('span', 'SOS'));
  key.addEventListener('pointerdown', (/** @type {PointerEvent} */ e) => {
    if (e.button !== 0) return;
    release();
    sent = false;
    key.setPointerCapture(e.pointerId);
    key.classList.add('held');
    const [rest, timer] = [warmUp(), setTimeout(() => { sent = true; call(); release(); }, HOLD_MS)];
    const held = new AbortController();
    for (const type of ['pointerup', 'pointercancel']) { // on the window: the button's dialog may close under the finger
      addEventListener(type, (up) => { if (/** @type {PointerEvent} */ (up).pointerId === e.pointerId) release(); }, { capture: true, signal: held.signal });
    }
    release = () => {
      release = () => {};
      held.abort();
      clearTimeout(timer);
      key.classList.remove('held');
      rest();
    };
  });
  key.addEventListener('contextmenu', (/** @type {Event} */ e) => e.preventDefault());
  key.addEventListener('click', (/** @type {MouseEvent} */ e) => { if (!sent || e.detail === 0) ask(t('sos.help'), t('sos.send'), call, warmUp()); });
  return key;
}
