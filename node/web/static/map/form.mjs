// @ts-check
// Making, changing and deleting shared objects. All that a finger does on the map
// can be typed here.
import * as api from '../lib/api.mjs';
import { h, replace, svg } from '../lib/dom.mjs';
import { currentLanguage, now, t } from '../lib/i18n.mjs';
import { readPosition, toMGRS } from '../lib/position.mjs';
import * as text from '../lib/text.mjs';
import { state } from '../model.mjs';
import { follow, here } from '../place/emergency.mjs';
import { choice, dialog, errorText, nameText } from '../ui/parts.mjs';
import { confirm, errorLine, key, say } from './keys.mjs';
import { signOf } from './marks.mjs';
import { fewest, MOST_POINTS } from './sketch.mjs';
import { waiting } from './symbols.mjs';
import { isSpot, KINDS, look, pointsOf } from './things.mjs';

const LISTED = 7; // chats to choose from at once
const MOST_RADIUS = 1000000; // metres
const EVERYBODY = 'everybody';
const NINE_LINE = 'b-r-f-h-c';
/** What a new one asks for, under the names of TAK clients. The node reads these lines of its remarks. */
const NINE_LINE_FIELDS = ['freq', 'urgent', 'priority', 'routine', 'litter', 'ambulatory'].map((name) => `${name}: \n`).join('');

/** The CoT types under which TAK clients show the kinds. @type {Record<string, string>} */
const TYPES = { marker: 'b-m-p-s-m', line: 'u-d-f', area: 'u-d-f', circle: 'u-d-c-c', route: 'b-m-r', emergency: 'b-a-o-tbl' };
/** @type {Record<string, string>} */
export const SIDES = { f: 'friend', h: 'hostile', n: 'neutral', u: 'unknown' };
/** @type {Record<string, string>} */
export const ROLES = { G: 'ground', 'G-U-C-I': 'infantry', 'G-U-C-A': 'armour', 'G-U-C-F': 'artillery', 'G-E-V': 'vehicle', 'G-U-S-M': 'medical', 'G-I': 'site', A: 'air', 'A-M-F-Q': 'drone', S: 'sea' };
const COLOURS = { red: '#e5484d', orange: '#f08c1a', yellow: '#e6c619', green: '#30a46c', blue: '#3b8eea', violet: '#a565e0' };

/** Writes an edited text back only if it was touched: a field changes line ends. @type {(input: HTMLInputElement, was?: string) => string} */
const typed = (input, was = '') => (input.dataset.touched ? input.value.trim() : was);
const touch = (/** @type {any} */ e) => { e.target.dataset.touched = '1'; };
const pathOf = (/** @type {string} */ id) => `/objects/${encodeURIComponent(id)}`;
const uuid = () => api.newKey().replace(/^(.{8})(.{4}).(.{3}).(.{3})/, '$1-$2-4$3-8$4-');

/** Sends an object, and returns it as the node has it. One that exists stays with its readers. @param {any} o @param {object} [more] */
export function save(o, more) {
  const { kind, type, label, remarks, colour, fill, points, to } = o;
  const body = { kind, type, label, remarks, colour, fill, points, radius_m: o.radius_m || undefined, stale: Date.parse(o.stale) > now() ? o.stale : undefined, in: to, ...more };
  return api.call('PUT', pathOf(o.id), /** @type {any} */ ({ body }));
}

/** @type {(o: any, name: string, taken: (o: any) => void) => void} */
export function remove(o, name, taken) {
  const alarm = o.kind === 'emergency';
  confirm({
    title: t(alarm ? 'map.end_alarm' : 'map.delete'), words: t('map.delete_sure', { name }), yes: t(alarm ? 'map.end_alarm' : 'map.delete'), kind: 'danger',
    act: () => api.call('DELETE', pathOf(o.id)).then(() => taken({ ...o, deleted: true })),
  });
}

/** Asks what is to be added. @param {(kind: string) => void} chosen */
export function chooseKind(chosen) {
  const d = dialog(t('map.add_title'), { cls: 'map-dialog' });
  replace(d.body, h('div', { class: 'map-kinds' }, KINDS.map((kind) => key(kind, t(`map.kind.${kind}`), () => { d.close(); chosen(kind); }, { 'data-kind': kind, class: kind === 'emergency' ? 'button danger' : 'button' }))));
}

/** @type {(id: string, words: string, input: HTMLElement, help?: string) => HTMLElement} */
function field(id, words, input, help) {
  input.id = id;
  if (help) input.setAttribute('aria-describedby', `${id}-help`);
  return h('div', { class: 'field' }, h('label', { for: id }, words), input, help ? h('p', { class: 'quiet', id: `${id}-help` }, help) : null);
}

