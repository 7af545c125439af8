// @ts-check
// The user's obligations as the node lists them. Changes are published under the topic 'obligations'.
import { call } from '../lib/api.mjs';
import { until } from '../lib/i18n.mjs';
import { changed, on } from '../model.mjs';
import { rowOfMessage } from '../report/list.mjs';
import { keepLoaded } from './loader.mjs';

/**
 * @typedef {{id: string, name: string}} Person
 * @typedef {Person & {answer: string, time: string, pending?: boolean}} Answer
 * @typedef {object} Obligation
 * @property {string} id
 * @property {'emergency' | 'report' | 'order' | 'unconfirmed' | 'expired' | 'ended'} kind
 * @property {Person} from
 * @property {string} time
 * @property {import('../report/list.mjs').Row} [report]
 * @property {any} [emergency] the map object
 * @property {Answer[]} [answers]
 * @property {any} [message]
 * @property {(Person & {reason: string})[]} [missing]
 * @property {string} [due]
 * @property {boolean} [overdue]
 * @property {boolean} [alerted]
 */

const REFRESH_MS = 30000; // catches what expires without an event

export const obligations = {
  /** The most pressing first, and then the expired and the ended emergencies. @type {Obligation[]} */ all: [],
  more: 0,
  loaded: false,
  /** The expired and ended emergencies that the user has closed on this page. @type {Set<string>} */ closed: new Set(),
};

on('forgotten', () => Object.assign(obligations, { all: [], more: 0, loaded: false }));

/** Returns the obligation of an emergency on the map. @param {{id: string, author: string}} object */
export const ofEmergency = (object) => obligations.all.find((o) => o.emergency?.id === object.id && o.from.id === object.author);

/** Returns what the strip and its dialog show, with the longest open emergency first. An own emergency has a bar of its own. */
export function shown() {
  const all = obligations.all.filter((o) => !o.emergency?.mine && !obligations.closed.has(o.id));
  const waiting = all.filter((o) => isEmergency(o) && o.report?.state !== 'taken');
  const since = (/** @type {Obligation} */ o) => Date.parse(o.report?.sent ?? o.time);
  return [...new Set([...waiting.sort((a, b) => since(a) - since(b)), ...all])];
}

/** Reports whether an obligation is an SOS or a MEDEVAC. @param {Obligation} o */
export const isEmergency = (o) => o.kind === 'emergency' || (o.kind === 'report' && o.report?.form === 'MEDEVAC');

/** @type {(o: Obligation, action: string, how?: object) => Promise<unknown>} */
export const post = (o, action, how) => call('POST', `/obligations/${encodeURIComponent(o.id)}/${action}`, how);

/** Reports whether an event of the node may change the list. @type {(type: string, data: any) => boolean} */
function affects(type, data) {
  if (type === 'object') return data.kind === 'emergency' || data.deleted;
  if (type === 'message' || type === 'state') {
    const urgentOwn = data.outgoing && /^(flash|immediate)$/i.test(data.precedence);
    const ofReport = data.text && !data.edited ? type === 'message' && (data.report || data.step) : rowOfMessage(data.id);
    return data.ask_ack || urgentOwn || ofReport || obligations.all.some((o) => o.id === data.id);
  }
  return ['answer', 'reset', 'policy', 'marks'].includes(type);
}

/** Returns the milliseconds until the list may change without an event. */
function nextChange() {
  const due = obligations.all.filter((o) => o.due && !o.overdue).map((o) => Math.max(1, until(o.due)) * 1000);
  return Math.min(obligations.all.length ? REFRESH_MS : Infinity, ...due);
}

/** Tells a report that asks the user to take it from the other orders. @type {(o: Obligation) => Obligation} */
const classified = (o) => (o.kind === 'order' && o.report?.asks_you ? { ...o, kind: 'report' } : o);

/** Keeps the list current until the returned function is called. */
export const follow = () => keepLoaded({
  path: () => '/obligations',
  affects,
  apply(response) {
    Object.assign(obligations, { all: [...response.obligations.map(classified), ...response.expired ?? [], ...response.ended], more: response.more ?? 0, loaded: true });
    changed('obligations');
  },
  nextChange,
}).stop;
