// @ts-check
// The nets that are on, and the one press that there is at a time.
import { changed, listen, on, state } from '../model.mjs';
import { jobReporter } from '../voice/job.mjs';
import { kept, save } from '../voice/nets.mjs';
import { Net } from './net.mjs';
import * as sound from './sound.mjs';
import { settleAll, Turn } from './speak.mjs';

export const MOST_NETS = 8;
const FLASH = 3;

/** @type {Map<string, Net>} by group */
export const nets = new Map();
/** @type {Map<string, () => void>} frees a net for other tabs */
const unlocks = new Map();

export const now = {
  /** @type {Turn | null} the newest press */
  turn: null,
  /** The group that keys and headset speak to. */
  chosen: '',
  /** The next press is an alert. */
  alert: false,
};

/**
 * Listens to a group's net. Only one tab of a browser does, or it would sound twice.
 * @param {string} to
 * @param {boolean} steal takes it from another tab
 */
export function open(to, steal) {
  const user = state.me?.id;
  if (!user || nets.has(to)) return;
  navigator.locks.request(`net ${to}`, steal ? { steal } : { ifAvailable: true }, (lock) => {
    if (!lock || nets.has(to) || state.me?.id !== user || !kept.on.includes(to)) return null;
    const net = new Net(to, user);
    nets.set(to, net);
    sound.context();
    sound.wake();
    if (steal || !nets.has(now.chosen)) now.chosen = to;
    if (!steal) net.catchUp();
    changed('nets');
    return new Promise((resolve) => { unlocks.set(to, () => resolve(null)); });
  }).catch(() => close(to));
}

/** @param {string} to */
export function close(to) {
  if (now.turn?.net.to === to) {
    if (now.turn.busy) now.turn.cutOff();
    now.turn = null;
  }
  nets.get(to)?.close();
  nets.delete(to);
  unlocks.get(to)?.();
  unlocks.delete(to);
  if (now.chosen === to) now.chosen = [...nets.keys()][0] ?? '';
  if (nets.size === 0) sound.close();
  changed('nets');
}

/** Switches a net on or off, also for the next visit. @param {string} to @param {boolean} wanted */
export function choose(to, wanted) {
  kept.on = [...kept.on.filter((x) => x !== to), ...(wanted ? [to] : [])];
  save(true);
  if (wanted) open(to, true);
  else close(to);
}

export function closeAll() {
  settleAll();
  [...nets.keys()].forEach(close);
}

export const maySpeak = (/** @type {Net} */ net) => !net.refusal && net.member(net.user)?.speaks !== false;

/** The key goes down. @param {string} [to] */
export function press(to = now.chosen) {
  const net = nets.get(to);
  if (!net || !maySpeak(net)) return;
  if (now.turn?.busy) {
    if (now.turn.speaking && now.turn.net === net) now.turn.hold();
    else if (!now.turn.held) pending = to;
    return;
  }
  Object.assign(now, { turn: new Turn(net, now.alert ? FLASH : 0), chosen: to, alert: false });
  changed('nets');
}

let pending = ''; // the net of a press that waits for the last one's end

export function release() {
  pending = '';
  now.turn?.release();
}

on('nets', () => {
  if (!pending || now.turn?.busy) return;
  press(pending);
  pending = '';
});

const report = jobReporter('ptt');
on('nets', () => report(nets.size === 0 ? 'ended' : sound.microphoneLost() ? 'lost' : 'running'));

listen((type, data) => {
  if (type === 'message' || type === 'file') nets.get(data.in)?.takeNote(data);
  if (!['reset', 'room', 'policy'].includes(type)) return;
  for (const net of nets.values()) {
    net.connect(); // what was refused may be allowed now
    if (type === 'reset') net.catchUp();
  }
});
