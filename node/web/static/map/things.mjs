// @ts-check
// The map screen's view of the phone's store (keep/picture.mjs): people's positions and tracks, shared
// objects and map files. A Thing is a person or object, prepared for drawing and listing.
import { loadFiles, loadObjects, loadPlaces, loadTracks, MEDEVAC, picture, stateOf, takeObject } from '../keep/picture.mjs';
import { now, t } from '../lib/i18n.mjs';
import * as text from '../lib/text.mjs';
import * as model from '../model.mjs';
import { freshness, hasOldFix, isUnplaced } from '../place/age.mjs';
import { own, ownPlace, refreshReceiver, refreshShares } from '../place/own.mjs';
import { rowOfObject } from '../report/list.mjs';
import { endsReport, reportObject } from '../report/onmap.mjs';
import { nameText } from '../ui/parts.mjs';
import { isPlace, middle, ring, way } from './geometry.mjs';

/**
 * @typedef {import('./geometry.mjs').Place} Place
 * @typedef {object} Thing
 * @property {string} id
 * @property {string} kind for a person, 'own' (the user), 'live' (a live position) or 'once' (a one-off position); otherwise the object's kind
 * @property {string} name
 * @property {number} lat
 * @property {number} lon
 * @property {string} time
 * @property {boolean} old
 * @property {string} [type] the Cursor-on-Target (CoT) type
 * @property {number} [accuracy]
 * @property {number} [course] degrees from true north
 * @property {string} [status] the result of freshness() in place/age.mjs
 * @property {'open' | 'taken'} [alarm] the state of an emergency or a MEDEVAC that is not over
 * @property {boolean} [unplaced] an emergency without a position: listed, not drawn
 * @property {Place[]} [outline] set for drawings
 * @property {number} [reach] metres from lat, lon to the farthest point of the outline
 * @property {any} [message] for a person, the location message
 * @property {any} [object] for an object, the node's record
 * @property {any} [source] the object, or the message of a report
 */

const TICK_MS = 15000;
const SLOW_TICKS = 8; // ticks between reloads of data that has no event and rarely changes
const DEBOUNCE_MS = 250; // events within this time cause one request
const MIN_MOVE_M = 10; // a smaller move is GPS noise and gives no course
export const KINDS = ['marker', 'line', 'area', 'circle', 'route', 'emergency'];

const defaultViewState = () => ({ view: /** @type {{center: Place, scale: number} | null} */ (null), chosen: '', grid: true, trackHours: 1, hidden: new Set(), to: '', listed: false,
  near: /** @type {Place | null} the place from which short grids are completed */ (null),
  sketch: /** @type {import('./sketch.mjs').Sketch | null} */ (null) });
/** The user's view state (position, selection, layer options). It lasts while the page is open. */
export const look = defaultViewState();
export const forgetLook = () => Object.assign(look, defaultViewState());

/** @param {any} o */
export const pointsOf = (o) => /** @type {Place[]} */ ((Array.isArray(o.points) ? o.points : []).map((/** @type {number[]} */ p) => ({ lat: p?.[0], lon: p?.[1] })).filter(isPlace));

/**
 * Reports whether objects of a kind are a single point.
 * @param {string} kind
 */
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

/**
 * Derives a course from the last movement, for a device that reports none.
 * @type {(m: any, tracks: any[]) => number | undefined}
 */
function courseOf(m, tracks) {
  const gap = (/** @type {any} */ track) => way(track.points.at(-1), m.location).metres;
  // A user may have several tracks. Take the nearest one as this device's.
  const [track] = tracks.filter((x) => x.user_id === m.from?.id && x.points.length).sort((a, b) => gap(a) - gap(b));
  const before = track?.points.at(gap(track) < 0.1 ? -2 : -1);
  const step = before && way(before, m.location);
  return step?.metres >= MIN_MOVE_M ? step.bearing : undefined;
}

/**
 * Returns a key for the device that shares a position, so that the device has one mark on the map
 * across all its updates and chats.
 * @param {any} m
 */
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

/**
 * Returns the user's own position, or null if it is unknown.
 * @returns {Thing | null}
 */
export function ownThing() {
  const p = ownPlace();
  return p && isPlace(p) ? { id: 'own', kind: 'own', name: t('map.me'), lat: p.lat, lon: p.lon, accuracy: p.accuracy ?? 0, time: p.time, old: p.old, course: p.old ? undefined : p.course } : null;
}

export class Things {
  /**
   * A message opened from its chat, which is shown however old it is.
   * @type {any}
   */
  pinned = null;
  /** @type {any} likewise, the object of a report */
  #pinnedReport = null;
  /** @type {WeakMap<object, Thing | null>} by object or report */
  #prepared = new WeakMap();
  #asked = false;
  #objectsKnown = false;
  #placesTimer = 0;
  #tracksTimer = 0;
  #changed;
  #stop;

