// @ts-check
// The way to push-to-talk, which is fetched when a net is switched on, and what the
// browser keeps of it, sealed: the nets, the volumes, and how much of each spurt was heard.
import { isRoom } from '../lib/conversation.mjs';
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { changed, on, state } from '../model.mjs';
import { onDemand } from '../ui/parts.mjs';
import { glyph } from '../keep/looks.mjs';
import * as shelf from '../keep/shelf.mjs';

export const FRAME_S = 0.06;
/** In the place of a count of frames. */
export const ALL = 1e6;
const MOST_HEARD = 1000; // spurts
const SAVE_MS = 300;

const blank = () => ({
  /** @type {string[]} */ on: [],
  /** @type {Record<string, number>} by user, in percent */ volumes: {},
  /** @type {Record<string, number>} frames, by user and spurt, the oldest first */ heard: {},
  headset: false,
});

export const kept = blank();

/** @type {(() => Promise<typeof import('../ptt/ptt.mjs')>)} */
const load = onDemand('../ptt/ptt.mjs');
/** @type {typeof import('../ptt/ptt.mjs') | null} */
let ptt = null;
export const pttModules = async () => (ptt = await load());

let saving = 0;
let turn = 0; // counts logins and locks

function saveNow() {
  if (saving) shelf.writeNote('nets', kept);
  clearTimeout(saving);
  saving = 0;
}

/** Keeps what has changed, soon or at once: a page that closes may not get to it. */
export function save(atOnce = false) {
  saving ||= setTimeout(saveNow, SAVE_MS);
  if (atOnce) saveNow();
}

addEventListener('pagehide', saveNow);

export const heardOf = (/** @type {string} */ user, /** @type {string} */ spurt) => kept.heard[`${user}/${spurt}`] ?? 0;

/** @param {string} user @param {string} spurt @param {number} frames */
export function noteHeard(user, spurt, frames) {
  const before = heardOf(user, spurt);
  if (frames <= before) return;
  kept.heard[`${user}/${spurt}`] = frames;
  if (before === 0) for (const old of Object.keys(kept.heard).slice(0, -MOST_HEARD)) delete kept.heard[old];
  if (frames === ALL) changed('heard');
  save(frames === ALL);
}

/** @type {WeakMap<Element, () => void>} */
const painters = new WeakMap();

/** Calls paint when a spurt was heard, while the player el is on the screen. @param {Element} el @param {() => void} paint */
export const onHeard = (el, paint) => painters.set(el, paint);

on('heard', () => document.querySelectorAll('.voice').forEach((el) => painters.get(el)?.()));

/** Listens again to the nets that were on. */
export async function resumeNets() {
  const mine = ++turn;
  const note = await shelf.readNote('nets');
  if (mine !== turn) return;
  Object.assign(kept, note);
  changed('heard');
  const modules = kept.on.length > 0 && await pttModules().catch(() => null); // its key tries again
  if (modules && mine === turn) modules.resume();
}

/** Nothing is heard or spoken behind the login. */
export function pauseNets() {
  turn++;
  ptt?.pause();
  saveNow();
  Object.assign(kept, blank());
}

/**
 * Gives the composer of a group its keys for the net, and the place above it. Returns what ends that.
 * @param {import('../ui/composer.mjs').Composer} c
 */
export function netKey(c) {
  if (!isRoom(c.to)) return () => {};
  const listen = () => pttModules().then((m) => m.switchOn(c.to, c.say), () => c.say(t('error.unreachable')));
  const key = (/** @type {string} */ id) => h('button', { type: 'button', class: 'button', id, onclick: listen }, glyph('radio'), h('span', t('voice.net')));
  const place = h('section', { class: 'net', id: 'net', 'aria-label': t('voice.net') }, key('net-on'));
  c.el.before(place);
  c.send.before(h('button', { type: 'button', class: 'icon-button net-key', id: 'net-key', 'aria-label': t('voice.net'), title: t('voice.net'), onclick: listen }, glyph('radio')));
  c.tools.append(key('compose-net'));
  const here = { to: c.to, place };
  state.netPlace = here;
  changed('nets');
  return () => {
    if (state.netPlace === here) state.netPlace = null;
    changed('nets');
  };
}
