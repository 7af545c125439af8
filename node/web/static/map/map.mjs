// @ts-check
// Entry point of the map screen: the map view, the toolbar below it, and the list of people and
// objects. The screen fills whichever container it is put into. A Thing is a person or a shared
// object on the map.
import { h, reconcile, replace } from '../lib/dom.mjs';
import { addWords, currentLanguage, now, t } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import * as text from '../lib/text.mjs';
import * as model from '../model.mjs';
import { bearings } from '../place/bearing.mjs';
import { here } from '../place/emergency.mjs';
import { complete } from '../place/grids.mjs';
import { dismissNews } from '../place/news.mjs';
import { keepCurrent, locate, own as mine, rescuePlace } from '../place/own.mjs';
import { loadEverybody } from '../report/everybody.mjs';
import { rowOfObject } from '../report/list.mjs';
import { prepareReports } from '../report/words.mjs';
import { followRoster, placeInRoster, roster, silentCount } from '../roster/list.mjs';
import { prepareRoster } from '../roster/words.mjs';
import { announce, emptyState, errorText, placeModules, styles } from '../ui/parts.mjs';
import { card } from './cards.mjs';
import { askToUse, layersDialog, why } from './files.mjs';
import { chooseKind, objectForm, remove, save } from './form.mjs';
import { goToDialog } from './goto.mjs';
import { WIDEST } from './grid.mjs';
import { cornersOf, Ground } from './ground.mjs';
import { errorLine, key, refuse, say } from './keys.mjs';
import { followShared, keyOf, openMessage, retryLayers, shapesOf, shownLayers } from './layers.mjs';
import { Navigation, typedDestination } from './navigate.mjs';
import { newsNotice } from './news.mjs';
import { ownCard, shareDialog, sharesCard } from './share.mjs';
import { Sheet } from './sheet.mjs';
import { Sketch } from './sketch.mjs';
import { symbolsLook, waiting } from './symbols.mjs';
import { addTalkButton } from './talk.mjs';
import { byUrgency, forgetLook, look, objectThing, ownThing, personKey, Things } from './things.mjs';

/**
 * @typedef {import('./things.mjs').Thing} Thing
 * @typedef {import('./files.mjs').MapFile} MapFile
 */

const PAGE_SIZE = 50; // cards per list at first, and added by each press of More
const MIN_CARDS_FOR_SEARCH = 8;

/** Loads the map's translations and style sheets. */
export const prepare = () => Promise.all([placeModules(), prepareRoster(), prepareReports(), addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default), styles('map-styles', new URL('./map.css', import.meta.url).pathname),
  styles('navigate-styles', new URL('./navigate.css', import.meta.url).pathname)]);

/** @type {Screen | null} */
let mounted = null;
/**
 * An action to run once the map screen has opened.
 * @type {((screen: Screen) => void) | null}
 */
let pendingAction = null;

model.on('forgotten', () => { forgetLook(); pendingAction = null; });

/**
 * Runs an action on the map screen if it is visible. Otherwise it opens the map and runs the action
 * then.
 * @param {(screen: Screen) => void} action
 */
function onMap(action) {
  if (mounted?.el.getClientRects().length) action(mounted);
  else {
    pendingAction = action;
    location.hash = '#/map';
  }
}

/**
 * Shows a message's position on the map.
 * @param {any} m
 */
export const showMessage = (m) => onMap((screen) => screen.showMessage(m));

/** Shows a user's newest position. @param {string} user */
export const showPerson = (user) => onMap((screen) => screen.showPerson(user));

/** Shows a shared object. @param {any} o */
export const showObject = (o) => onMap((screen) => screen.showObject(o));

/**
 * Asks whether to add a message's file to the node's maps, and shows it once added.
 * @param {any} m
 */
export const useAsMap = (m) => askToUse(m, (file) => onMap((screen) => screen.showFile(file)));

/** Shows the file of a message as a layer, to this user only. @param {any} m */
export const showLayer = (m) => openMessage(m).then((file) => onMap((screen) => screen.showFile(file)), (e) => refuse(text.label(m.file.name, 60), why(e)));

/**
 * Shows a grid reference that was found in a message's text.
 * @param {import('../place/grids.mjs').Grid} grid
 */
