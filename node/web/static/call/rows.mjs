// @ts-check
// Conferences that the user has not joined: the Join button in a conversation, and the ringing bar.
// The code for taking part (conference.mjs) is loaded at the first press.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { isRoom } from '../lib/conversation.mjs';
import { addWords, t, until } from '../lib/i18n.mjs';
import { changed, conversationIn, isOwn, listen, on, state } from '../model.mjs';
import { announce, button, nameText, screenModules, styles } from '../ui/parts.mjs';

/** @typedef {import('./seat.mjs').Invitation} Invitation */

const RING_MS = 45000;
const MAX_RING_AGE_S = 120; // by the sender's clock
const MAX_JOIN_AGE_S = 12 * 3600; // for a conference whose end was never announced

export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('conference-styles', new URL('./conference.css', import.meta.url).pathname),
  screenModules(), // they load the translations shared with one-to-one calls
]);

/**
 * The invitations by conference ID. null marks a conference that has ended.
 * @type {Map<string, Invitation | null>}
 */
const invitations = new Map();
/** @type {Invitation[]} */
let ringing = [];
const bar = h('div', { class: 'call-bar ringing', id: 'conference-ring', role: 'region' });

const loadConference = () => import('./conference.mjs');
const failed = () => announce(t('error.unreachable'));

/** @param {Invitation} m @param {boolean} [video] */
function join(m, video = false) {
  stopRinging(m.call.id);
  loadConference().then((c) => c.join(m, video), failed);
}

/**
 * Shows the dialog for calling a conversation.
 * @param {string} to
 */
export function choose(to) {
  const running = [...invitations.values()].findLast((m) => m?.in === to && -until(m.sent) < MAX_JOIN_AGE_S);
  return loadConference().then((c) => c.choose(to, running ?? null), failed);
}

/** @param {Invitation} m */
function trackStatus(m) {
  if (m.call.status === 'starting') {
    if (invitations.get(m.call.id) !== null) invitations.set(m.call.id, m);
    return;
  }
  stopRinging(m.call.id);
  if (m.call.status === 'missed' && !isRoom(m.in)) return; // the others may still be in it
  invitations.set(m.call.id, null);
  for (const joinButton of document.querySelectorAll(`[data-conference="${CSS.escape(m.call.id)}"]`)) joinButton.remove();
}

/**
 * Adds a Join button to the row of a message that started a conference, if the conference is still
 * open.
 * @param {HTMLElement} el @param {Invitation} m
 */
export function row(el, m) {
  trackStatus(m);
  if (m.call.status !== 'starting' || !invitations.get(m.call.id) || -until(m.sent) > MAX_JOIN_AGE_S || !state.calls) return;
  el.append(button(t(m.call.broadcast && !isOwn(m) ? 'conf.listen' : 'conf.join'), () => join(m), /** @type {any} */ ({ kind: 'primary', 'data-conference': m.call.id })));
}

/**
 * Handles a newly received conference message, and rings for a recent invitation.
 * @param {Invitation} m
 */
export function heard(m) {
  trackStatus(m);
  if (m.call.status !== 'starting' || !invitations.get(m.call.id) || isOwn(m) || -until(m.sent) > MAX_RING_AGE_S || !state.calls) return;
  if (/** @type {any} */ (conversationIn(m.in))?.muted) return;
  ringing = [...ringing.filter((r) => r.call.id !== m.call.id), m];
  setTimeout(() => stopRinging(m.call.id), RING_MS);
  paint();
}

/** @param {string} id */
function stopRinging(id) {
  if (!ringing.some((m) => m.call.id === id)) return;
  ringing = ringing.filter((m) => m.call.id !== id);
  paint();
}

listen((type, data) => { if (type === 'conference' && data.seated) stopRinging(data.id); });
on('session', () => {
  if (state.me) return;
  invitations.clear();
  ringing = [];
  paint();
});

function paint() {
  state.rings = ringing.map((m) => ({ id: m.call.id, with: m.from, outgoing: false, state: 'ringing' }));
  changed('calls');
  const [m] = ringing;
  if (!m) {
    bar.remove();
    return;
  }
  const names = { name: nameText(m.from), room: nameText(conversationIn(m.in)?.with) };
  const words = t(`conf.rings${m.call.broadcast ? '.broadcast' : ''}${isRoom(m.in) ? '.room' : ''}`, names);
  bar.setAttribute('aria-label', t('call.title'));
  replace(bar, h('p', { class: 'call-words' }, icon('call'), h('span', words)), h('div', { class: 'call-actions' },
    button(t(m.call.broadcast ? 'conf.listen' : 'conf.join'), () => join(m), /** @type {any} */ ({ kind: 'primary', iconName: 'call', id: 'conference-accept' })),
    m.call.video && !m.call.broadcast ? button(t('conf.join.video'), () => join(m, true), /** @type {any} */ ({ id: 'conference-accept-video' })) : null,
    button(t('conf.later'), () => stopRinging(m.call.id), /** @type {any} */ ({ id: 'conference-later' }))));
  document.getElementById('call')?.after(bar);
  announce(words);
}
