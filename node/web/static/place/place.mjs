// @ts-check
// What every screen shows of the user's position: the SOS button, and a bar while an
// emergency stands.
import { h, replace } from '../lib/dom.mjs';
import { addWords, ago, t } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { changed, forbidden, listen, on } from '../model.mjs';
import { aged, button, dialog, errorText, styles } from '../ui/parts.mjs';
import { isUnplaced } from './age.mjs';
import { atSender, emergency, end, follow, raise, track } from './emergency.mjs';
import { followed, gps, interrupted, keepCurrent, refreshReceiver, refreshShares } from './own.mjs';

const HOLD_MS = 1000; // as in place.css

export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('place-styles', new URL('./place.css', import.meta.url).pathname),
]);

/** Adds button and bar to the page's header. Returns a function that ends it. @param {HTMLElement} top */
export function mount(top) {
  const [key, bar] = [Object.assign(sosButton(), { id: 'sos' }), h('div', { class: 'own-bar', id: 'own-bar' })];
  const [words, actions] = [h('p'), h('div', { class: 'own-actions' })];
  const head = h('span', { class: 'strong', role: 'alert' });
  const paint = () => {
    const s = status();
    key.hidden = Boolean(forbidden('map') || forbidden('location'));
    bar.hidden = !s;
    if (head.textContent !== (s?.head ?? '')) replace(head, s?.head);
    replace(words, s?.words);
    if (bar.dataset.state !== s?.state) replace(actions, s?.actions); // a button made anew loses a press
    bar.dataset.state = s?.state ?? '';
  };
  top.querySelector('.bars')?.before(key);
  top.append(replace(bar, icon('warn'), h('div', { class: 'own-words' }, head, words), actions));
  const equipCalls = () => { // their screens cover the header
    for (const close of key.hidden ? [] : document.querySelectorAll(':is(.call-screen, .conf-stage):not(:has(.sos)) > .dialog-head .close')) close.before(sosButton());
  };
  const stops = [track(), on('dialogs', equipCalls), on(['own', 'policy'], paint), listen((type, m) => {
    if (type === 'reset' || (type === 'message' && m.outgoing && m.location?.live_until)) refreshShares();
  })];
  refreshShares();
  paint();
  return () => stops.forEach((stop) => stop());
}

const gpsTrouble = () => (gps.state === 'denied' ? t('gps.denied') : gps.state === 'live' ? t('gps.unsent') : gps.fix ? t('gps.lost') : t('gps.none'));

function status() {
  const o = emergency.standing.get(followed()) ?? [...emergency.standing.values()].at(-1);
  const ending = (/** @type {string} */ id) => button(t('sos.end'), () => ask(t('sos.end_help'), t('sos.end_yes'), () => end(id)), { id: 'sos-end' });
  if (emergency.sending) return { state: `sending ${emergency.sending}`, head: t('sos.sending'), words: t('sos.retrying'), actions: ending(emergency.sending) };
  if (emergency.refusal) return { state: 'refused', head: t('sos.refused'), words: errorText(emergency.refusal), actions: button(t('close'), () => { emergency.refusal = null; changed('own'); }) };
  if (o) {
    const elsewhere = atSender(o) && followed() !== o.id;
    const where = isUnplaced(o) ? t('sos.unplaced') : o.fix_time && aged(o.fix_time, (time) => t('position.fixed', { ago: ago(time) }));
    return {
      state: `standing ${o.id} ${elsewhere}`, head: [t('sos.active'), interrupted() && gpsTrouble()].filter(Boolean).join(' · '),
      words: [o.readers > 0 && t('sos.reached', { phones: o.fetched ?? 0, have: o.reached ?? 0, all: o.readers }), o.readers > 0 && where && ' · ', where],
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
  if (!emergency.sending) raise().then(() => (earlier && followed() ? end(earlier) : null)).catch(() => {}); // then both stand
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
    release = () => {
      release = () => {};
      clearTimeout(timer);
      key.classList.remove('held');
      rest();
    };
  });
  for (const type of ['pointerup', 'pointercancel']) key.addEventListener(type, () => release());
  key.addEventListener('contextmenu', (/** @type {Event} */ e) => e.preventDefault());
  key.addEventListener('click', (/** @type {MouseEvent} */ e) => { if (!sent || e.detail === 0) ask(t('sos.help'), t('sos.send'), call, warmUp()); });
  return key;
}
