// @ts-check
// Starts, joins and ends conferences (group calls), and shows the call bar that stays visible over
// chats and the map. A Seat (seat.mjs) is this page's participation in a conference. The Stage
// (stage.mjs) is the dialog that shows the participants.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { isRoom, personIn } from '../lib/conversation.mjs';
import { t } from '../lib/i18n.mjs';
import { call } from '../lib/api.mjs';
import { touched } from '../lib/idle.mjs';
import { listen, on, state } from '../model.mjs';
import { announce, dialog, errorText } from '../ui/parts.mjs';
import { jobReporter } from '../voice/job.mjs';
import { glyph, key } from './signs.mjs';
import { missing } from './media.mjs';
import { memoKey } from './memo.mjs';
import { Seat } from './seat.mjs';
import { Stage, microphoneKey, statusOf, titleOf } from './stage.mjs';

/** @typedef {import('./seat.mjs').Invitation} Invitation */

const NOTE_MS = 8000;

/**
 * The conference that this page is in.
 * @type {{seat: Seat, stage: Stage | null, timer: number, endAnnounced?: boolean} | null}
 */
let active = null;
let starting = false;
let lastEndReason = '';
let painted = '';
let noteTimer = 0;
const reportJob = jobReporter('call');
const bar = h('div', { class: 'call-bar', id: 'conference', role: 'region' });

on('session', () => {
  if (state.me) return;
  active?.seat.end('left');
  bar.remove();
});
listen((type, m) => {
  if (type !== 'message' || !active || m.call?.id !== active.seat.invitation.call.id || m.call.status === 'starting') return;
  active.endAnnounced = true;
  onSeatChange(active.seat);
});
addEventListener('pagehide', () => active?.seat.leave());
document.addEventListener('visibilitychange', () => syncVisibility());

/**
 * Shows the dialog that offers to start a voice, video or broadcast call in the conversation `to`.
 * If a conference is running there, the dialog also offers to join it.
 * @param {string} to @param {Invitation | null} running
 */
export function choose(to, running) {
  if (active) {
    openStage();
    return;
  }
  const sheet = dialog(t('conf.title'), { cls: 'sheet' });
  /** @type {(name: string, sign: string, act: () => void) => HTMLElement} */
  const option = (name, sign, onChoose) => h('li', h('button', { type: 'button', class: 'conf-way', id: `conference-${name}`, onclick: () => { sheet.close(); onChoose(); } },
    glyph(sign), h('span', h('span', { class: 'strong' }, t(`conf.way.${name}`)), h('span', { class: 'quiet' }, t(`conf.way.${name}.what`)))));
  const video = state.policy?.switches?.settings?.video === undefined;
  replace(sheet.body, h('ul', { class: 'conf-ways' },
    running ? option('running', 'enter', () => join(running, false)) : null,
    option('voice', 'microphone', () => start(to, {})),
    video ? option('video', 'camera', () => start(to, { video: true })) : null,
    isRoom(to) ? option('broadcast', 'broadcast', () => start(to, { broadcast: true })) : null));
}

/** @param {string} to @param {{video?: boolean, broadcast?: boolean}} options */
async function start(to, options) {
  if (active || starting || reportUnsupported()) return;
  starting = true;
  showNote(t('conf.starting'));
  try {
    await join(await call('POST', '/conferences', { body: { in: to, ...options } }), options.video === true);
  } catch (e) {
    showFailure(e, to);
  }
  starting = false;
}

/** @param {Invitation} m @param {boolean} video */
export async function join(m, video) {
  if (active?.seat.invitation.call.id === m.call.id) {
    openStage();
    return;
  }
  if (active) announce(t('error.in_call'));
  if (active || reportUnsupported()) return;
  const seat = new Seat(m, state.me?.id ?? '', () => onSeatChange(seat));
  active = { seat, stage: null, timer: setInterval(syncVisibility, 1000) };
  clearTimeout(noteTimer);
  openStage();
  try {
    await seat.join();
  } catch (e) {
    seat.leave();
    showFailure(e, m.in);
    return;
  }
  if (seat.speaks) await active?.stage?.use('microphone', true, seat.muted);
  if (seat.speaks && video && !seat.noVideo && !seat.over) await active?.stage?.use('camera', true);
}

function reportUnsupported() {
  const why = missing();
  if (why) showNote(t(`call.${why}`));
  return why;
}

/** @param {any} e @param {string} to */
function showFailure(e, to) {
  const memo = ['no_link', 'no_airtime', 'elsewhere'].includes(e?.code);
  showNote(e?.code === 'not_found' ? t('call.over.ended') : errorText(e), memo ? memoKey(personIn(to), () => bar.remove()) : null);
}

