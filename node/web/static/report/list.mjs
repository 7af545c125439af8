// @ts-check
// The reports and emergencies with their state, as the node lists them. Changes are published under the topic 'reports'.
import { call, newKey } from '../lib/api.mjs';
import { changed, on } from '../model.mjs';
import { keepLoaded } from '../obligations/loader.mjs';

/**
 * @typedef {{id: string, name: string}} Person
 * @typedef {'taken' | 'done' | 'reopened' | 'cancelled'} StepKind
 * @typedef {{step: StepKind, by: Person, time: string, message?: string, pending?: boolean}} Step
 * @typedef {object} Row
 * @property {string} id of the message, or of the SOS's obligation
 * @property {string} form SOS for an emergency
 * @property {'open' | 'taken' | 'done' | 'cancelled' | 'expired' | 'replaced' | 'info'} state
 * @property {Person} from
 * @property {boolean} [mine]
 * @property {string} in
 * @property {string} [conversation]
 * @property {string} to
 * @property {string} precedence
 * @property {string} sent
 * @property {string} [summary]
 * @property {string} [location]
 * @property {number[]} [point]
 * @property {any} [report]
 * @property {string} [object]
 * @property {Person[]} [asked]
 * @property {boolean} [asks_you]
 * @property {Person[]} [takers]
 * @property {Person[]} [ended_by]
 * @property {Step[]} [steps]
 * @property {StepKind[]} [next]
 * @property {boolean} [quiet]
 */

export const RECENT_HOURS = 48;
const REFRESH_MS = 60000; // catches what expires without an event

export const reports = {
  /** The most pressing first. @type {Row[]} */ all: [],
  more: 0,
  loaded: false,
  /** Whether `all` reaches back beyond RECENT_HOURS. */ older: false,
};

/** The rows by their own ids and those of their steps. @type {Map<string, Row>} */
let byID = new Map();
let reload = () => {};

/** @param {Row[]} all */
function setRows(all) {
  reports.all = all;
  byID = new Map(all.flatMap((row) => [row.id, ...(row.steps ?? []).map((s) => s.message ?? row.id)].map((id) => [id, row])));
}

on('forgotten', () => {
  setRows([]);
  Object.assign(reports, { more: 0, loaded: false, older: false });
});

/** @param {Row} row */
export const isEmergency = (row) => !row.report || row.form === 'MEDEVAC';

/** Returns each SOS and MEDEVAC that is open or taken: the open ones first, and the oldest first. */
export const emergencies = () => reports.all.filter((row) => isEmergency(row) && (row.state === 'open' || row.state === 'taken'));

/** Returns the row of a report, a step or an SOS. @param {string} id */
export const rowOfMessage = (id) => byID.get(id);

/** Returns the row of an SOS, a CASEVAC marker or a report's symbol. @param {{id: string, kind?: string, author?: string}} object */
export function rowOfObject({ id, kind, author }) {
  if (kind === 'emergency') return reports.all.find((row) => !row.report && row.object === id && row.from.id === author);
  return byID.get(id.replace('OUTRIDER.report.', '')) ?? reports.all.find((row) => row.report && row.object === id && row.state !== 'replaced');
}

/** @param {{message?: {id: string, change_unread?: boolean}, thing?: any}} alert */
export const rowOfAlert = ({ message, thing }) => (thing ? rowOfObject(thing) : rowOfMessage(message?.id ?? ''));

/** Reports whether an alert is about something that needs no more attention. An unseen edit always does. @param {Parameters<typeof rowOfAlert>[0]} alert */
export const isQuiet = (alert) => Boolean(rowOfAlert(alert)?.quiet) && !alert.message?.change_unread;

/** Sends a step, and shows its result. @type {(row: Row, step: StepKind) => Promise<void>} */
export async function addStep(row, step) {
  const after = await call('POST', `/reports/${encodeURIComponent(row.id)}/steps`, { body: { step }, once: newKey() }).finally(reload);
  setRows(reports.all.map((other) => (other.id === after.id ? after : other)));
  changed('reports');
}

/** @param {boolean} older */
export function includeOlder(older) {
  if (older === reports.older) return;
  reports.older = older;
  reload();
}

/** Reports whether an event of the node may change the list. @type {(type: string, data: any) => boolean} */
function affects(type, data) {
  if (type === 'object') return data.deleted || data.kind === 'emergency';
  if (type !== 'message' && type !== 'state') return ['reset', 'policy', 'marks', 'room'].includes(type);
  const row = byID.get(data.id);
  if (!row) return Boolean(data.report || data.step);
  const onlyReceipt = data.text && !data.edited && !row.steps?.some((s) => s.message === data.id && s.pending);
  return !onlyReceipt;
}

/** Keeps the list current until the returned function is called. */
export function followReports() {
  const loader = keepLoaded({
    path: () => `/reports/table${reports.older ? '' : `?hours=${RECENT_HOURS}&active=true`}`,
    affects,
    apply(response) {
      setRows(response.reports);
      Object.assign(reports, { more: response.more ?? 0, loaded: true });
      changed('reports');
    },
    nextChange: () => (reports.all.length ? REFRESH_MS : Infinity),
  });
  reload = loader.soon;
  return loader.stop;
}
