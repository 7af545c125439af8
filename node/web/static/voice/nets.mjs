// @ts-check
// Loads push-to-talk (ptt/) when a channel ("net") is switched on, and keeps its settings in the
// encrypted browser storage: the active channels, the volumes, and how much of each spurt
// (transmission) was heard.
import { isRoom } from '../lib/conversation.mjs';
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { changed, on, state } from '../model.mjs';
import { onDemand } from '../ui/parts.mjs';
import { glyph } from '../keep/looks.mjs';
import * as shelf from '../keep/shelf.mjs';

export const FRAME_S = 0.06;
/** A frame count that stands for a spurt that was heard completely. */
export const ALL = 1e6;
const MAX_HEARD = 1000; // spurts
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
export const pttModules = async () => {
  ptt = await load();
  return ptt;
};

let saveTimer = 0;
let sessionCount = 0; // incremented at each login and lock

function saveNow() {
  if (saveTimer) shelf.writeNote('nets', kept);
  clearTimeout(saveTimer);
  saveTimer = 0;
}

/**
 * Saves the settings after a short delay, or immediately if `atOnce` is true. A closing page needs
 * the latter, because its timer may never fire.
 */
export function save(atOnce = false) {
  saveTimer ||= setTimeout(saveNow, SAVE_MS);
  if (atOnce) saveNow();
}

addEventListener('pagehide', saveNow);

/** Returns how many frames of a spurt were heard. */
export const heardOf = (/** @type {string} */ user, /** @type {string} */ spurt) => kept.heard[`${user}/${spurt}`] ?? 0;

/**
 * Records that a spurt was heard up to a frame count.
 * @param {string} user @param {string} spurt @param {number} frames
 */
export function noteHeard(user, spurt, frames) {
  const before = heardOf(user, spurt);
  if (frames <= before) return;
  kept.heard[`${user}/${spurt}`] = frames;
  if (before === 0) for (const old of Object.keys(kept.heard).slice(0, -MAX_HEARD)) delete kept.heard[old];
  if (frames === ALL) changed('heard');
  save(frames === ALL);
}

/** @type {WeakMap<Element, () => void>} */
const painters = new WeakMap();

/**
 * Calls paint() whenever a spurt has been heard, for as long as the player element `el` is in the
 * document.
 * @param {Element} el @param {() => void} paint
 */
export const onHeard = (el, paint) => painters.set(el, paint);

on('heard', () => document.querySelectorAll('.voice').forEach((el) => painters.get(el)?.()));

/** Loads the settings, and resumes the channels that were on. */
export async function resumeNets() {
  sessionCount++;
  const session = sessionCount;
  const note = await shelf.readNote('nets');
  if (session !== sessionCount) return;
  Object.assign(kept, note);
  changed('heard');
  // If loading fails, the channel's button tries again when it is pressed.
  const modules = kept.on.length > 0 && await pttModules().catch(() => null);
  if (modules && session === sessionCount) modules.resume();
}

/**
 * Stops all channels and clears the settings from memory, because nothing may be heard or spoken
 * without a login.
 */
export function pauseNets() {
  sessionCount++;
  ptt?.pause();
  saveNow();
  Object.assign(kept, blank());
}

/**
 * Adds the push-to-talk buttons to a group's composer, and the panel's container above it. Returns
 * a cleanup function.
 * @param {import('../ui/composer.mjs').Composer} composer
 */
export function netKey(composer) {
  if (!isRoom(composer.to)) return () => {};
  const listen = () => pttModules().then((m) => m.switchOn(composer.to, composer.say), () => composer.say(t('error.unreachable')));
  const channelButton = (/** @type {string} */ id) => h('button', { type: 'button', class: 'button', id, onclick: listen }, glyph('radio'), h('span', t('voice.net')));
  const place = h('section', { class: 'net', id: 'net', 'aria-label': t('voice.net') }, channelButton('net-on'));
  composer.el.before(place);
  composer.send.before(h('button', { type: 'button', class: 'icon-button net-key', id: 'net-key', 'aria-label': t('voice.net'), title: t('voice.net'), onclick: listen }, glyph('radio')));
  composer.tools.append(channelButton('compose-net'));
  const here = { to: composer.to, place };
  state.netPlace = here;
  changed('nets');
  return () => {
    if (state.netPlace === here) state.netPlace = null;
    changed('nets');
  };
}
