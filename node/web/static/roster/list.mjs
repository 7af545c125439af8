// @ts-check
// The roster as the node lists it: who was heard when, the silent first. It is loaded only while a
// screen shows it. Changes are published under the topic 'roster'.
import { call } from '../lib/api.mjs';
import { changed, listen, on, state } from '../model.mjs';

/**
 * @typedef {object} Entry
 * @property {string} id
 * @property {string} name
 * @property {'silent' | 'heard' | 'untracked'} state
 * @property {string} [last_heard]
 * @property {'connected' | 'away'} [phone]
 * @property {string} [position_time]
 * @property {{name: string, here?: boolean, in_reach: boolean, last_heard?: string}} [node]
 */

const REFRESH_MS = 20000; // people fall silent without an event
const GATHER_MS = 3000; // a company's positions cause several events a second
const NEWS = ['message', 'state', 'contact', 'link', 'policy', 'reset'];

const blank = () => ({
  /** By user, in the node's order. @type {Map<string, Entry & {place: number}>} */ entries: new Map(),
  silentAfterS: 0,
  /** Whether a request has ended, even without an answer. */ asked: false,
});

export const roster = blank();

on('forgotten', () => Object.assign(roster, blank()));

/** Returns where a user stands in the roster; unknown users come last. @param {string} user */
export const placeInRoster = (user) => roster.entries.get(user)?.place ?? roster.entries.size;

export const silentCount = () => [...roster.entries.values()].filter((e) => e.state === 'silent').length;

async function load() {
  const { me } = state;
  const answer = await call('GET', '/roster', { quiet: true }).catch(() => null);
  if (state.me !== me) return;
  roster.asked = true;
  if (answer) {
    roster.entries = new Map(answer.people.map((/** @type {Entry} */ e, /** @type {number} */ place) => [e.id, { ...e, place }]));
    roster.silentAfterS = answer.silent_after_s;
  }
  changed('roster');
}

/** Keeps the roster current, with one request at a time, until the returned function is called. */
export function followRoster() {
  let timer = 0;
  let pause = 0; // of the timer; 0 while a request runs
  let stale = false;
  let stopped = false;
  const schedule = (/** @type {number} */ ms) => {
    clearTimeout(timer);
    pause = ms;
    timer = setTimeout(refresh, ms);
  };
  const refresh = async () => {
    pause = 0;
    stale = false;
    if (!document.hidden || !roster.asked) await load();
    if (!stopped) schedule(stale ? GATHER_MS : REFRESH_MS);
  };
  const stop = listen((type) => {
    stale ||= NEWS.includes(type);
    if (stale && pause === REFRESH_MS) schedule(GATHER_MS);
  });
  refresh();
  return () => {
    stopped = true;
    clearTimeout(timer);
    stop();
  };
}
