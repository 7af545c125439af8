// @ts-check
// The dialogs that create, edit and delete shared map objects. Everything that can be done by touch
// on the map can also be typed here.
import * as api from '../lib/api.mjs';
import { h, replace, svg } from '../lib/dom.mjs';
import { currentLanguage, now, t } from '../lib/i18n.mjs';
import { toMGRS } from '../lib/position.mjs';
import * as text from '../lib/text.mjs';
import { state } from '../model.mjs';
import { follow, here } from '../place/emergency.mjs';
import { readNear } from '../place/grids.mjs';
import { reportButton } from '../report/open.mjs';
import { everybodyTitle, isEverybody } from '../report/everybody.mjs';
import { choice, dialog, errorText, nameText } from '../ui/parts.mjs';
import { confirm, errorLine, key, say } from './keys.mjs';
import { signOf } from './marks.mjs';
import { fewest, MOST_POINTS } from './sketch.mjs';
import { waiting } from './symbols.mjs';
import { isSpot, KINDS, look, pointsOf } from './things.mjs';

const MAX_LISTED_CHATS = 7;
const MAX_RADIUS_M = 1000000;
const EVERYBODY = 'everybody';
const NINE_LINE = 'b-r-f-h-c';
/**
 * The initial remarks of a 9-line (a medical evacuation request), with the field names that TAK
 * clients use. The node parses these lines.
 */
const NINE_LINE_FIELDS = ['freq', 'urgent', 'priority', 'routine', 'litter', 'ambulatory'].map((name) => `${name}: \n`).join('');

/**
 * The Cursor-on-Target (CoT) type of each kind, which TAK clients display.
 * @type {Record<string, string>}
 */
const TYPES = { marker: 'b-m-p-s-m', line: 'u-d-f', area: 'u-d-f', circle: 'u-d-c-c', route: 'b-m-r', emergency: 'b-a-o-tbl' };
/** @type {Record<string, string>} */
export const SIDES = { f: 'friend', h: 'hostile', n: 'neutral', u: 'unknown' };
/** @type {Record<string, string>} */
export const ROLES = { G: 'ground', 'G-U-C-I': 'infantry', 'G-U-C-A': 'armour', 'G-U-C-F': 'artillery', 'G-E-V': 'vehicle', 'G-U-S-M': 'medical', 'G-I': 'site', A: 'air', 'A-M-F-Q': 'drone', S: 'sea' };
const COLOURS = { red: '#e5484d', orange: '#f08c1a', yellow: '#e6c619', green: '#30a46c', blue: '#3b8eea', violet: '#a565e0' };

/**
 * Returns the input's value if the user edited it, and otherwise the original text `was`. Reading
 * an unedited text back from the input could change its line endings.
 * @type {(input: HTMLInputElement, was?: string) => string}
 */
const editedValue = (input, was = '') => (input.dataset.touched ? input.value.trim() : was);
const markTouched = (/** @type {any} */ e) => { e.target.dataset.touched = '1'; };
const pathOf = (/** @type {string} */ id) => `/objects/${encodeURIComponent(id)}`;
const uuid = () => api.newKey().replace(/^(.{8})(.{4}).(.{3}).(.{3})/, '$1-$2-4$3-8$4-');

/**
 * Saves an object and returns the node's copy. An existing object keeps its recipients.
 * @param {any} o @param {object} [more]
 */
export function save(o, more) {
  const { kind, type, label, remarks, colour, fill, points, to } = o;
  const body = { kind, type, label, remarks, colour, fill, points, radius_m: o.radius_m || undefined, stale: Date.parse(o.stale) > now() ? o.stale : undefined, in: to, ...more };
  return api.call('PUT', pathOf(o.id), /** @type {any} */ ({ body }));
}

/**
 * Asks for confirmation, then deletes an object or ends an emergency.
 * @type {(o: any, name: string, onRemoved: (o: any) => void) => void}
 */
