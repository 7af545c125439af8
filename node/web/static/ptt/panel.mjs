// @ts-check
// The push-to-talk UI: the panel in a group's chat, its settings dialog, and a bar for the channels
// ("nets") of other chats.
import { h, reconcile, replace, svg } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { clock, t } from '../lib/i18n.mjs';
import { changed, conversationIn, on, state } from '../model.mjs';
import { dialog, iconButton, name, nameText, percentText } from '../ui/parts.mjs';
import { glyph } from '../keep/looks.mjs';
import { FRAME_S, kept, save } from '../voice/nets.mjs';
import { minutes } from '../voice/note.mjs';
import { holdable } from './keys.mjs';
import { RESULT_MS } from './missed.mjs';
import { choose, maySpeak, nets, now } from './nets.mjs';
import { ALERT } from './player.mjs';
import * as sound from './sound.mjs';

/** @typedef {import('./net.mjs').Net} Net */
/** @typedef {Net['player']['history'][number]} Played */

const END_STATES = ['heard', 'noted'];
const MOST_NAMES = 3; // in the status line; the dialog marks all

/**
 * When the result of each press was first shown.
 * @type {WeakMap<object, number>}
 */
const resultShownAt = new WeakMap();

/**
 * Returns the result of a press that has ended, as a style name and a text.
 * @param {import('./speak.mjs').Turn} turn @returns {[string, string]}
 */
function resultOf({ state: end, why, heardByAll }) {
  if (end === 'failed') return ['bad', t(why === 'NotAllowedError' ? 'voice.denied' : 'voice.no_microphone')];
  return heardByAll ? ['heard', t('net.end.heard')] : [end, t(`net.end.${end}`)];
}

/**
 * The timer that ends each channel's display of names.
 * @type {WeakMap<Net, number>}
 */
const namesTimers = new WeakMap();

/**
 * Returns the status that names those who missed a transmission, or null once it has been shown.
 * @param {Net} net @returns {[string, string] | null}
 */
function missedOf(net) {
  const leftMs = net.missed.show(performance.now());
  if (leftMs === 0) return null;
  clearTimeout(namesTimers.get(net));
  namesTimers.set(net, setTimeout(() => changed('nets'), leftMs + 50));
  const { members } = net.missed;
  const names = members.slice(0, MOST_NAMES).map((m) => nameText({ id: m.user, name: m.name })).join(', ');
  return ['note', t('net.end.missed', { names: members.length > MOST_NAMES ? `${names} +${members.length - MOST_NAMES}` : names })];
}

/**
 * Returns the status of a channel on which somebody speaks or something is wrong, and otherwise null.
 * @param {Net} net @param {import('./speak.mjs').Turn | null} turn @returns {[string, string] | null}
 */
function activityOf(net, turn) {
  const { user, precedence = 0 } = net.player.playing ?? net.floor;
  if (turn?.speaking && turn.state === 'note') return ['note', t(`net.note.${turn.why}`)];
  if (turn?.speaking) return turn.state === 'live' ? ['own', t(turn.precedence ? 'net.you_alert' : 'net.you')] : ['wait', t('net.moment')];
  if (net.refusal) return ['bad', t(`net.refused.${net.refusal}`)];
  if (sound.withheld()) return ['bad', t('net.touch')];
  if (user && user !== net.user) {
    const who = { name: nameText({ id: user, name: net.member(user)?.name }) };
    return precedence >= ALERT ? ['alert', t('net.alerts', who)] : ['other', t('net.speaks', who)];
  }
  if (sound.microphoneLost()) return ['bad', t('voice.no_microphone')];
  if (turn?.interrupted && net.connected) return ['bad', t('net.interrupted')];
  if (turn?.state === 'failed') return recentResultOf(turn);
  return null;
}

/**
 * Returns the result of a press for RESULT_MS from the first call, and then null.
 * @param {import('./speak.mjs').Turn} turn
 */
function recentResultOf(turn) {
  if (!resultShownAt.has(turn)) {
    resultShownAt.set(turn, performance.now());
    setTimeout(() => changed('nets'), RESULT_MS + 50);
  }
  return performance.now() - Number(resultShownAt.get(turn)) < RESULT_MS ? resultOf(turn) : null;
}

