// @ts-check
// The state of the watch, above the screens or the login form. It shows no name or text.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { t } from '../lib/i18n.mjs';
import { chosen } from '../alerts/choices.mjs';
import { soundWithheld } from '../alerts/signal.mjs';
import { state } from '../model.mjs';
import { unlockButton } from '../ui/banner.mjs';
import { noticeBar, post, removeFromBar } from '../ui/notices.mjs';
import { iconButton } from '../ui/parts.mjs';
import { refused } from './awake.mjs';
import { duty } from './load.mjs';

/** @typedef {import('./alarms.mjs').Alarm} Alarm */

const alarm = h('div', { class: 'watch-alarm', id: 'watch-alarm', role: 'alert' });
const status = h('div', { class: 'watch-status', id: 'watch-status' });
const open = h('div', { class: 'watch-open', id: 'watch-open', role: 'status' });
const talk = h('div', { class: 'watch-talk' });
const bar = h('div', { class: 'watch', id: 'watch' }, alarm, open, status, talk);

export const titleOf = (/** @type {Alarm} */ a) => t(a.kind === 'LOST' ? `watch.lost.${a.id}` : `watch.alert.${a.kind}`);

/** Whether an alarm is about a node that waits for its storage passphrase. @param {Alarm} a */
const awaitsUnlock = (a) => a.kind === 'LOST' && a.id === 'node' && Boolean(state.nodeLocked);

/** @param {Alarm} a */
const adviceOf = (a) => t(awaitsUnlock(a) ? 'banner.locked' : a.kind === 'LOST' ? `watch.todo.${a.id}` : 'watch.todo.alert');

/** @type {WeakMap<Element, string>} */
const painted = new WeakMap();

/** Repaints only after a change, since a button that is replaced under a finger is not pressed. @type {(el: Element, inputs: unknown[], make: () => unknown) => void} */
function paint(el, inputs, make) {
  const signature = JSON.stringify(inputs);
  if (painted.get(el) !== signature) replace(el, make());
  painted.set(el, signature);
}

/**
 * @param {import('./alarms.mjs').Alarms} alarms
 * @param {{silence: () => void, endWatch: () => void}} actions
 * @param {boolean} away the node does not answer
 */
export function showBar(alarms, { silence, endWatch }, away) {
  const locked = duty.login !== 'open';
  const attended = Boolean(locked ? duty.user : duty.watcher);
  const list = alarms.standing.filter((a) => (locked || a.kind === 'LOST') && (attended || alarms.repeating()));
  const [first] = list;
  if (!attended && !first) {
    if (bar.parentElement) removeFromBar(bar);
    return;
  }
  const place = (first && [...document.querySelectorAll('dialog[open]')].at(-1)) || (locked ? document.querySelector('#gate .login-card') : noticeBar);
  if (bar.parentElement !== place) place?.prepend(bar);

  const [title, repeats] = [[...new Set(list.map(titleOf))].join(' · '), Boolean(alarms.repeating())];
  alarm.dataset.kind = first?.kind ?? '';
  paint(alarm, [title, repeats, state.nodeLocked], () => first && [icon(first.kind === 'MESSAGE' ? 'chats' : 'warn'),
    h('p', h('b', title), ' ', h('span', adviceOf(first)), awaitsUnlock(first) && unlockButton()),
    repeats && iconButton('muted', t('watch.silence'), silence, { id: 'watch-silence' })]);

  const counts = ['emergencies', 'orders', 'unconfirmed'].filter((kind) => locked && duty.user && duty.open[kind])
    .map((kind) => h('p', { 'data-kind': kind }, t(`watch.open.${kind}`, { count: duty.open[kind] })));
  paint(open, counts.map((line) => line.textContent), () => counts);

  const caveats = [duty.watcher && refused() && t('watch.may_sleep'), chosen('signal') === 'none' && t('watch.muted'), locked && soundWithheld() && t('watch.tap')].filter(Boolean);
  const heading = t(duty.watcher ? 'watch.on' : away ? 'watch.phone.away' : 'watch.phone');
  paint(status, [attended, locked, heading, caveats], () => attended && [icon('eye'), h('p', h('b', heading), caveats.map((c) => [' · ', h('span', c)])),
    locked && Boolean(duty.watcher) && h('button', { type: 'button', class: 'button quiet', id: 'watch-leave', onclick: endWatch }, t('watch.end'))]);

  const losses = list.map((a) => ({ key: a.id, title: titleOf(a), words: adviceOf(a), urgent: repeats, open: awaitsUnlock(a) ? () => unlockButton().click() : undefined }));
  const doubts = caveats.length ? [{ key: 'watch', title: heading, words: caveats.join(' · ') }] : [];
  if (locked) post(bar, '');
  else if (first) post(bar, repeats ? 'sounding' : 'lost', losses);
  else post(bar, 'watch', doubts);

  const speaks = Boolean(duty.watcher) && locked && duty.jobs.has('ptt') && !list.some((a) => a.id === 'login');
  paint(talk, [speaks], () => speaks && talkButton());
}

/** Speaks on the channel that was chosen before the lock. */
function talkButton() {
  const key = h('button', { type: 'button', class: 'button wide', id: 'watch-talk' }, t('net.hold'));
  Promise.all([import('../ptt/keys.mjs'), import('../ptt/nets.mjs')]).then(([keys, nets]) => keys.holdable(key, nets.now.chosen), () => key.remove());
  return key;
}