function openStage() {
  const current = active;
  if (!current || current.stage?.open) return;
  current.stage = new Stage(current.seat, syncVisibility);
  syncVisibility();
}

/**
 * Counts as user activity, so that the page does not lock during a call, and tells the Seat whether
 * video is visible.
 */
function syncVisibility() {
  const current = active;
  if (!current) return;
  const visible = document.visibilityState === 'visible';
  touched();
  current.seat.hide(!visible || !current.stage?.open);
}

/**
 * Shows a note in the call bar for NOTE_MS.
 * @param {string} words
 * @param {HTMLElement | null} [offer] a button; a note with one stays until the user responds
 */
function showNote(words, offer) {
  painted = '';
  clearTimeout(noteTimer);
  if (!offer) noteTimer = setTimeout(() => bar.remove(), NOTE_MS);
  showBar('note', words, offer, key(t('close'), () => bar.remove(), { kind: 'quiet' }));
  announce(words);
}

/** @param {string} kind @param {unknown} words @param {unknown[]} buttons */
function showBar(kind, words, ...buttons) {
  const focus = bar.contains(document.activeElement) ? document.activeElement?.id : '';
  bar.className = `call-bar ${kind}`;
  bar.setAttribute('aria-label', t('call.title'));
  replace(bar, h('p', { class: 'call-words' }, icon('call'), h('span', words)), h('div', { class: 'call-actions' }, buttons));
  if (!bar.isConnected) document.getElementById('call')?.after(bar);
  if (focus) document.getElementById(focus)?.focus();
}

/**
 * A listen-only participant leaves once the end is announced in the chat and the last speaker has
 * gone. The two arrive by different connections, in either order.
 * @param {Seat} seat
 */
function onSeatChange(seat) {
  const deserted = !seat.speaks && ![...seat.people.values()].some((p) => p.speaks);
  if (active?.endAnnounced && deserted && !seat.over) seat.leave('ended');
  else paint(seat);
}

/** @param {Seat} seat */
function paint(seat) {
  const current = active;
  if (current?.seat !== seat) return;
  reportJob(seat.over ? 'ended' : seat.microphone.lost ? 'lost' : 'running');
  if (seat.over) {
    active = null;
    lastEndReason = seat.over;
    clearInterval(current.timer);
    current.stage?.close();
    if (seat.over === 'left') bar.remove();
    else showNote(t(['unsealed', 'old'].includes(seat.over) ? `call.${seat.over}` : `conf.over.${seat.over}`));
    return;
  }
  current.stage?.paint();
  const words = [titleOf(seat), statusOf(seat)];
  const signature = JSON.stringify([words, seat.muted, seat.speaks, seat.self?.hushed, Boolean(seat.connection?.tracks.microphone)]);
  if (signature === painted && bar.isConnected) return;
  painted = signature;
  showBar('own', [h('bdi', words[0]), h('span', { class: 'quiet conf-bar-status' }, words[1])],
    seat.speaks ? microphoneKey(seat, 'conference-bar-mute', (wanted) => seat.use('microphone', wanted).catch(() => announce(t('call.no_microphone')))) : null,
    key(t('conf.show'), openStage, { sign: 'grid', id: 'conference-show' }),
    key(t('conf.leave'), () => seat.leave(), { sign: 'leave', kind: 'danger', id: 'conference-bar-leave' }));
}

/**
 * Returns diagnostics for tests and debugging: the current conference's figures, or why the last
 * one ended, or null.
 */
export function report() {
  const { seat } = active ?? {};
  const c = seat?.connection;
  if (!seat || !c) return lastEndReason ? { over: lastEndReason } : null;
  const sum = (/** @type {RegExp} */ which, /** @type {'done' | 'failed'} */ what) => Object.entries(c.report.counts).reduce((n, [name, count]) => n + (which.test(name) ? count[what] : 0), 0);
  return {
    stage: c.stage, connections: c.connections, long: c.report.long, people: seat.people.size, listeners: seat.listeners, ...c.figures, silent: c.voices.every((v) => v.el.muted),
    sealed: sum(/microphone/, 'done'), opened: sum(/voice/, 'done'), failed: sum(/voice|picture/, 'failed'), heard: c.speaking().map((n) => seat.people.get(n)?.name),
  };
}

/** Returns the audio elements that play the other participants, for tests. */
export const voices = () => active?.seat.connection?.voices.map((v) => v.el) ?? [];