/**
 * Returns a channel's status as a style name and a text.
 * @param {Net} net @returns {[string, string]}
 */
function stateOf(net) {
  const turn = now.turn?.net === net ? now.turn : null;
  const activity = activityOf(net, turn);
  if (activity) {
    net.missed.hide(performance.now());
    return activity;
  }
  const endedWithoutNames = turn && END_STATES.includes(turn.state) && turn.missed.length === 0;
  const result = missedOf(net) ?? (endedWithoutNames ? recentResultOf(turn) : null);
  if (result) return result;
  if (turn?.state === 'waiting' && turn.noted) return ['noted', t('net.end.noted')];
  if (!net.connected) return ['wait', t('net.connecting')];
  const others = net.members.filter((m) => m.user !== net.user);
  return ['quiet', t('net.listening', { some: others.filter((m) => net.listens(m.user)).length, all: others.length })];
}

/** @type {Record<string, string>} */
const ICONS = { bad: 'warn', alert: 'FLASH', other: 'live', own: 'live', heard: 'delivered', noted: 'queued', note: 'queued' };
const iconFor = (/** @type {string} */ kind) => (ICONS[kind] ? icon(ICONS[kind]) : glyph('radio'));

/**
 * Builds a channel's panel in a container, and returns a function that updates it.
 * @param {HTMLElement} container @param {Net} net
 */
export function panel(container, net) {
  const statusLine = h('p', { class: 'net-state', id: 'net-state' });
  const label = h('span');
  const talk = h('button', { type: 'button', class: 'button net-talk', id: 'net-talk', 'aria-describedby': 'net-state' }, glyph('microphone'), label);
  const alert = h('button', { type: 'button', class: 'button net-side', id: 'net-alert', onclick: () => { now.alert = !now.alert; changed('nets'); } }, icon('FLASH'), h('span', t('net.alert')));
  const replayButton = h('button', { type: 'button', class: 'button net-side', id: 'net-again', onclick: () => net.player.again() },
    svg('svg', { class: 'icon', viewBox: '0 0 24 24', 'aria-hidden': 'true' }, svg('path', { d: 'M4 4v5h5M4.500 9A8 8 0 1 1 4 13' })), h('span', t('net.again')));
  holdable(talk, net.to);
  // Refocus the talk button, so that the space bar transmits.
  for (const sideButton of [alert, replayButton]) sideButton.addEventListener('click', (/** @type {MouseEvent} */ e) => { if (e.detail > 0) talk.focus(); });
  replace(container,
    h('div', { class: 'net-head' }, statusLine, iconButton('settings', t('net.sheet'), () => showSettings(net), { id: 'net-sheet' }), iconButton('close', t('net.off'), () => choose(net.to, false), { id: 'net-off' })),
    h('div', { class: 'net-keys' }, alert, talk, replayButton));
  return () => {
    const [kind, statusText] = stateOf(net);
    if (container.dataset.state !== kind || statusLine.textContent !== statusText) replace(statusLine, iconFor(kind), h('span', statusText));
    container.dataset.state = kind;
    const action = !maySpeak(net) ? t('net.listen_only') : now.turn?.held ? t('net.let_go') : t(now.alert ? 'net.hold_alert' : 'net.hold');
    if (label.textContent !== action) replace(label, action);
    alert.disabled = !maySpeak(net) && !now.turn?.speaking;
    talk.disabled = alert.disabled;
    talk.classList.toggle('primary', !now.alert);
    talk.setAttribute('aria-pressed', String(now.turn?.held === true));
    alert.setAttribute('aria-pressed', String(now.alert));
    replayButton.disabled = net.player.history.length === 0;
  };
}

/**
 * Opens the dialog with the members and their volumes, the headset setting and the replays.
 * @param {Net} net
 */