  /** @param {() => void} changed */
  constructor(changed) {
    this.#changed = changed;
    let ticks = 0;
    const timer = setInterval(() => {
      if (document.hidden) return;
      ticks++;
      this.#tick(ticks % SLOW_TICKS === 0);
    }, TICK_MS);
    const subscriptions = [model.listen((/** @type {string} */ type, /** @type {any} */ data) => this.#onEvent(type, data)), model.on(['picture', 'reports', 'roster'], () => this.#changed())];
    this.#stop = () => { clearInterval(timer); subscriptions.forEach((end) => end()); };
    const asking = this.ask().then(() => { this.#asked = true; this.#changed(); });
    this.loading = this.loaded ? Promise.resolve() : asking;
  }

  get places() { return picture.places; }

  get tracks() { return picture.tracks; }

  get files() { return picture.files; }

  get begun() { return picture.begun; }

  get unreachable() { return picture.unreachable; }

  /** Whether all is there that will come. The store must do while the node is away. */
  get loaded() { return this.#asked || (model.state.connection === 'down' && picture.known.has('objects')); }

  leave() {
    this.#stop();
    clearTimeout(this.#placesTimer);
    clearTimeout(this.#tracksTimer);
    this.#changed = () => {};
  }

  /** @type {(type: string, data: any) => void} */
  #onEvent(type, data) {
    const m = data?.message ?? data;
    if (this.#pinnedReport && endsReport(m, this.#pinnedReport)) this.#pinnedReport = null;
    if (this.pinned && (m?.id === this.pinned.id || data?.deleted === this.pinned.id)) this.pinned = m.location ? m : null;
    if (this.pinned && m?.location && personKey(m) === personKey(this.pinned) && m.sent > this.pinned.sent) this.pinned = m;
    if (type === 'reset' || type === 'policy') {
      this.#objectsKnown = false;
      this.ask();
    } else if (type === 'marks' || m?.type === 'location' || this.places?.some((p) => p.id === m?.id)) {
      this.#placesTimer ||= setTimeout(() => { this.#placesTimer = 0; loadPlaces(); }, DEBOUNCE_MS);
      // The more points the tracks have, the less often they are fetched.
      const points = this.tracks.reduce((n, x) => n + x.points.length, 0);
      this.#tracksTimer ||= setTimeout(() => { this.#tracksTimer = 0; this.askTracks(); }, Math.min(60000, 1000 + 20 * points));
    }
  }

  /**
   * Updates the displayed ages, and polls the node. While the event stream works, an idle map makes
   * very few requests.
   * @param {boolean} slow
   */
  #tick(slow) {
    if (this.unreachable || model.state.connection !== 'live') this.ask();
    else if (slow || own.receiver?.state !== 'off' || own.shares.length > 0) this.#loadShares();
    if (slow) this.askFiles();
    if (slow && !this.#objectsKnown) this.#loadObjects();
    if (slow && this.places?.length) loadPlaces(); // positions age out without an event
    if (slow && this.tracks.length) this.askTracks();
    this.#changed();
  }

  #loadShares() {
    return Promise.all([refreshReceiver(), refreshShares()]);
  }

  askFiles() {
    return loadFiles();
  }

  askTracks() {
    return loadTracks(look.trackHours, isPlace);
  }

  async #loadObjects() {
    this.#objectsKnown = await loadObjects();
  }

  ask() {
    const objects = !this.#objectsKnown || model.state.connection !== 'live';
    return Promise.all([loadPlaces(), this.askFiles(), this.askTracks(), this.#loadShares(), objects && this.#loadObjects()]);
  }

  /**
   * Applies a new, changed or deleted object.
   * @param {any} o
   */
  take(o) {
    if (o.report) this.#pinnedReport = o;
    else takeObject(o);
    this.#changed();
  }

  /** @type {(source: object, toObject?: (source: any) => any) => Thing | null} */
  #thingOf(source, toObject = (/** @type {any} */ o) => o) {
    if (!this.#prepared.has(source)) {
      const thing = objectThing(toObject(source));
      this.#prepared.set(source, thing && { ...thing, source });
    }
    return this.#prepared.get(source) ?? null;
  }

  /** Returns one thing per sharing device: fresh ones first, then newest first. */
  people() {
    const pinned = this.pinned && !this.places?.some((m) => personKey(m) === personKey(this.pinned)) ? [this.pinned] : [];
    const seen = new Set();
    return [...pinned, ...this.places ?? []].filter((m) => isPlace(m.location)).map((m) => personThing(m, this.tracks)).sort(byFreshness).filter((m) => !seen.has(m.id) && seen.add(m.id));
  }

  objects() {
    const all = [this.#pinnedReport && this.#thingOf(this.#pinnedReport), ...[...picture.reports.values()].map((m) => this.#thingOf(m, reportObject)),
      ...[...picture.objects.values()].map((o) => this.#thingOf(o))];
    /** @type {Map<string, Thing>} */
    const byID = new Map(all.filter(Boolean).map((x) => [x.id, x]));
    return [...byID.values()].flatMap(withState).sort(byFreshness);
  }
}

/** Adds what changes with time and with the steps of a report. A withdrawn report is left out. @type {(thing: Thing) => Thing | []} */
function withState(thing) {
  const callsForHelp = thing.kind === 'emergency' || thing.type === MEDEVAC;
  const state = (callsForHelp || thing.object.report) && stateOf(thing.source);
  const withdrawn = state === 'cancelled' || state === 'replaced';
  if (withdrawn && thing.object.report && thing.id !== look.chosen) return [];
  const helped = callsForHelp && state === 'done'; // an enemy is still there when its report is done
  const old = withdrawn || helped || Date.parse(thing.object.stale) <= now();
  const alarm = state === 'taken' ? 'taken' : 'open';
  return { ...thing, old, alarm: callsForHelp && !old ? alarm : undefined, status: hasOldFix(thing.object, now()) ? 'lost' : undefined };
}

/** Orders emergencies and MEDEVACs: open, taken, over; and the one that has waited longest first. @type {(a: Thing, b: Thing) => number} */
export function byUrgency(a, b) {
  const rank = (/** @type {Thing} */ m) => ['open', 'taken', undefined].indexOf(m.alarm);
  const since = (/** @type {Thing} */ m) => Date.parse(rowOfObject(m.object)?.sent ?? m.time);
  return rank(a) - rank(b) || since(a) - since(b);
}

/** @type {(a: Thing, b: Thing) => number} */
const byFreshness = (a, b) => Number(a.old) - Number(b.old) || Date.parse(b.time) - Date.parse(a.time) || a.id.localeCompare(b.id);