export const showGrid = (grid) => onMap((screen) => screen.showGrid(grid));

/**
 * Creates the map screen. If `beside` is true, the map stands next to another screen, and its
 * headings are one level lower.
 */
export function mapView({ beside = false } = {}) {
  const screen = new Screen(beside);
  mounted = screen;
  pendingAction?.(screen);
  pendingAction = null;
  if (location.hash === '#/map/layers') {
    history.replaceState(history.state, '', '#/map');
    screen.showLayers();
  }
  return { el: screen.el, focus: () => screen.ground.canvas.focus(), leave: () => { screen.leave(); if (mounted === screen) mounted = null; } };
}

class Screen {
  #cardLimit = PAGE_SIZE;
  #paintTimer = 0;
  #scrollToChosen = false;
  #bar = h('div', { class: 'map-bar' });
  #hint = h('p', { class: 'sketch-words', role: 'status' });
  #failureNotice = h('div', { class: 'map-trouble', role: 'status' });
  #own = h('div', { class: 'map-own' });
  #silent = h('a', { class: 'map-silent', id: 'map-silent', href: '#/people', hidden: true });
  #note = h('div', { class: 'map-note' });
  #search = h('input', { type: 'search', id: 'map-find', 'aria-label': t('map.find'), placeholder: t('map.find'), autocomplete: 'off', maxlength: 100, hidden: true, oninput: () => this.paint() });
  #more = key('down_small', t('map.more'), () => { this.#cardLimit += PAGE_SIZE; this.paint(); }, { hidden: true });
  #lists;
  #sheet;
  /**
   * The grid reference that was typed, or tapped in a message, as a temporary marker.
   * @type {Thing | null}
   */
  #grid = typedDestination();
  #navigation = new Navigation(() => this.paint());
  #news = newsNotice((m) => this.#show(m));
  #cleanups;