export function remove(o, name, onRemoved) {
  const isEmergency = o.kind === 'emergency';
  confirm({
    title: t(isEmergency ? 'map.end_alarm' : 'map.delete'), words: t('map.delete_sure', { name }), yes: t(isEmergency ? 'map.end_alarm' : 'map.delete'), kind: 'danger',
    act: () => api.call('DELETE', pathOf(o.id)).then(() => onRemoved({ ...o, deleted: true })),
  });
}

/**
 * Asks which kind of object to add.
 * @param {(kind: string) => void} onChosen
 * @param {{lat: number, lon: number}} [centre] of the map, which a report offers as its location
 */
export function chooseKind(onChosen, centre) {
  const sheet = dialog(t('map.add_title'), { cls: 'map-dialog' });
  replace(sheet.body, h('div', { class: 'map-kinds' }, reportButton({ centre }, sheet.close, 'MEDEVAC'), reportButton({ centre }, sheet.close),
    KINDS.map((kind) => key(kind, t(`map.kind.${kind}`), () => { sheet.close(); onChosen(kind); }, { 'data-kind': kind, class: kind === 'emergency' ? 'button danger' : 'button' }))));
}

/** @type {(id: string, words: string, input: HTMLElement, help?: string) => HTMLElement} */
function field(id, words, input, help) {
  input.id = id;
  if (help) input.setAttribute('aria-describedby', `${id}-help`);
  return h('div', { class: 'field' }, h('label', { for: id }, words), input, help ? h('p', { class: 'quiet', id: `${id}-help` }, help) : null);
}

/**
 * Builds the fields for a marker's affiliation and role, or an object's colour. A CoT type that the
 * form does not offer is kept until the user chooses another.
 * @param {any} o @param {() => void} onNineLine
 */
function appearance(o, onNineLine) {
  const colours = choice(t('map.colour'), 'object-colour', Object.entries(COLOURS).map(([name, value]) => ({
    value, label: [svg('svg', { class: 'swatch', viewBox: '0 0 2 2', 'aria-hidden': 'true' }, svg('circle', { cx: 1, cy: 1, r: 1, fill: value })), t(`map.colour.${name}`)],
  })), o.colour, (/** @type {string} */ colour) => Object.assign(o, { colour, fill: o.fill ? `${colour}33` : o.fill }));
  if (o.kind !== 'marker') return { el: o.kind === 'emergency' ? null : colours, paint: () => {} };
  let [, side = '', role = 'G'] = /^a-(.)-(.+)$/.exec(o.type) ?? [];
  let plainType = o.type === NINE_LINE ? NINE_LINE : TYPES.marker;
  /** @type {Map<SVGElement, () => string>} */
  const previews = new Map();
  const preview = (/** @type {() => string} */ type, /** @type {string} */ words) => {
    const el = svg('svg', { class: 'sign', viewBox: '-24 -24 48 48', 'aria-hidden': 'true' });
    previews.set(el, type);
    return [el, words];
  };
  const paint = () => {
    previews.forEach((type, el) => replace(el, signOf({ kind: 'marker', type: type() })));
    roles.hidden = !side;
    colours.hidden = Boolean(side);
  };
  const pick = () => {
    o.type = side ? `a-${side}-${role}` : plainType;
    if (o.type === NINE_LINE) onNineLine();
    paint();
  };
  const sides = choice(t('map.symbol'), 'object-side', [{ value: '', label: preview(() => '', t('map.side.none')) }, ...Object.entries(SIDES).map(([value, name]) => ({ value, label: preview(() => `a-${value}-G`, t(`map.side.${name}`)) })),
    { value: NINE_LINE, label: preview(() => NINE_LINE, 'CASEVAC') }], plainType === NINE_LINE ? plainType : side, (/** @type {string} */ v) => {
    [side, plainType] = v === NINE_LINE ? ['', v] : [v, TYPES.marker];
    pick();
  });
  const roles = choice(t('map.role'), 'object-role', Object.entries(ROLES).map(([value, name]) => ({ value, label: preview(() => `a-${side}-${value}`, t(`map.role.${name}`)) })), role, (/** @type {string} */ v) => { role = v; pick(); });
  paint();
  return { el: h('div', { class: 'map-signs' }, sides, roles, h('div', { class: 'map-colours' }, colours)), paint };
}

