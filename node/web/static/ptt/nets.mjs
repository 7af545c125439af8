// @ts-check
// Keeps the push-to-talk channels ("nets") that are switched on, and handles the talk button. A
// Turn is one press of that button, and only one is active at a time.
import { changed, listen, on, state } from '../model.mjs';
import { jobReporter } from '../voice/job.mjs';
import { kept, save } from '../voice/nets.mjs';
import { Net } from './net.mjs';
import * as sound from './sound.mjs';
import { settleAll, Turn } from './speak.mjs';

export const MOST_NETS = 8;
const FLASH = 3;

/**
 * The channels that are switched on, by group address.
 * @type {Map<string, Net>}
 */
export const nets = new Map();
/**
 * Functions that release a channel's Web Lock to other tabs.
 * @type {Map<string, () => void>}
 */
const unlocks = new Map();

export const now = {
  /**
   * The latest press.
   * @type {Turn | null}
   */
  turn: null,
  /** The group to which the keyboard and headset transmit. */
  chosen: '',
  /** Whether the next press is an alert. */
  alert: false,
};

/**
 * Starts listening to a group's channel. Only one tab per browser listens to it, because otherwise
 * the audio would play twice.
 * @param {string} to
 * @param {boolean} steal take the channel over from another tab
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

/**
 * Switches a channel on or off, and remembers that for the next visit.
 * @param {string} to @param {boolean} wanted
 */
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

/**
 * Handles a press of the talk button.
 * @param {string} [to]
 */
export function press(to = now.chosen) {
  const net = nets.get(to);
  if (!net || !maySpeak(net)) return;
  if (now.turn?.busy) {
    if (now.turn.speaking && now.turn.net === net) now.turn.hold();
    else if (!now.turn.held) pendingPress = to;
    return;
  }
  Object.assign(now, { turn: new Turn(net, now.alert ? FLASH : 0), chosen: to, alert: false });
  changed('nets');
}

let pendingPress = ''; // the channel of a press that waits for the previous one to end

export function release() {
  pendingPress = '';
  now.turn?.release();
}

on('nets', () => {
  if (!pendingPress || now.turn?.busy) return;
  press(pendingPress);
  pendingPress = '';
});

const report = jobReporter('ptt');
on('nets', () => report(nets.size === 0 ? 'ended' : sound.microphoneLost() ? 'lost' : 'running'));

listen((type, data) => {
  if (type === 'message' || type === 'file') nets.get(data.in)?.takeNote(data);
  if (!['reset', 'room', 'policy'].includes(type)) return;
  for (const net of nets.values()) {
    net.connect(); // a refused channel may be allowed now
    if (type === 'reset') net.catchUp();
  }
});