  /** @param {boolean} beside */
  constructor(beside) {
    const schedulePaint = () => { this.#paintTimer ||= setTimeout(() => this.paint(), 0); };
    this.things = new Things(schedulePaint);
    this.ground = new Ground({
      changed: schedulePaint, nowhere: () => this.#locate(),
      tap: (at, mark) => (look.sketch ? this.#editSketch((s) => s.put(at)) : this.#choose(mark === look.chosen ? '' : mark)),
      hold: (at) => (look.sketch ? this.#editSketch((s) => s.put(at)) : this.#addMarker(Number(this.ground.frame?.scale) <= WIDEST ? at : null)),
      pull: (handle, at) => this.#editSketch((s) => s.pull(handle, at)),
    });
    const list = (/** @type {string} */ id, /** @type {string} */ words) => h('div', { class: 'map-group', hidden: true }, h(beside ? 'h3' : 'h2', words), h('ul', { class: 'map-cards', id }));
    this.#lists = [list('map-alarms', t('map.alarms')), list('map-list', t('map.people')), list('map-objects', t('map.objects')), list('map-shapes', t('map.shapes'))];
    this.el = h('section', { class: 'page map', 'aria-label': t('map.title'), onkeydown: (/** @type {KeyboardEvent} */ e) => {
      if (e.key !== 'Escape' || !look.sketch) return;
      e.stopPropagation();
      this.#setSketch(null);
    } }, h(beside ? 'h2' : 'h1', { class: 'vh' }, t('map.title')),
    h('div', { class: 'map-split' }, this.#navigation.el, this.ground.el, this.#bar,
      h('div', { class: 'map-side' }, this.#lists[0], this.#failureNotice, this.#silent, this.#search, this.#lists[1], this.#own, this.#note, this.#lists.slice(2), this.#more)));
    this.ground.el.append(this.#news.el);
    this.#sheet = new Sheet(this.el, this.#bar);
    const themes = new MutationObserver(() => this.paint());
    themes.observe(document.documentElement, { attributeFilter: ['data-theme'] });
    waiting.add(schedulePaint);
    const unsubscribe = model.listen((/** @type {string} */ type) => { if (type === 'reset') this.#retry(); });
    this.#cleanups = [unsubscribe, model.on(['own', 'map-news', 'map-layers'], schedulePaint), followShared(), followRoster(), () => this.#navigation.leave(), keepCurrent(), addTalkButton(this.ground.el), () => themes.disconnect(), () => waiting.delete(schedulePaint), () => clearTimeout(this.#paintTimer), () => this.things.leave(), () => this.ground.leave()];
    loadEverybody();
    this.#paintBar();
    schedulePaint();
  }

  get #baseMapFailed() {
    return this.ground.base.state === 'failed' || this.ground.base.gaps;
  }

  #retry() {
    if (this.#baseMapFailed) this.ground.base.start();
    retryLayers();
    this.paint();
  }

  leave() {
    this.#cleanups.forEach((leave) => leave());
  }

  /** @param {any} m */
  showMessage(m) {
    this.things.pinned = m;
    this.#show(/** @type {Thing} */ (this.things.people().find((x) => x.id === personKey(m))));
  }

  /** @param {string} user */
  async showPerson(user) {
    await this.things.loading;
    const found = this.things.people().find((m) => m.message.from.id === user);
    if (found) this.#show(found);
  }

  /** @param {any} o */
  showObject(o) {
    this.things.take(o);
    const m = this.things.objects().find((x) => x.object.id === o.id);
    if (m) this.#show(m);
  }

  showLayers() {
    layersDialog(this.things, { paint: () => this.paint(), show: (file) => this.showFile(file) });
  }

  /** @param {MapFile} file */
  showFile(file) {
    look.hidden.delete(keyOf(file));
    this.paint();
    this.ground.show(cornersOf(file));
    this.things.askFiles();
  }

  /**
   * Shows a grid reference. A short reference is completed from a nearby position.
   * @param {import('../place/grids.mjs').Grid} grid
   */
  async showGrid({ text: words, place }) {
    if (!place) await this.things.loading;
    const near = this.#nearPlace();
    const at = place ?? (near && complete(words, near));
    if (at) this.#show(this.#setGrid(words, { ...at, assumed: !place }, t('map.from_text')));
    else refuse(words, t('map.grid_unknown'));
  }

  /** Returns the user's position, or else that of another person, an object or a map file. */
  #nearPlace() {
    return ownThing() ?? this.things.people()[0] ?? this.things.objects().find((m) => !m.unplaced) ?? this.things.files.filter((m) => !m.problem).flatMap(cornersOf)[0] ?? this.#grid;
  }

  /** @type {(label: string, at: {lat: number, lon: number, assumed?: boolean}, source: string) => Thing} */
  #setGrid(label, at, source) {
    this.#grid = /** @type {Thing} */ (objectThing({ id: 'grid', layer: source, label, remarks: at.assumed ? t('map.grid_assumed') : '', points: [[at.lat, at.lon]] }));
    return this.#grid;
  }

  #goTo() {
    goToDialog((typed, at, navigate) => {
      const grid = this.#setGrid(typed, at, t('map.source.entered'));
      if (navigate) this.#navigate(grid);
      else this.#show(grid);
    });
  }

  /** @param {Thing} m */
  #navigate(m) {
    this.#navigation.start(m, m.id === this.#grid?.id);
    if (!ownThing()) this.#locate();
    look.chosen = m.id;
    this.#sheet.open(false);
    this.paint();
    this.ground.show(null, true);
    this.#navigation.el.focus({ preventScroll: true });
  }

  /** Opens the form for a marker. Without a place, the user types one. @param {{lat: number, lon: number} | null} at */
  #addMarker(at) {
    this.ground.hold();
    objectForm({ kind: 'marker', points: at ? [[at.lat, at.lon]] : [] }, this.#onSaved);
  }

  #locate() {
    locate().catch((e) => refuse(t('map.own'), e.message));
  }

  /** @param {string} id */
  #choose(id) {
    if (id) this.#sheet.open(true);
    dismissNews(id.replace(/^object /, ''));
    look.chosen = id;
    this.#scrollToChosen = true;
    this.paint();
  }

  /**
   * Selects a thing and brings it into view. For a point, the view includes the user's position
   * too.
   * @param {Thing} m
   */
  #show(m) {
    const own = ownThing();
    this.#choose(m.id);
    if (!m.unplaced) this.ground.show(m.outline ?? (own ? [own, m] : [m]));
  }

  // ---- drawing -----------------------------------------------------------------

  /** @param {Sketch | null} sketch */
  #setSketch(sketch) {
    const previous = look.sketch;
    look.sketch = sketch;
    if (sketch) this.ground.hold();
    this.#paintBar();
    this.paint();
    if (sketch || previous) this.ground.canvas.focus({ preventScroll: true });
  }