/**
 * Builds the choice of a new object's recipients. The submit button's label names them too.
 * If `everybody` is false, only chats are offered, and o.to is '' until one is chosen.
 * @type {(o: any, submit: HTMLElement, everybody?: boolean) => HTMLElement[]}
 */
export function recipientFields(o, submit, everybody = true) {
  const chats = /** @type {any[]} */ (state.conversations ?? []).filter((c) => c.in && c.with?.name && !(everybody && isEverybody(c)));
  const everybodyName = nameText({ name: everybodyTitle() ?? t('map.everybody') });
  const choose = (/** @type {string} */ to) => {
    const chat = chats.find((c) => c.in === to);
    o.to = chat ? to : everybody ? EVERYBODY : '';
    replace(submit, h('span', t(o.kind === 'emergency' ? 'map.raise' : 'map.share_object', { name: chat ? nameText(chat.with) : everybody ? everybodyName : '…' })));
  };
  choose(o.to ?? (o.kind === 'emergency' ? EVERYBODY : look.to));
  const choices = h('div');
  const paint = () => {
    const matching = chats.filter((c) => text.sameness(c.with.name).includes(text.sameness(find.value))).slice(0, MAX_LISTED_CHATS);
    // the selected chat is always listed
    const offered = [...new Set([...chats.filter((c) => c.in === o.to), ...matching])];
    replace(choices, choice(t('map.for_whom'), 'object-to', [...everybody ? [{ value: EVERYBODY, label: h('bdi', everybodyName) }] : [], ...offered.map((c) => ({ value: c.in, label: h('bdi', nameText(c.with)) }))], o.to, choose));
  };
  const find = h('input', { type: 'search', 'aria-label': t('map.find_chat'), placeholder: t('map.find_chat'), autocomplete: 'off', maxlength: 100, hidden: chats.length <= MAX_LISTED_CHATS, oninput: paint });
  paint();
  return [choices, find];
}

/**
 * Builds the field for an object's points, one MGRS reference per line. An unchanged line keeps its
 * exact coordinates. The returned function read() stores the points in `o` and returns an error
 * text or ''.
 * @param {any} o
 */
function pointsField(o) {
  const singlePoint = isSpot(o.kind) || o.kind === 'circle';
  const known = pointsOf(o).map((p) => ({ ...p, words: toMGRS(p.lat, p.lon) }));
  const input = h(singlePoint ? 'input' : 'textarea', { ...(singlePoint ? { type: 'text' } : { rows: 4 }), value: known.map((p) => p.words).join('\n'), dir: 'ltr', autocomplete: 'off', autocapitalize: 'characters', spellcheck: 'false' });
  const typedLines = () => String(input.value).split('\n').map((line) => line.trim()).filter(Boolean);
  /** Lines that were read before. Completing a short grid takes milliseconds. @type {Map<string, any>} */
  const parsed = new Map(known.map((p) => [p.words, p]));
  const placeOf = (/** @type {string} */ line) => {
    if (!parsed.has(line)) parsed.set(line, readNear(line, known[0] ?? look.near, currentLanguage() === 'de'));
    return parsed.get(line);
  };
  const completed = h('p', { class: 'quiet', id: 'object-completed', role: 'status' });
  input.addEventListener('input', () => {
    const place = typedLines().slice(0, MOST_POINTS).map(placeOf).findLast((p) => p.assumed);
    replace(completed, place && `${toMGRS(place.lat, place.lon)}. ${t('map.grid_assumed')}`);
  });
  const read = () => {
    const lines = typedLines();
    const least = singlePoint ? 1 : fewest(o.kind);
    const most = singlePoint ? 1 : MOST_POINTS;
    if (lines.length < least || lines.length > most) return singlePoint ? t('position.bad.none') : t('map.bad_count', { least, most });
    const places = lines.map(placeOf);
    const bad = places.findIndex((p) => p.error);
    if (bad >= 0) return `${singlePoint ? '' : `${t('map.bad_line', { n: bad + 1 })} `}${t(`position.bad.${places[bad].error}`)}`;
    o.points = places.map((p) => [p.lat, p.lon]);
    return '';
  };
  const el = field('object-points', t(singlePoint ? 'position.input' : 'map.points'), input, singlePoint ? '' : t('map.points_help'));
  el.append(completed);
  return { input, read, el };
}

