// @ts-check
// What must be noticed and has not been opened: urgent messages that are unread, and emergencies that stand.
import { call } from '../lib/api.mjs';
import { until } from '../lib/i18n.mjs';
import { listen, on, state } from '../model.mjs';
import { answered, changed, happen } from '../model/state.mjs';
import { confirmFetched } from './fetched.mjs';

/** @typedef {import('../model/state.mjs').Message} Message */
/** @typedef {{id: string, in: string, kind: string, author: string, author_name: string, mine: boolean, label: string, points: number[][], changed: string, stale?: string, deleted?: boolean}} Thing */
/** @typedef {'EMERGENCY' | 'FLASH' | 'IMMEDIATE'} Level */
/** @typedef {{key: string, level: Level, time: string, message?: Message, thing?: Thing}} Alert */

/** @type {Level[]} the most urgent first */
const LEVELS = ['EMERGENCY', 'FLASH', 'IMMEDIATE'];
const AGAIN_MS = 5000; // after a question that got no answer
const BURST_MS = 200;

/** @type {Map<string, Alert>} */
const alerts = new Map();
/** @type {Set<string>} those opened on this page; of a message the node hears once it has stood on the screen */
const opened = new Set();

/** @type {Set<string>} the kinds of which the node has answered */
const known = new Set();

on('forgotten', () => { alerts.clear(); opened.clear(); known.clear(); });

/** Whether what is not pending is really over. */
export const complete = () => known.has('message') && known.has('thing');

/** The most urgent first, and the newest of those. */
export const pending = () => [...alerts.values()]
  .filter((a) => !opened.has(a.key) && !(until(a.thing?.stale) <= 0))
  .sort((a, b) => LEVELS.indexOf(a.level) - LEVELS.indexOf(b.level) || Date.parse(b.time) - Date.parse(a.time));

/** @param {Alert} alert */
export function markOpened(alert) {
  opened.add(alert.key);
  changed('alerts');
}

/** @param {Message} m */
export const levelOf = (m) => LEVELS.find((level) => level === String(m.precedence).toUpperCase());

/** @param {Message} m */
function takeMessage(m) {
  const level = levelOf(m);
  if (level && m.unread && !m.outgoing && m.state !== 'recalled' && m.state !== 'expired') alerts.set(m.id, { key: m.id, level, time: m.sent, message: m });
  else if (!alerts.delete(m.id)) return;
  changed('alerts');
}

/** @param {Thing} o */
function takeThing(o) {
  const key = `${o.author}/${o.id}`;
  if (o.kind === 'emergency' && !o.deleted && !o.mine) alerts.set(key, { key, level: 'EMERGENCY', time: o.changed, thing: o });
  else if (alerts.delete(key)) opened.delete(key); // raised again, it is a new one
  else return;
  changed('alerts');
}

/**
 * One kind of alerts as the node has them now. Returns a function that asks, and one that ends the asking.
 * @param {'message' | 'thing'} kind
 * @param {() => Promise<any[]>} ask
 * @param {(item: any) => void} take
 */
function snapshot(kind, ask, take) {
  let timer = 0;
  let asked = 0;
  const load = () => {
    const mine = ++asked;
    timer = 0;
    answered(ask, (items) => {
      if (mine !== asked) return;
      for (const [key, a] of alerts) if (a[kind]) alerts.delete(key);
      items.forEach(take);
      known.add(kind);
      changed('alerts');
    }).catch((e) => { if (mine === asked && (e.code === 'unreachable' || e.status >= 500)) timer ||= setTimeout(load, AGAIN_MS); });
  };
  load();
  return { soon: () => { timer ||= setTimeout(load, BURST_MS); }, stop: () => { asked++; clearTimeout(timer); } };
}

/** Keeps the list true until the function that it returns is called. */
export function follow() {
  const messages = snapshot('message', async () => (await call('GET', '/alerts')).messages, takeMessage);
  const things = snapshot('thing', async () => (await call('GET', '/objects?kind=emergency')).objects, takeThing);
  const both = () => { messages.soon(); things.soon(); };
  const stops = [messages.stop, things.stop, confirmFetched(pending),
    on('conversations', () => { if (state.connection === 'polling') both(); }), // no events come then
    listen((type, data) => {
      if (type === 'reset' || type === 'policy' || type === 'marks') both();
      else if (type === 'object') happen(() => takeThing(data.object ?? data));
      else if (type === 'message' || type === 'state') {
        const m = data.message ?? data;
        if (m.type) happen(() => takeMessage(m));
        else if (alerts.has(m.id)) messages.soon();
      }
    })];
  return () => stops.forEach((stop) => stop());
}
