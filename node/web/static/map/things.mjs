// @ts-check
// What there is on the map, and how that is kept true: people's positions and
// tracks, shared objects, map files.
import * as api from '../lib/api.mjs';
import { now, t } from '../lib/i18n.mjs';
import * as text from '../lib/text.mjs';
import * as model from '../model.mjs';
import { freshness, hasOldFix, isUnplaced } from '../place/age.mjs';
import { own, ownPlace, refreshReceiver, refreshShares } from '../place/own.mjs';
import { nameText } from '../ui/parts.mjs';
import { isPlace, middle, ring, way } from './geometry.mjs';

/**
 * @typedef {import('./geometry.mjs').Place} Place
 * @typedef {object} Thing
 * @property {string} id
 * @property {string} kind own, live or once for people, else the object's
 * @property {string} name
 * @property {number} lat
 * @property {number} lon
 * @property {string} time
 * @property {boolean} old
 * @property {string} [type] of CoT
 * @property {number} [accuracy]
 * @property {number} [course] degrees from true north
 * @property {string} [status] see freshness
 * @property {boolean} [unplaced] an emergency without a position: listed, not drawn
 * @property {Place[]} [outline] of a drawing
 * @property {number} [reach] metres from lat, lon to the farthest point of the outline
 * @property {any} [message] of a person
 * @property {any} [object] as the node has it
 */

const TICK_MS = 15000;
const SLOW = 8; // ticks, for what no event tells and seldom changes
const GATHER_MS = 250; // events of so long cost one question
const MOVED_M = 10; // less is a receiver's noise, and no course
export const KINDS = ['marker', 'line', 'area', 'circle', 'route', 'emergency'];

/** What the user has chosen stays while the page is open. */
const unchosen = () => ({ view: /** @type {{center: Place, scale: number} | null} */ (null), chosen: '', grid: true, trackHours: 1, hidden: new Set(), to: '', listed: false,
  sketch: /** @type {import('./sketch.mjs').Sketch | null} */ (null) });
export const look = unchosen();
export const forgetLook = () => Object.assign(look, unchosen());

/** @param {any} o */
export const pointsOf = (o) => /** @type {Place[]} */ ((Array.isArray(o.points) ? o.points : []).map((/** @type {number[]} */ p) => ({ lat: p?.[0], lon: p?.[1] })).filter(isPlace));

/** @param {string} kind */
export const isSpot = (kind) => kind === 'marker' || kind === 'emergency';

/** @type {(o: any) => Thing | null} */
export function objectThing(o) {
  const points = pointsOf(o);
  if (!points.length || o.deleted) return null;
  const kind = KINDS.includes(o.kind) ? o.kind : 'marker';
  const outline = kind === 'circle' ? ring(points[0], Number(o.radius_m) || 0) : points;
  const at = isSpot(kind) || kind === 'circle' ? points[0] : kind === 'area' ? middle(points) : points[Math.floor((points.length - 1) / 2)];
  const reach = outline.reduce((most, p) => Math.max(most, way(at, p).metres), 0);
  return { id: `object ${o.id}`, object: o, kind, ...at, reach, outline: isSpot(kind) ? undefined : outline, type: String(o.type ?? ''), name: text.label(o.label, 80) || t(`map.kind.${kind}`), time: o.fix_time ?? o.changed, old: false, unplaced: isUnplaced(o) };
}

/** The course of the last step, for who does not tell theirs. @type {(m: any, tracks: any[]) => number | undefined} */
function courseOf(m, tracks) {
  const gap = (/** @type {any} */ track) => way(track.points.at(-1), m.location).metres;
  const [track] = tracks.filter((x) => x.user_id === m.from?.id && x.points.length).sort((a, b) => gap(a) - gap(b)); // of that device
  const before = track?.points.at(gap(track) < 0.1 ? -2 : -1);
  const step = before && way(before, m.location);
  return step?.metres >= MOVED_M ? step.bearing : undefined;
}

/** A device is one mark, through all its updates and in however many chats it shares. @param {any} m */
export const personKey = (m) => (m.location?.device ? `${m.from?.id} ${m.location.device}` : String(m.id));

/** @type {(m: any, tracks: any[]) => Thing} */
function personThing(m, tracks) {
  const l = m.location;
  const time = l.time ?? m.sent;
  const status = freshness(m, now());
  const old = status !== 'live' && status !== 'recent';
  const course = old || !l.live || l.speed_ms === 0 ? undefined : l.course_deg ?? courseOf(m, tracks);
  return { id: personKey(m), message: m, kind: l.live === true ? 'live' : 'once', name: nameText(m.from) + (l.callsign && l.callsign !== m.from?.name ? ` (${text.label(l.callsign, 30)})` : ''), lat: l.lat, lon: l.lon, accuracy: Number(l.accuracy_m) || 0, type: String(l.type ?? ''), time, status, old, course };
}

/** One's own place, null when nobody knows. @returns {Thing | null} */
export function ownThing() {
  const p = ownPlace();
  return p && isPlace(p) ? { id: 'own', kind: 'own', name: t('map.me'), lat: p.lat, lon: p.lon, accuracy: p.accuracy ?? 0, time: p.time, old: p.old, course: p.old ? undefined : p.course } : null;
}

export class Things {
  /** null until the node has answered. @type {any[] | null} */
  places = null;
  /** A message that was asked for from its chat, however old. @type {any} */
  pinned = null;
  /** @type {any[]} */
  tracks = [];
  /** @type {import('./files.mjs').MapFile[]} */
  files = [];
  /** @type {{name: string, size: number, have: number} | null} the user's upload that has stopped */
  begun = null;
  unreachable = false;
  loaded = false;
  /** @type {Map<string, Thing>} */
  #objects = new Map();
  /** Events that came while the list of objects was on its way. @type {any[] | null} */
  #meanwhile = null;
  #objectsKnown = false;
  /** @type {Map<string, number>} */
  #taken = new Map();
  #asked = 0;
  #gather = 0;
  #tracksDue = 0;
  #changed;
  #stop;