/**
 * Opens the form for an object. An object without an ID is new. On close, the typed values are
 * copied into the `draft` argument, so that a later call with the same draft restores them.
 * @type {(initial: any, onSaved: (o: any) => void, draft?: object) => void}
 */
export function objectForm(initial, onSaved, draft = {}) {
  const isEmergency = initial.kind === 'emergency';
  const filled = initial.kind === 'area' || initial.kind === 'circle';
  const o = initial.id ? { ...initial } : { id: uuid(), type: TYPES[initial.kind], colour: isEmergency ? '' : COLOURS.blue, fill: filled ? `${COLOURS.blue}33` : '', ...draft, ...initial };
  const appearanceFields = appearance(o, () => Object.assign(remarks, { rows: 8, value: remarks.value || NINE_LINE_FIELDS }));
  const position = pointsField(o);
  const error = errorLine();
  const sheet = dialog(t(`map.kind.${o.kind}`), { cls: 'map-dialog', onclose: () => {
    waiting.delete(appearanceFields.paint);
    Object.assign(draft, o, { label: label.value, remarks: remarks.value });
  } });
  waiting.add(appearanceFields.paint);
  const label = h('input', { type: 'text', value: o.label ?? '', maxlength: 80, oninput: markTouched, dir: 'auto', autocomplete: 'off' });
  const remarks = h('textarea', { rows: 2, value: o.remarks ?? '', maxlength: 5000, oninput: markTouched, dir: 'auto' });
  const radius = h('input', { type: 'text', inputmode: 'numeric', value: String(Math.round(o.radius_m) || ''), maxlength: 7, autocomplete: 'off' });
  const submit = h('button', { type: 'submit', id: 'object-save', class: 'button primary wide' }, h('span', t('map.save')));
  const showError = (/** @type {string} */ words, /** @type {HTMLElement} */ el) => { say(error, words); el.focus(); };
  const send = async () => {
    const problem = position.read();
    const metres = Number(radius.value);
    if (problem) return showError(problem, position.input);
    if (o.kind === 'circle' && !(metres >= 1 && metres <= MAX_RADIUS_M)) return showError(t('map.bad_radius', { most: MAX_RADIUS_M }), radius);
    submit.disabled = true;
    try {
      const atOwnPosition = initial.fix_time && !initial.id && String(o.points) === String(initial.points); // the user may have moved since the form opened
      const answer = await save({ ...o, label: editedValue(label, o.label), remarks: editedValue(remarks, o.remarks), radius_m: o.kind === 'circle' ? metres : 0 }, atOwnPosition ? here() : {});
      if (atOwnPosition) follow(answer);
      if (o.to && !isEmergency) look.to = o.to;
      sheet.close();
      return onSaved(answer);
    } catch (e) {
      submit.disabled = false;
      return showError(errorText(e), submit);
    }
  };
  replace(sheet.body, h('form', { novalidate: true, onsubmit: (/** @type {Event} */ e) => { e.preventDefault(); send(); } },
    isEmergency && !initial.id ? h('p', { class: 'notice' }, t('map.raise_help')) : null,
    field('object-label', t('map.name'), label), o.kind === 'marker' ? appearanceFields.el : h('div', { class: 'map-colours' }, appearanceFields.el), position.el,
    o.kind === 'circle' ? field('object-radius', t('map.radius'), radius) : null,
    field('object-remarks', t('map.remarks'), remarks), initial.id ? null : recipientFields(o, submit), h('div', { class: 'map-submit' }, error, submit)));
}
