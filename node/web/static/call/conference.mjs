// @ts-check
// Being in a conference: how one begins and ends, and the bar that stays while one
// looks at chats or the map. stage.mjs shows the people.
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

/** @type {{seat: Seat, stage: Stage | null, timer: number} | null} */
let own = null;
let starting = false;
let ended = ''; // why the last seat is no more
let painted = '';
let noteTimer = 0;
const reportJob = jobReporter('call');
const bar = h('div', { class: 'call-bar', id: 'conference', role: 'region' });

on('session', () => {
  if (state.me) return;
  own?.seat.end('left');
  bar.remove();
});
listen((type, m) => { // a listener has nothing to wait for once the last speaker has gone
  const seat = own?.seat;
  if (type === 'message' && seat && !seat.speaks && m.call?.id === seat.invitation.call.id && m.call.status !== 'starting' && ![...seat.people.values()].some((p) => p.speaks)) seat.leave('ended');
});
addEventListener('pagehide', () => own?.seat.leave());
document.addEventListener('visibilitychange', () => look());

/** Offers the ways to call a conversation. @param {string} to @param {Invitation | null} running */
export function choose(to, running) {
  if (own) {
    open();
    return;
  }
  const sheet = dialog(t('conf.title'), { cls: 'sheet' });
  /** @type {(name: string, sign: string, act: () => void) => HTMLElement} */
  const way = (name, sign, act) => h('li', h('button', { type: 'button', class: 'conf-way', id: `conference-${name}`, onclick: () => { sheet.close(); act(); } },
    glyph(sign), h('span', h('span', { class: 'strong' }, t(`conf.way.${name}`)), h('span', { class: 'quiet' }, t(`conf.way.${name}.what`)))));
  const video = state.policy?.switches?.settings?.video === undefined;
  replace(sheet.body, h('ul', { class: 'conf-ways' },
    running ? way('running', 'enter', () => join(running, false)) : null,
    way('voice', 'microphone', () => start(to, {})),
    video ? way('video', 'camera', () => start(to, { video: true })) : null,
    isRoom(to) ? way('broadcast', 'broadcast', () => start(to, { broadcast: true })) : null));
}

/** @param {string} to @param {{video?: boolean, broadcast?: boolean}} how */
async function start(to, how) {
  if (own || starting || cannot()) return;
  starting = true;
  say(t('conf.starting'));
  try {
    await join(await call('POST', '/conferences', { body: { in: to, ...how } }), how.video === true);
  } catch (e) {
    refused(e, to);
  }
  starting = false;
}

/** @param {Invitation} m @param {boolean} video */
export async function join(m, video) {
  if (own?.seat.invitation.call.id === m.call.id) {
    open();
    return;
  }
  if (own) announce(t('error.in_call'));
  if (own || cannot()) return;
  const seat = new Seat(m, state.me?.id ?? '', () => paint(seat));
  own = { seat, stage: null, timer: setInterval(look, 1000) };
  clearTimeout(noteTimer);
  open();
  try {
    await seat.join();
  } catch (e) {
    seat.leave();
    refused(e, m.in);
    return;
  }
  if (seat.speaks) await own?.stage?.use('microphone', true, seat.muted);
  if (seat.speaks && video && !seat.noVideo && !seat.over) await own?.stage?.use('camera', true);
}

function cannot() {
  const why = missing();
  if (why) say(t(`call.${why}`));
  return why;
}

/** @param {any} e @param {string} to */
function refused(e, to) {
  const memo = e?.code === 'no_link' || e?.code === 'elsewhere';
  say(e?.code === 'not_found' ? t('call.over.ended') : errorText(e), memo ? memoKey(personIn(to), () => bar.remove()) : null);
}

function open() {
  const mine = own;
  if (!mine || mine.stage?.open) return;
  mine.stage = new Stage(mine.seat, look);
  look();
}

/** Keeps the page from locking, and tells whether pictures are looked at. */
function look() {
  const mine = own;
  if (!mine) return;
  const visible = document.visibilityState === 'visible';
  touched();
  mine.seat.hide(!visible || !mine.stage?.open);
}

/** @param {string} words @param {HTMLElement | null} [offer] stays until it is answered */
function say(words, offer) {
  painted = '';
  clearTimeout(noteTimer);
  if (!offer) noteTimer = setTimeout(() => bar.remove(), NOTE_MS);
  show('note', words, offer, key(t('close'), () => bar.remove(), { kind: 'quiet' }));
  announce(words);
}

/** @param {string} kind @param {unknown} words @param {unknown[]} keys */
function show(kind, words, ...keys) {
  const focus = bar.contains(document.activeElement) ? document.activeElement?.id : '';
  bar.className = `call-bar ${kind}`;
  bar.setAttribute('aria-label', t('call.title'));
  replace(bar, h('p', { class: 'call-words' }, icon('call'), h('span', words)), h('div', { class: 'call-actions' }, keys));
  if (!bar.isConnected) document.getElementById('call')?.after(bar);
  if (focus) document.getElementById(focus)?.focus();
}

/** @param {Seat} seat */
function paint(seat) {
  const mine = own;
  if (mine?.seat !== seat) return;
  reportJob(seat.over ? 'ended' : seat.microphone.lost ? 'lost' : 'running');
  if (seat.over) {
    own = null;
    ended = seat.over;
    clearInterval(mine.timer);
    mine.stage?.close();
    if (seat.over === 'left') bar.remove();
    else say(t(['unsealed', 'old'].includes(seat.over) ? `call.${seat.over}` : `conf.over.${seat.over}`));
    return;
  }
  mine.stage?.paint();
  const words = [titleOf(seat), statusOf(seat)];
  const signature = JSON.stringify([words, seat.muted, seat.speaks, seat.self?.hushed, Boolean(seat.connection?.tracks.microphone)]);
  if (signature === painted && bar.isConnected) return;
  painted = signature;
  show('own', [h('bdi', words[0]), h('span', { class: 'quiet conf-bar-status' }, words[1])],
    seat.speaks ? microphoneKey(seat, 'conference-bar-mute', (wanted) => seat.use('microphone', wanted).catch(() => announce(t('call.no_microphone')))) : null,
    key(t('conf.show'), open, { sign: 'grid', id: 'conference-show' }),
    key(t('conf.leave'), () => seat.leave(), { sign: 'leave', kind: 'danger', id: 'conference-bar-leave' }));
}

/** How the own seat is, null without one: for tests and the curious. */
export function report() {
  const { seat } = own ?? {};
  const c = seat?.connection;
  if (!seat || !c) return ended ? { over: ended } : null;
  const sum = (/** @type {RegExp} */ which, /** @type {'done' | 'failed'} */ what) => Object.entries(c.report.counts).reduce((n, [name, count]) => n + (which.test(name) ? count[what] : 0), 0);
  return {
    stage: c.stage, connections: c.connections, long: c.report.long, people: seat.people.size, listeners: seat.listeners, ...c.figures, silent: c.voices.every((v) => v.el.muted),
    sealed: sum(/microphone/, 'done'), opened: sum(/voice/, 'done'), failed: sum(/voice|picture/, 'failed'), heard: c.speaking().map((n) => seat.people.get(n)?.name),
  };
}

/** The elements that play the others' voices: for tests that listen. */
export const voices = () => own?.seat.connection?.voices.map((v) => v.el) ?? [];