  /** @param {() => void} changed */
  constructor(changed) {
    this.#changed = changed;
    let ticks = 0;
    const timer = setInterval(() => { if (!document.hidden) this.#tick(++ticks % SLOW === 0); }, TICK_MS);
    const deaf = model.listen((/** @type {string} */ type, /** @type {any} */ data) => this.#heard(type, data));
    this.#stop = () => { clearInterval(timer); deaf(); };
    this.loading = this.ask().then(() => { this.loaded = true; this.#changed(); });
  }

  leave() {
    this.#stop();
    clearTimeout(this.#gather);
    clearTimeout(this.#tracksDue);
    this.#changed = () => {};
  }

  /** @type {(type: string, data: any) => void} */
  #heard(type, data) {
    const m = data?.message ?? data;
    if (this.pinned && (m?.id === this.pinned.id || data?.deleted === this.pinned.id)) this.pinned = m.location ? m : null;
    if (this.pinned && m?.location && personKey(m) === personKey(this.pinned) && m.sent > this.pinned.sent) this.pinned = m;
    if (type === 'object') this.take(data);
    else if (type === 'reset' || type === 'policy') {
      this.#objectsKnown = false;
      this.ask();
    } else if (type === 'marks' || m?.type === 'location' || this.places?.some((p) => p.id === m?.id)) {
      this.#gather ||= setTimeout(() => { this.#gather = 0; this.#askPlaces(); }, GATHER_MS);
      const points = this.tracks.reduce((n, x) => n + x.points.length, 0); // the more there are, the less often they are fetched
      this.#tracksDue ||= setTimeout(() => { this.#tracksDue = 0; this.askTracks(); }, Math.min(60000, 1000 + 20 * points));
    }
  }

  /** Ages move on. While events come, a map where nothing happens asks next to nothing. @param {boolean} slow */
  #tick(slow) {
    if (this.unreachable || model.state.connection !== 'live') this.ask();
    else if (slow || own.receiver?.state !== 'off' || own.shares.length > 0) this.#askShares();
    if (slow) this.askFiles();
    if (slow && !this.#objectsKnown) this.#askObjects();
    if (slow && this.places?.length) this.#askPlaces(); // a day ends without an event
    if (slow && this.tracks.length) this.askTracks();
    this.#changed();
  }

  #askShares() {
    return Promise.all([refreshReceiver(), refreshShares()]);
  }

  /** Asks, and drops an answer that a later question has overtaken. @type {(what: string, question: Promise<any>, use: (answer: any) => void) => Promise<void>} */
  async #get(what, question, use) {
    const mine = ++this.#asked;
    const answer = await question.catch(() => null);
    if (mine < (this.#taken.get(what) ?? 0)) return;
    if (what === 'places') this.unreachable = !answer;
    if (answer) {
      this.#taken.set(what, mine);
      use(answer);
    }
    this.#changed();
  }

  #askPlaces() {
    return this.#get('places', api.places(), (places) => { this.places = places; });
  }

  askFiles() {
    return this.#get('files', api.call('GET', '/maps'), ({ maps, begun }) => { [this.files, this.begun] = [maps ?? [], begun ?? null]; });
  }

  askTracks() {
    const since = new Date(now() - look.trackHours * 3600000).toISOString();
    return this.#get('tracks', look.trackHours ? api.call('GET', `/tracks?since=${since}`) : Promise.resolve({}), ({ tracks }) => {
      this.tracks = (tracks ?? []).map((/** @type {any} */ x) => ({ ...x, points: (x.points ?? []).filter(isPlace) }));
    });
  }

  async #askObjects() {
    if (this.#meanwhile) return;
    const meanwhile = this.#meanwhile = /** @type {any[]} */ ([]);
    await this.#get('objects', api.call('GET', '/objects'), ({ objects }) => {
      this.#objects.clear();
      [...objects ?? [], ...meanwhile].forEach((o) => this.#put(o));
      this.#objectsKnown = true;
    });
    this.#meanwhile = null;
  }

  ask() {
    const objects = !this.#objectsKnown || model.state.connection !== 'live';
    return Promise.all([this.#askPlaces(), this.askFiles(), this.askTracks(), this.#askShares(), objects && this.#askObjects()]);
  }

  /** @param {any} o */
  #put(o) {
    const thing = objectThing(o);
    if (thing) this.#objects.set(o.id, thing);
    else this.#objects.delete(o.id);
  }

  /** Takes an object that is new, changed or deleted. @param {any} o */
  take(o) {
    this.#meanwhile?.push(o);
    this.#put(o);
    this.#changed();
  }

  /** The fresh ones first, then the newest. */
  people() {
    const pinned = this.pinned && !this.places?.some((m) => personKey(m) === personKey(this.pinned)) ? [this.pinned] : [];
    const seen = new Set();
    return [...pinned, ...this.places ?? []].filter((m) => isPlace(m.location)).map((m) => personThing(m, this.tracks)).sort(byNews).filter((m) => !seen.has(m.id) && seen.add(m.id));
  }

  objects() {
    return [...this.#objects.values()].map((x) => ({ ...x, old: Date.parse(x.object.stale) <= now(), status: hasOldFix(x.object, now()) ? 'lost' : undefined })).sort(byNews);
  }
}

/** @type {(a: Thing, b: Thing) => number} */
const byNews = (a, b) => Number(a.old) - Number(b.old) || Date.parse(b.time) - Date.parse(a.time) || a.id.localeCompare(b.id);
