// @ts-check
// The map's data in the phone's store: objects, reports with a symbol, their states, positions and the
// list of map files. Tracks stay in memory. Changes are published under the topic 'picture'.
import * as api from '../lib/api.mjs';
import { now } from '../lib/i18n.mjs';
import { on } from '../model.mjs';
import { answered, changed, happen } from '../model/state.mjs';
import { liveKey } from '../model/threads.mjs';
import { dismissNews, markKnown, news } from '../place/news.mjs';
import { RECENT_HOURS, reports, rowOfObject } from '../report/list.mjs';
import { confirm } from './confirm.mjs';
import { mayKeep, newest } from './excerpt.mjs';
import * as phone from './phone.mjs';

export const MEDEVAC = 'b-r-f-h-c'; // the type of its symbol
const MAX_PLACES = 200; // as the node lists
const PLACE_MS = 86400e3;
const MAX_CHARS = 2000000; // of each list, as JSON
const [PROMPT_MS, LAZY_MS] = [100, 5000];

const blank = () => ({
  /** The oldest first. @type {Map<string, any>} */ objects: new Map(),
  /** Messages. @type {Map<string, any>} */ reports: new Map(),
  /** The last known states of emergencies and reports, by versionOf(). @type {Map<string, string>} */ states: new Map(),
  /** Messages, the newest first; null until known. @type {any[] | null} */ places: null,
  /** @type {any[]} */ tracks: [],
  /** @type {import('../map/files.mjs').MapFile[]} */ files: [],
  /** The user's interrupted map upload. @type {{name: string, size: number, have: number} | null} */ begun: null,
  /** Whether the last request for positions has failed. */ unreachable: false,
  /** The lists that the node or the disk has given. @type {Set<string>} */ known: new Set(),
});

export const picture = blank();

/** @type {Map<string, number>} by list, the number of the last request that was applied */
const lastApplied = new Map();
let requestCount = 0;
let clearedAt = 0; // the count at the last clear(), which outdates all earlier requests and events

const hasSymbol = (/** @type {any} */ m) => Date.parse(m.report?.symbol?.until) > now();
const byID = (/** @type {any[]} */ list) => new Map(list.map((item) => [item.id, item]));

/** What may go to disk of each list, and how it returns. @type {Record<string, {kept: () => any[], set: (list: any[]) => void}>} */
const LISTS = {
  objects: { kept: () => [...picture.objects.values()], set: (list) => { picture.objects = byID(list); } },
  reports: { kept: () => [...picture.reports.values()].filter((m) => mayKeep(m, now()) && hasSymbol(m)), set: (list) => { picture.reports = byID(list); } },
  states: { kept: () => [...picture.states], set: (list) => { picture.states = new Map(list); } },
  places: { kept: () => (picture.places ?? []).filter((m) => mayKeep(m, now()) && now() - Date.parse(m.sent) < PLACE_MS), set: (list) => { picture.places = list; } },
  files: { kept: () => picture.files, set: (list) => { picture.files = list; } },
};

/** @type {(name: string, ms: number) => void} */
function save(name, ms) {
  changed('picture');
  if (picture.known.has(name)) phone.save(name, () => newest(LISTS[name].kept(), MAX_CHARS), ms).then((saved) => saved?.forEach(confirm));
}

/** Identifies an object or a report, so that an emergency that is raised again inherits no state. @param {any} record */
const versionOf = (record) => `${record.id} ${record.changed ?? record.edited ?? record.sent}`;

/** Returns the state of an object or a report: as the node lists it, or else as it last did. @param {any} record */
export const stateOf = (record) => rowOfObject(record)?.state ?? picture.states.get(versionOf(record));

/** Without these states, a phone that starts out of range would show each finished MEDEVAC as open. */
function saveStates() {
  if (!reports.loaded || !picture.known.has('objects') || !picture.known.has('reports')) return;
  const records = [...picture.reports.values(), ...[...picture.objects.values()].filter((o) => o.kind === 'emergency' || o.type === MEDEVAC)];
  const states = records.map((record) => [versionOf(record), stateOf(record)]).filter(([, state]) => state && state !== 'info');
  if (JSON.stringify(states) === JSON.stringify(LISTS.states.kept())) return;
  LISTS.states.set(states);
  picture.known.add('states');
  save('states', PROMPT_MS);
}

on('reports', saveStates);

/** Takes the records from disk, and writes them again without what has expired. @param {Map<string, any>} records */
export function restore(records) {
  for (const [name, list] of Object.entries(LISTS)) {
    if (!picture.known.has(name) && records.has(name)) {
      list.set(records.get(name));
      list.set(list.kept());
      picture.known.add(name);
    }
    save(name, PROMPT_MS);
  }
}

/** What a policy refuses is empty. @type {(path: string) => Promise<any>} */
const get = (path) => api.call('GET', path).catch((e) => (e.status === 403 || e.status === 404 ? {} : Promise.reject(e)));

/**
 * Requests a list, and applies the response unless that of a later request has been applied.
 * Resolves with false if the node has not answered.
 * @type {(name: string, ask: () => Promise<any>, apply: (answer: any) => void) => Promise<boolean>}
 */