/** Side and role of a marker, or its colour. A type that is not offered stays until another is chosen. @param {any} o @param {() => void} nineLine */
function appearance(o, nineLine) {
  const colours = choice(t('map.colour'), 'object-colour', Object.entries(COLOURS).map(([name, value]) => ({
    value, label: [svg('svg', { class: 'swatch', viewBox: '0 0 2 2', 'aria-hidden': 'true' }, svg('circle', { cx: 1, cy: 1, r: 1, fill: value })), t(`map.colour.${name}`)],
  })), o.colour, (/** @type {string} */ colour) => Object.assign(o, { colour, fill: o.fill ? `${colour}33` : o.fill }));
  if (o.kind !== 'marker') return { el: o.kind === 'emergency' ? null : colours, paint: () => {} };
  let [, side = '', role = 'G'] = /^a-(.)-(.+)$/.exec(o.type) ?? [];
  let plain = o.type === NINE_LINE ? NINE_LINE : TYPES.marker;
  /** @type {Map<SVGElement, () => string>} */
  const faces = new Map();
  const face = (/** @type {() => string} */ type, /** @type {string} */ words) => {
    const el = svg('svg', { class: 'sign', viewBox: '-24 -24 48 48', 'aria-hidden': 'true' });
    faces.set(el, type);
    return [el, words];
  };
  const paint = () => {
    faces.forEach((type, el) => replace(el, signOf({ kind: 'marker', type: type() })));
    [roles.hidden, colours.hidden] = [!side, Boolean(side)];
  };
  const pick = () => {
    o.type = side ? `a-${side}-${role}` : plain;
    if (o.type === NINE_LINE) nineLine();
    paint();
  };
  const sides = choice(t('map.symbol'), 'object-side', [{ value: '', label: face(() => '', t('map.side.none')) }, ...Object.entries(SIDES).map(([value, name]) => ({ value, label: face(() => `a-${value}-G`, t(`map.side.${name}`)) })),
    { value: NINE_LINE, label: face(() => '', 'CASEVAC') }], plain === NINE_LINE ? plain : side, (/** @type {string} */ v) => {
    [side, plain] = v === NINE_LINE ? ['', v] : [v, TYPES.marker];
    pick();
  });
  const roles = choice(t('map.role'), 'object-role', Object.entries(ROLES).map(([value, name]) => ({ value, label: face(() => `a-${side}-${value}`, t(`map.role.${name}`)) })), role, (/** @type {string} */ v) => { role = v; pick(); });
  paint();
  return { el: h('div', { class: 'map-signs' }, sides, roles, h('div', { class: 'map-colours' }, colours)), paint };
}

/** Who gets a new object; the key that sends it says so too. @type {(o: any, submit: HTMLElement) => HTMLElement[]} */
function readers(o, submit) {
  const chats = /** @type {any[]} */ (state.conversations ?? []).filter((c) => c.in && c.with?.name);
  const choose = (/** @type {string} */ to) => {
    const chat = chats.find((c) => c.in === to);
    o.to = chat ? to : EVERYBODY;
    replace(submit, h('span', t(o.kind === 'emergency' ? 'map.raise' : 'map.share_object', { name: chat ? nameText(chat.with) : t('map.everybody') })));
  };
  choose(o.to ?? (o.kind === 'emergency' ? EVERYBODY : look.to));
  const keys = h('div');
  const paint = () => {
    const like = chats.filter((c) => text.sameness(c.with.name).includes(text.sameness(find.value))).slice(0, LISTED);
    const offered = [...new Set([...chats.filter((c) => c.in === o.to), ...like])]; // who gets it is always in sight
    replace(keys, choice(t('map.for_whom'), 'object-to', [{ value: EVERYBODY, label: t('map.everybody') }, ...offered.map((c) => ({ value: c.in, label: h('bdi', nameText(c.with)) }))], o.to, choose));
  };
  const find = h('input', { type: 'search', 'aria-label': t('map.find_chat'), placeholder: t('map.find_chat'), autocomplete: 'off', maxlength: 100, hidden: chats.length <= LISTED, oninput: paint });
  paint();
  return [keys, find];
}

/**
 * The points as references, one a line. A line that is left alone keeps its exact place.
 * @param {any} o
 */