function showSettings(net) {
  const list = h('ul', { class: 'net-people', id: 'net-people' });
  const replays = h('ul', { class: 'menu', id: 'net-history' });
  const recent = h('section', h('h3', t('net.history')), replays);
  const paint = () => {
    reconcile(list, net.members.filter((m) => m.user !== net.user), (/** @type {any} */ m) => m.user,
      (/** @type {any} */ m) => `${net.listens(m.user)} ${net.missed.has(m.user)} ${m.name}`, (/** @type {any} */ m) => memberRow(net, m));
    reconcile(replays, net.player.history, (/** @type {Played} */ x) => x.spurt.user + x.spurt.id, (/** @type {Played} */ x) => x.spurt.frames.length, (/** @type {Played} */ x) => replayRow(net, x));
    recent.hidden = net.player.history.length === 0;
  };
  const { body } = dialog(t('voice.net'), { onclose: on('nets', paint) });
  const headset = h('button', { type: 'button', class: 'button wide', id: 'net-headset', 'aria-pressed': String(kept.headset), onclick: () => {
    kept.headset = !kept.headset;
    headset.setAttribute('aria-pressed', String(kept.headset));
    save();
    changed('nets');
  } }, icon('delivered'), h('span', t('net.headset')));
  body.append(h('div', { class: 'net-sheet' }, h('p', { class: 'quiet' }, t('net.how')), list, headset, h('p', { class: 'quiet' }, t('net.keys')), recent));
  paint();
}

/** @param {Net} net @param {Played} played */
function replayRow(net, { spurt, at }) {
  return h('li', h('button', { type: 'button', class: 'menu-item', 'data-focus': 'replay', onclick: () => net.player.again(spurt) },
    glyph('play'), name({ id: spurt.user, name: net.member(spurt.user)?.name }, 'row-name'),
    h('span', { class: 'quiet' }, minutes(spurt.frames.length * FRAME_S)), h('span', { class: 'row-time' }, clock(new Date(at).toISOString()))));
}

/** @param {Net} net @param {import('./net.mjs').Member} m */
function memberRow(net, m) {
  const who = { id: m.user, name: m.name };
  const percent = h('span', { class: 'quiet' }, percentText(sound.volumeOf(m.user)));
  const volume = h('input', { type: 'range', min: 20, max: 200, step: 20, value: sound.volumeOf(m.user), 'aria-label': t('net.volume', { name: nameText(who) }), 'data-focus': 'volume' });
  volume.addEventListener('input', () => { // never zero: the speaker is told that this user heard
    kept.volumes[m.user] = Number(volume.value);
    sound.outputOf(m.user);
    replace(percent, percentText(Number(volume.value)));
    save();
  });
  const status = h('span', { class: 'quiet' }, t(net.listens(m.user) ? 'net.listens' : 'net.away'));
  const missed = net.missed.has(m.user) ? [h('span', { class: 'net-missed' }, t('net.missed'))] : [];
  return h('li', name(who), status, ...missed, volume, percent);
}

const bar = h('nav', { class: 'net-bar', id: 'nets' });

/** Shows the channels whose chat is not open. */
export function paintBar() {
  const others = [...nets.values()].filter((net) => net.to !== state.netPlace?.to);
  const bars = document.querySelector('#shell .bars');
  if (others.length === 0) bar.remove();
  else if (bar.parentNode !== bars) bars?.append(bar);
  bar.setAttribute('aria-label', t('voice.net'));
  const title = (/** @type {Net} */ net) => nameText(conversationIn(net.to)?.with);
  reconcile(bar, others, (/** @type {Net} */ net) => net.to, (/** @type {Net} */ net) => [title(net), stateOf(net), net.to === now.chosen].join(), (/** @type {Net} */ net) => {
    const [kind, statusText] = stateOf(net);
    const row = conversationIn(net.to);
    const parts = [iconFor(kind), h('bdi', { class: 'name' }, title(net)), h('span', { class: 'net-said' }, statusText), net.to === now.chosen && nets.size > 1 ? glyph('microphone') : null];
    return row ? h('a', { href: `#/chats/c/${encodeURIComponent(row.id)}`, 'data-state': kind }, parts)
      : h('button', { type: 'button', 'data-state': kind, title: t('net.off'), onclick: () => choose(net.to, false) }, parts, icon('close')); // its chat is gone
  });
}