  /** @param {(sketch: Sketch) => void} edit */
  #editSketch(edit) {
    if (!look.sketch) return;
    edit(look.sketch);
    replace(this.#hint, look.sketch.words);
    this.ground.draw();
  }

  /** @param {any} o */
  #onSaved = (o) => {
    this.things.take(o);
    this.#setSketch(null);
    this.#choose(`object ${o.id}`);
    announce(t('map.saved'));
  };

  /**
   * Starts adding an object. An emergency is placed at the user's position, if that is known. If
   * the map is zoomed out too far to tap an exact spot, the user types the position instead.
   * @param {string} kind
   */
  #add(kind) {
    if (kind === 'emergency' && rescuePlace()) objectForm({ kind, ...here() }, this.#onSaved);
    else if (!this.ground.frame || this.ground.frame.scale > WIDEST) objectForm({ kind, points: [] }, this.#onSaved);
    else this.#setSketch(new Sketch(kind));
  }

  #paintBar() {
    const s = look.sketch;
    this.el.classList.toggle('sketching', s !== null);
    if (!s) {
      replace(this.#bar, h('div', { class: 'map-keys' }, this.#sheet.handle, key('pin', t('map.add'), () => chooseKind((kind) => this.#add(kind), this.ground.frame?.center), { id: 'map-add' }),
        key('navigate', t('map.goto'), () => this.#goTo(), { id: 'map-goto' }),
        key('measure', t('map.measure'), () => this.#setSketch(new Sketch('measure')), { id: 'map-measure' }),
        key('layers', t('map.layers'), () => this.showLayers(), { id: 'map-layers' }),
        key('share_position', t('map.share_short'), shareDialog, { id: 'share-live', title: t('map.share'), 'aria-label': t('map.share') })));
      for (const button of this.#bar.querySelectorAll('.button')) button.title ||= button.textContent;
      return;
    }
    const error = errorLine();
    const addPointAtCrosshair = () => this.#editSketch(() => { if (this.ground.frame) s.put(this.ground.frame.center); });
    const done = () => {
      if (!s.whole) addPointAtCrosshair();
      if (!s.whole) return;
      if (s.object) save({ ...this.things.objects().find((m) => m.object.id === s.object.id)?.object ?? s.object, ...s.shape }).then(this.#onSaved, (e) => say(error, errorText(e)));
      else objectForm(s.shape, this.#onSaved, s.typed);
    };
    replace(this.#hint, s.object ? t('map.hint_move') : s.words);
    replace(this.#bar, this.#hint, error, s.keys({ cancel: () => this.#setSketch(null), undo: () => this.#editSketch(() => s.undo()), here: addPointAtCrosshair, done }));
  }

  // ---- the list ----------------------------------------------------------------

  /** @type {import('./cards.mjs').Acts} */
  #cardActions = {
    show: (m) => (m.id === look.chosen ? this.#choose('') : this.#show(m)),
    navigate: (m) => this.#navigate(m),
    mark: (m) => this.#addMarker(m),
    edit: (m) => objectForm(m.object, this.#onSaved),
    move: (m) => this.#setSketch(new Sketch(m.kind, m.object)),
    remove: (m) => remove(m.object, m.name, (o) => this.things.take(o)),
  };

  paint() {
    clearTimeout(this.#paintTimer);
    this.#paintTimer = 0;
    const own = ownThing();
    const people = this.things.people().sort((a, b) => placeInRoster(a.message.from.id) - placeInRoster(b.message.from.id));
    const objects = this.things.objects();
    const layers = shownLayers(this.things.files, now(), () => model.changed('map-layers'));
    const shapes = [this.#grid ?? [], ...layers.map(shapesOf)].flat();
    const count = people.length + objects.length + shapes.length;
    const failed = this.#baseMapFailed || layers.some((l) => l.failed);
    const isAlarm = (/** @type {Thing} */ m) => m.kind === 'emergency' || m.alarm;
    const groups = [objects.filter(isAlarm).sort(byUrgency), people, objects.filter((m) => !isAlarm(m)), shapes];
    const placed = groups.flat().filter((m) => !m.unplaced);
    const waypoint = this.#navigation.paint(placed, this.things.loaded && !layers.some((l) => l.loading));
    this.el.classList.toggle('navigating', !this.#navigation.el.hidden);
    this.#news.paint(objects);
    look.near = this.#nearPlace();
    this.ground.draw({ own, waypoint, things: placed, tracks: this.things.tracks, files: this.things.files.filter((m) => !m.problem && m.kind !== 'layer' && !look.hidden.has(m.name)), sketch: look.sketch, loaded: this.things.loaded });
    this.#paintNotes(count, failed);
    this.#sheet.summarise(count, groups[0].length > 0 || failed || this.things.unreachable);
    this.el.classList.toggle('is-sharing', mine.shares.length > 0);
    const query = text.sameness(this.#search.value);
    this.#search.hidden = count < MIN_CARDS_FOR_SEARCH && !this.#search.value;
    this.#more.hidden = true;
    groups.forEach((all, i) => {
      const found = all.filter((m) => m.id === look.chosen || i === 0 || !query || text.sameness(m.name).includes(query));
      const shown = found.filter((m, n) => n < this.#cardLimit || m.id === look.chosen);
      this.#more.hidden &&= shown.length === found.length;
      this.#lists[i].hidden = shown.length === 0;
      reconcile(this.#lists[i].lastChild, shown, (/** @type {Thing} */ m) => m.id,
        (/** @type {Thing} */ m) => JSON.stringify([m.object?.layer ? [m.name, m.lat, m.lon] : m.message ?? m.object, m.old, m.alarm, m.alarm && rowOfObject(m.object), m.status, m.course, heardState(m), m.id === look.chosen, own?.lat.toFixed(4), own?.lon.toFixed(4), currentLanguage(), bearings, m.type && symbolsLook()]),
        (/** @type {Thing} */ m) => card(m, own, m.id === look.chosen, this.#cardActions));
    });
    if (this.#scrollToChosen && this.el.isConnected && this.things.places) {
      this.#scrollToChosen = false;
      this.el.querySelector('.card.chosen')?.scrollIntoView({ block: 'nearest' });
    }
  }

  /**
   * Paints the user's own card, and the loading, failure and empty notices.
   * @param {number} count @param {boolean} failed
   */
  #paintNotes(count, failed) {
    this.#silent.hidden = silentCount() === 0;
    replaceIfChanged(this.#silent, [icon('silent'), h('span', t('roster.summary', { count: silentCount(), all: roster.entries.size })), icon('back', 'onward')]);
    replaceIfChanged(this.#own, [ownCard(() => this.paint()), sharesCard()]);
    replaceIfChanged(this.#failureNotice, failed ? [h('p', { class: 'notice' }, t('map.base_failed')), key('undo', t('map.again'), () => this.#retry(), { id: 'map-again' })] : []);
    if (this.things.unreachable) replaceIfChanged(this.#note, [h('p', { class: 'error', role: 'alert' }, icon('warn'), h('span', t('map.unreachable')))]);
    else if (this.things.places === null) replaceIfChanged(this.#note, [h('p', { class: 'empty' }, t('chats.loading'))]);
    else replaceIfChanged(this.#note, count ? [] : [emptyState('map', t('map.empty_title'), t('map.empty'))]);
  }
}

/** Returns the part of a person's roster entry that their card shows. @param {Thing} m */
function heardState(m) {
  const entry = roster.entries.get(m.message?.from.id);
  return entry?.state === 'silent' && [entry.last_heard];
}

/** @type {WeakMap<HTMLElement, string>} */
const renderedText = new WeakMap();

/**
 * Replaces an element's children only if their text differs, because replacing a button drops its
 * focus and any click in progress.
 * @type {(el: HTMLElement, children: HTMLElement[]) => void}
 */
function replaceIfChanged(el, children) {
  const words = children.map((c) => c.textContent).join();
  if (renderedText.get(el) === words || el.matches(':active')) return;
  renderedText.set(el, words);
  const focused = el.contains(document.activeElement) ? document.activeElement?.id : '';
  replace(el, children);
  if (focused) document.getElementById(focused)?.focus({ preventScroll: true });
}