async function load(name, ask, apply) {
  const request = ++requestCount;
  const reached = await answered(ask, (answer) => {
    if (request < Math.max(clearedAt, lastApplied.get(name) ?? 0)) return;
    lastApplied.set(name, request);
    apply(answer);
    if (!LISTS[name]) return;
    picture.known.add(name);
    save(name, PROMPT_MS);
  }).then(() => true, () => false);
  if (name === 'places' && request >= (lastApplied.get(name) ?? 0)) picture.unreachable = !reached;
  changed('picture');
  return reached;
}

export const loadPlaces = () => load('places', () => get('/locations'), ({ messages }) => LISTS.places.set(messages ?? []));

export const loadFiles = () => load('files', () => get('/maps'), ({ maps, begun }) => Object.assign(picture, { files: maps ?? [], begun: begun ?? null }));

/** @type {(hours: number, isPlace: (point: any) => boolean) => Promise<unknown>} */
export async function loadTracks(hours, isPlace) {
  const apply = (/** @type {{tracks?: any[]}} */ { tracks }) => { picture.tracks = (tracks ?? []).map((x) => ({ ...x, points: (x.points ?? []).filter(isPlace) })); };
  if (hours) return load('tracks', () => get(`/tracks?since=${new Date(now() - hours * 3600e3).toISOString()}`), apply);
  lastApplied.set('tracks', ++requestCount);
  apply({});
  return changed('picture');
}

/** Returns the newest reports, the oldest first, and then the unfinished MEDEVACs that are older than those. */
async function askReports() {
  /** @type {{messages?: any[], next?: string}} */
  const { messages = [], next } = await get('/reports');
  /** @type {{reports?: {id: string}[]}} */
  const unfinished = next ? await get(`/reports/table?form=MEDEVAC&state=open,taken&hours=${RECENT_HOURS}`) : {};
  const listed = byID(messages);
  const older = (unfinished.reports ?? []).filter(({ id }) => !listed.has(id)).map(({ id }) => get(`/messages/${encodeURIComponent(id)}`));
  return [...messages.reverse(), ...await Promise.all(older)];
}

export async function loadObjects() {
  const reached = await Promise.all([
    load('objects', () => get('/objects'), ({ objects }) => LISTS.objects.set(objects ?? [])),
    load('reports', askReports, (messages) => LISTS.reports.set(messages.filter(hasSymbol))),
  ]);
  saveStates();
  if (!reached[0]) return false;
  for (const id of picture.objects.keys()) markKnown(id);
  for (const id of news) if (!picture.objects.has(id)) dismissNews(id);
  return reached[1];
}

/** Loads all lists anew. Rejects if the node is away. */
export async function refill() {
  const reached = await Promise.all([loadObjects(), loadPlaces(), loadFiles()]);
  if (reached.includes(false)) throw new api.ApiError(0, 'unreachable');
}

/** Applies a change now, and again after each response that is older. @param {() => void} change */
function applyEvent(change) {
  const mine = clearedAt;
  happen(() => { if (clearedAt === mine) change(); });
}

/** Applies a new, changed or deleted object. @param {any} o */
export const takeObject = (o) => applyEvent(() => {
  picture.objects.delete(o.id);
  if (!o.deleted) picture.objects.set(o.id, o);
  save('objects', PROMPT_MS);
});

/** @param {(m: any) => boolean} isGone */
function drop(isGone) {
  for (const m of picture.reports.values()) if (isGone(m) && picture.reports.delete(m.id)) save('reports', PROMPT_MS);
  if (!picture.places?.some(isGone)) return;
  picture.places = picture.places.filter((m) => !isGone(m));
  save('places', PROMPT_MS);
}

/** Like the node, drops a device's earlier position before another device's last. @param {any[]} places the newest first */
function dropSurplusPlace(places) {
  if (places.length <= MAX_PLACES) return places;
  const devices = places.map((m) => `${m.from?.id} ${m.location?.device}`);
  const superseded = devices.findLastIndex((device, i) => devices.indexOf(device) < i);
  const surplus = places.at(superseded);
  return places.filter((m) => m !== surplus);
}

/** An update of a live position replaces the one before. @param {any} m */
function putPlace(m) {
  const replaced = picture.places?.find((x) => x.id === m.id || (liveKey(m) && liveKey(x) === liveKey(m)));
  if (!picture.places || (replaced && replaced.id !== m.id && Date.parse(replaced.sent) > Date.parse(m.sent))) return;
  picture.places = dropSurplusPlace([m, ...picture.places.filter((x) => x !== replaced)]);
  save('places', m.fetch_id ? PROMPT_MS : LAZY_MS);
}

/** @param {any} m */
function takeMessage(m) {
  if (hasSymbol(m)) {
    picture.reports.set(m.id, m);
    save('reports', PROMPT_MS);
  } else if (m.location && !m.outgoing) putPlace(m);
  else drop((x) => x.id === m.id);
}

/** Applies an event of the node. @type {(type: string, data: any) => void} */
export function onEvent(type, data) {
  if (type === 'object') takeObject(data);
  if (type === 'marks') applyEvent(() => drop((m) => m.id === data.deleted || (data.emptied && m.in === data.in)));
  if (['message', 'state'].includes(type) && data.type) applyEvent(() => takeMessage({ ...data, row: undefined, is_last: undefined }));
}

export function clear() {
  clearedAt = ++requestCount;
  Object.assign(picture, blank());
  changed('picture');
}