function pointsField(o) {
  const one = isSpot(o.kind) || o.kind === 'circle';
  const known = pointsOf(o).map((p) => ({ ...p, words: toMGRS(p.lat, p.lon) }));
  const input = h(one ? 'input' : 'textarea', { ...(one ? { type: 'text' } : { rows: 4 }), value: known.map((p) => p.words).join('\n'), dir: 'ltr', autocomplete: 'off', autocapitalize: 'characters', spellcheck: 'false' });
  const read = () => {
    const lines = String(input.value).split('\n').map((line) => line.trim()).filter(Boolean);
    const [least, most] = [one ? 1 : fewest(o.kind), one ? 1 : MOST_POINTS];
    if (lines.length < least || lines.length > most) return one ? t('position.bad.none') : t('map.bad_count', { least, most });
    const places = /** @type {any[]} */ (lines.map((line) => known.find((p) => p.words === line) ?? readPosition(line, currentLanguage() === 'de')));
    const bad = places.findIndex((p) => p.error);
    if (bad >= 0) return `${one ? '' : `${t('map.bad_line', { n: bad + 1 })} `}${t(`position.bad.${places[bad].error}`)}`;
    o.points = places.map((p) => [p.lat, p.lon]);
    return '';
  };
  return { input, read, el: field('object-points', t(one ? 'position.input' : 'map.points'), input, one ? '' : t('map.points_help')) };
}

/**
 * Opens the form of an object. One without an id is new, and leaves in kept what was typed.
 * @type {(from: any, saved: (o: any) => void, kept?: object) => void}
 */
export function objectForm(from, saved, kept = {}) {
  const alarm = from.kind === 'emergency';
  const filled = from.kind === 'area' || from.kind === 'circle';
  const o = from.id ? { ...from } : { id: uuid(), type: TYPES[from.kind], colour: alarm ? '' : COLOURS.blue, fill: filled ? `${COLOURS.blue}33` : '', ...kept, ...from };
  const [looks, where, error] = [appearance(o, () => Object.assign(remarks, { rows: 8, value: remarks.value || NINE_LINE_FIELDS })), pointsField(o), errorLine()];
  const d = dialog(t(`map.kind.${o.kind}`), { cls: 'map-dialog', onclose: () => {
    waiting.delete(looks.paint);
    Object.assign(kept, o, { label: label.value, remarks: remarks.value });
  } });
  waiting.add(looks.paint);
  const label = h('input', { type: 'text', value: o.label ?? '', maxlength: 80, oninput: touch, dir: 'auto', autocomplete: 'off' });
  const remarks = h('textarea', { rows: 2, value: o.remarks ?? '', maxlength: 5000, oninput: touch, dir: 'auto' });
  const radius = h('input', { type: 'text', inputmode: 'numeric', value: String(Math.round(o.radius_m) || ''), maxlength: 7, autocomplete: 'off' });
  const submit = h('button', { type: 'submit', id: 'object-save', class: 'button primary wide' }, h('span', t('map.save')));
  const refuse = (/** @type {string} */ words, /** @type {HTMLElement} */ el) => { say(error, words); el.focus(); };
  const send = async () => {
    const [wrong, metres] = [where.read(), Number(radius.value)];
    if (wrong) return refuse(wrong, where.input);
    if (o.kind === 'circle' && !(metres >= 1 && metres <= MOST_RADIUS)) return refuse(t('map.bad_radius', { most: MOST_RADIUS }), radius);
    submit.disabled = true;
    try {
      const atMe = from.fix_time && !from.id && String(o.points) === String(from.points); // the user may have moved since the form opened
      const answer = await save({ ...o, label: typed(label, o.label), remarks: typed(remarks, o.remarks), radius_m: o.kind === 'circle' ? metres : 0 }, atMe ? here() : {});
      if (atMe) follow(answer);
      if (o.to && !alarm) look.to = o.to;
      d.close();
      return saved(answer);
    } catch (e) {
      submit.disabled = false;
      return refuse(errorText(e), submit);
    }
  };
  replace(d.body, h('form', { novalidate: true, onsubmit: (/** @type {Event} */ e) => { e.preventDefault(); send(); } },
    alarm && !from.id ? h('p', { class: 'notice' }, t('map.raise_help')) : null,
    field('object-label', t('map.name'), label), o.kind === 'marker' ? looks.el : h('div', { class: 'map-colours' }, looks.el), where.el,
    o.kind === 'circle' ? field('object-radius', t('map.radius'), radius) : null,
    field('object-remarks', t('map.remarks'), remarks), from.id ? null : readers(o, submit), h('div', { class: 'map-submit' }, error, submit)));
}
