// @ts-check
// Tracks the alerts that the user has not opened yet: urgent messages, their edits and recalls, and
// active emergencies.
import { call } from '../lib/api.mjs';
import { until } from '../lib/i18n.mjs';
import { listen, on, state } from '../model.mjs';
import { answered, changed, happen } from '../model/state.mjs';
import { liveKey } from '../model/threads.mjs';
import { followReports, isQuiet, reports } from '../report/list.mjs';

/** @typedef {import('../model/state.mjs').Message} Message */
/**
 * A map object.
 * @typedef {{id: string, in: string, kind: string, author: string, author_name: string, mine: boolean, label: string, points: number[][], changed: string, stale?: string, deleted?: boolean, dated?: string}} Thing
 */
/** @typedef {'EMERGENCY' | 'FLASH' | 'IMMEDIATE'} Level */
/** @typedef {{key: string, level: Level, time: string, message?: Message, thing?: Thing}} Alert */

/** @type {Level[]} the most urgent first */
const LEVELS = ['EMERGENCY', 'FLASH', 'IMMEDIATE'];
const RETRY_MS = 5000; // after a failed request
const DEBOUNCE_MS = 200;
const STATES_WAIT_MS = 3000; // the longest that an alert waits for the state of its report

/** @type {Map<string, Alert>} */
const alerts = new Map();
/**
 * Keys of the alerts that the user has opened on this page. They are tracked here because the node
 * learns that a message is read only once the message has been on screen.
 * @type {Set<string>}
 */
const opened = new Set();

/**
 * The kinds of alert that have been loaded from the node: 'message', and 'thing' for emergencies,
 * which are map objects.
 * @type {Set<string>}
 */
const loadedKinds = new Set();

let statesOverdue = false;
const awaitsStates = () => !reports.loaded && !statesOverdue;

/** Reports whether an alert may yet turn out to be taken or done. @param {Alert} a */
const isUndecided = ({ message: m }) => awaitsStates() && (!m || 'report' in m || 'step' in m);

on('forgotten', () => { alerts.clear(); opened.clear(); loadedKinds.clear(); });

/**
 * Reports whether both kinds of alert are loaded, so that an alert missing from pending() is really
 * over.
 */
export const complete = () => loadedKinds.has('message') && loadedKinds.has('thing') && !awaitsStates();

/** Returns the unopened alerts, most urgent first and then newest first. */
export const pending = () => [...alerts.values()]
  .filter((a) => !opened.has(a.key) && !(until(a.thing?.stale) <= 0) && !isQuiet(a) && !isUndecided(a))
  .sort((a, b) => LEVELS.indexOf(a.level) - LEVELS.indexOf(b.level) || Date.parse(b.time) - Date.parse(a.time));

/** @param {{key: string}} alert */
export function markOpened(alert) {
  opened.add(alert.key);
  changed('alerts');
}

/** @param {Message} m */
export const levelOf = (m) => LEVELS.find((level) => level === String(m.precedence).toUpperCase());

/** Identifies a message's current content, so that each change is a new alert. @param {Message} m */
export const alertKey = (m) => (liveKey(m) ? `${liveKey(m)} ${m.place}` : m.revision ? `${m.id}/${m.revision}` : m.id);

/** Whether the user has yet to see a message, or its edit or recall. @param {Message} m */
export const isUnseen = (m) => !m.outgoing && Boolean(m.change_unread || (m.unread && m.state !== 'recalled' && m.state !== 'expired'));

/** Whether a message alerts until it or its banner is tapped. @param {Message} m */
export const awaitsTap = (m) => Boolean(levelOf(m)) && isUnseen(m) && !opened.has(alertKey(m));

/** @param {Message} m */
function applyMessage(m) {
  const level = levelOf(m);
  const id = liveKey(m) || m.id;
  if (level && isUnseen(m)) alerts.set(id, { key: alertKey(m), level, time: m.edited ?? m.sent, message: m });
  else if (!alerts.delete(id)) return;
  changed('alerts');
}

/** @param {Thing} o */
function applyMapObject(o) {
  const key = `${o.author}/${o.id}`;
  if (o.kind === 'emergency' && !o.deleted && !o.mine) alerts.set(key, { key, level: 'EMERGENCY', time: o.changed, thing: o });
  else if (alerts.delete(key)) opened.delete(key); // an emergency that is raised again alerts again
  else return;
  changed('alerts');
}

/**
 * Loads one kind of alert from the node, replacing the known alerts of that kind. Returns two
 * functions: soon() schedules a reload, and stop() cancels loading.
 * @param {'message' | 'thing'} kind
 * @param {() => Promise<any[]>} fetchItems
 * @param {(item: any) => void} apply
 */
function startLoader(kind, fetchItems, apply) {
  let timer = 0;
  let latestRequest = 0;
  const load = () => {
    latestRequest++;
    const request = latestRequest;
    timer = 0;
    answered(fetchItems, (items) => {
      if (request !== latestRequest) return;
      for (const [key, a] of alerts) if (a[kind]) alerts.delete(key);
      items.forEach(apply);
      loadedKinds.add(kind);
      changed('alerts');
    }).catch((e) => { if (request === latestRequest && (e.code === 'unreachable' || e.status >= 500)) timer ||= setTimeout(load, RETRY_MS); });
  };
  load();
  return { soon: () => { timer ||= setTimeout(load, DEBOUNCE_MS); }, stop: () => { latestRequest++; clearTimeout(timer); } };
}

/** Keeps the alerts up to date until the returned function is called. */
export function follow() {
  const messages = startLoader('message', async () => (await call('GET', '/alerts')).messages, applyMessage);
  const emergencies = startLoader('thing', async () => (await call('GET', '/objects?kind=emergency')).objects, applyMapObject);
  const reloadAll = () => { messages.soon(); emergencies.soon(); };
  statesOverdue = false;
  const statesTimer = setTimeout(() => {
    statesOverdue = true;
    changed('alerts');
  }, STATES_WAIT_MS);
  const stops = [messages.stop, emergencies.stop, () => clearTimeout(statesTimer), followReports(), on('reports', () => changed('alerts')),
    // While the page polls, it receives no events, so reload whenever the conversations change.
    on('conversations', () => { if (state.connection === 'polling') reloadAll(); }),
    listen((type, data) => {
      if (type === 'reset' || type === 'policy' || type === 'marks') reloadAll();
      else if (type === 'object') happen(() => applyMapObject(data.object ?? data));
      else if (type === 'message' || type === 'state') {
        const m = data.message ?? data;
        if (m.type) happen(() => applyMessage(m));
        else if (alerts.has(m.id)) messages.soon();
      }
    })];
  return () => stops.forEach((stop) => stop());
}
