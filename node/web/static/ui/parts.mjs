// Small parts that several screens share.
import { isRoom } from '../lib/conversation.mjs';
import { h } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import * as text from '../lib/text.mjs';
import { ago, bytes, currentLanguage, fullTime, has, number, span, t, until } from '../lib/i18n.mjs';
import { changed, isOwn, state } from '../model.mjs';

/** Somebody's name as a text that cannot reorder or hide anything around it. */
export function name(person, cls = 'name') {
  return h('bdi', { class: cls }, nameText(person));
}

/** The place for somebody's tag, which rules/ fills. */
export function standing(person, withLastSeen = false) {
  const el = Object.assign(h('span', { class: 'standing', hidden: true }), { of: person?.id, withLastSeen });
  talk?.rules.paintStanding(el);
  return el;
}

/** Words about what a group's policy forbids; '?' stands for policies that the node's disk has damaged. */
export const ruled = (key, group) => (group === '?' ? t('policy.lost') : t(key, { group: text.label(group, 40) }));

export const nameText = (person) => text.label(person?.name || person?.id?.slice(0, 8) || '?', 60);

export const shortID = (id) => text.label(String(id ?? '').slice(0, 8));

const namesakes = new WeakMap(); // by the list of users: the ids that read like each name

/** Whether somebody else known here has a name that reads the same. */
export function hasTwin(person) {
  const users = state.users;
  const like = text.sameness(person?.name);
  if (!users || !like) return false;
  if (!namesakes.has(users)) {
    const ids = new Map();
    for (const u of users) ids.set(text.sameness(u.name), [...ids.get(text.sameness(u.name)) ?? [], u.id]);
    namesakes.set(users, ids);
  }
  return Boolean(namesakes.get(users).get(like)?.some((id) => id !== person.id));
}

/** Marks beside a name that could be taken for another's. */
export function nameWarning(person) {
  const mixed = text.mixedAlphabets(person?.name);
  if (!mixed && !hasTwin(person)) return null;
  return h('p', { class: 'name-warning' }, icon('warn'), h('span', t(mixed ? 'chat.mixed' : 'chat.twin')),
    h('code', shortID(person.id)));
}

/** A time whose age is kept true while it is on the screen; make gives the text for it. */
export function aged(time, make = ago) {
  const el = h('time', { class: 'aged', datetime: validISO(time), title: fullTime(time) }, make(time));
  el.retell = () => {
    const now = make(time);
    if (el.textContent !== now) el.textContent = now;
  };
  return el;
}

/**
 * The warning that a message or map object came late or may be old; null if it needs none.
 * @param {{sent?: string, changed?: string, dated?: string, delayed?: boolean, may_be_old?: boolean, overdue?: boolean} | undefined} m
 */
export function ageNote(m) {
  if (!m?.delayed && !m?.may_be_old) return null;
  const doubt = m.dated ? 'age.dated' : 'age.unknown';
  const key = m.may_be_old ? doubt : 'age.written';
  const note = aged(m.dated ?? m.sent ?? m.changed, (time) => t(m.overdue ? 'age.overdue' : key, { ago: ago(time) }));
  note.classList.add('age-note');
  return note;
}

const validISO = (time) => (Number.isNaN(Date.parse(time)) ? null : new Date(time).toISOString());

/** Brings all ages on the screen up to date. */
export function retellAges(root = document) {
  for (const el of root.querySelectorAll('.aged')) el.retell?.();
}

export const PRECEDENCES = ['ROUTINE', 'PRIORITY', 'IMMEDIATE', 'FLASH'];

/** The precedence of a message in upper case; anything unknown counts as ROUTINE. */
export function precedenceOf(m) {
  const p = String(m?.precedence ?? '').toUpperCase();
  return PRECEDENCES.includes(p) ? p : 'ROUTINE';
}

export function precedenceChip(p) {
  return p === 'ROUTINE' ? null : h('span', { class: `chip precedence ${p.toLowerCase()}` }, icon(p), t(`precedence.${p}`));
}

const SOON = 3600; // seconds; from here on an expiry is marked

export function expiryChip(m) {
  if (!m.expires || !Number.isFinite(until(m.expires)) || ['expired', 'recalled'].includes(m.state)) return null;
  const left = until(m.expires);
  const words = () => (until(m.expires) <= 0 ? t('message.expired') : t('message.expires', { span: span(until(m.expires)) }));
  if (left <= SOON) return h('span', { class: 'chip expiry soon' }, icon('expiry'), aged(m.expires, words));
  return h('span', { class: 'chip expiry', title: words() }, icon('expiry'), h('span', { class: 'vh' }, words()), h('span', { 'aria-hidden': 'true' }, aged(m.expires, () => span(until(m.expires)))));
}

export const STATES = ['waiting-for-keys', 'queued', 'carried', 'at-core', 'at-node', 'delivered', 'read', 'expired', 'recalled', 'failed'];

const counted = (m) => Number.isFinite(m.delivered?.n) && Number.isFinite(m.delivered?.m) && m.delivered.m > 1;

/** The API's "delivered" speaks of the recipient's node; their phone is a step further. An edit starts again. */
export const stepOf = (m) => (m.state !== 'delivered' ? m.state : m.fetched ? 'fetched' : m.edit_pending ? 'carried' : m.state);

export { isOwn };

/** The furthest step that any recipient has reached, with a count unless all have. */
function tickOf(m) {
  const steps = ENDED.has(m.state) || m.state === 'failed' ? [] : (m.readers ?? []).map(stepOf);
  const step = ['read', 'fetched', 'delivered'].find((s) => steps.includes(s));
  const n = steps.filter((s) => s === step).length;
  return { step: step ?? stepOf(m), count: step && n < steps.length ? `${number(n)}/${number(steps.length)}` : '' };
}

/** The words for a message's state, with its count. */
export function stateWord(m) {
  if (!STATES.includes(m.state)) return text.label(m.state || '?', 40);
  if (!isOwn(m) && m.state === 'delivered') return t('state.received');
  const { step, count } = tickOf(m);
  if (step === 'delivered' && !m.readers && counted(m)) return t('state.delivered_n', { have: m.delivered.n, all: m.delivered.m });
  return `${t(`state.${step}`)} ${count}`.trim();
}

/** One sentence that says what the state means. */
export function stateMeaning(m) {
  if (!isOwn(m) && m.state === 'delivered') return t('state.received.what');
  return has(`state.${m.state}.what`) ? t(`state.${stepOf(m)}.what`) : '';
}

/** A state as icon and words. If `brief`, only icon and count are visible. */
export function stateMark(m, brief = false) {
  const known = STATES.includes(m.state) ? m.state : 'failed';
  const { step, count } = tickOf({ ...m, state: known });
  return h('span', { class: `state ${step}${count && ' partly'}`, 'data-state': known, title: brief ? stateWord(m) : null }, icon(step),
    brief && count ? h('span', { class: 'tick-count', 'aria-hidden': 'true' }, count) : null, h('span', { class: brief ? 'word vh' : 'word' }, stateWord(m)));
}

/** What an error says to a person: our words for known codes, else the node's without the name of its package, with its hint. */
export function errorText(e) {
  const code = String(e?.code ?? '');
  const params = { n: Math.max(1, Math.ceil(e?.retryAfter || 1)), group: text.label(e?.body?.error?.group, 40), since: fullTime(e?.body?.error?.since) };
  if (has(`error.${code}`)) return t(`error.${code}`, params);
  if (e?.status === 429) return t('error.too_many_requests', params);
  const said = [String(e?.message ?? '').replace(/^[a-z]+: /, ''), e?.hint].map((x) => text.label(text.withoutCommands(x), 300)).filter(Boolean).map((x) => (/[.!?]$/.test(x) ? x : `${x}.`));
  return said.length && e?.status ? said.join(' ') : t('error.unknown', { code: text.label(code || e?.name, 40) });
}

const other = (m) => nameText(isOwn(m) ? m.to : m.from);

/** The words for a room, if they differ: its title is not the name of a person. @type {(key: string, m: { in?: string }) => string} */
const forAudience = (key, m) => (isRoom(m.in) && has(`${key}.room`) ? `${key}.room` : key);

/** Why a message does not go on: our words for codes we know, else the node's. */
export function reasonText(m) {
  const key = forAudience(`reason.${m.reason_code}`, m);
  const about = { name: text.label(m.reason_name, 64) || other(m), need_mb: Math.ceil(Number(m.reason_bytes) / 1e6) };
  return m.reason_code && has(key) ? t(key, about) : text.label(m.reason, 300);
}

/** Whether the reason of a message says what holds its file. @type {(m: { reason_code?: string }) => boolean} */
export const fileHeld = (m) => ['file_no_space', 'file_over_limit', 'file_stopped', 'file_damaged', 'file_lost', 'file_not_fetched'].includes(m.reason_code ?? '');

/** What can be done about it. */
export function hintText(m) {
  const key = forAudience(`hint.${m.reason_code}`, m);
  return m.reason_code && has(key) ? t(key, { name: other(m) }) : text.label(text.withoutCommands(m.hint), 300);
}

/** Progress as a bar with its words. */
export function progress(have, total, label) {
  const max = total > 0 ? total : 1;
  const value = Math.min(Math.max(have, 0), max);
  return h('progress', { class: 'bar', max, value, 'aria-label': label });
}

export const percent = (have, total) => (total > 0 ? Math.floor((Math.min(have, total) / total) * 100) : 0);

export const percentText = (n) => number(n / 100, { style: 'percent' });

export { bytes };

/** A button that shows an icon; its words are the accessible name. */
export function iconButton(iconName, label, onclick, attributes = {}) {
  return h('button', { type: 'button', class: 'icon-button', 'aria-label': label, title: label, onclick, ...attributes }, icon(iconName));
}

/** @param {any} label @param {any} onclick @param {Record<string, any>} [attributes] */
export function button(label, onclick, { kind = '', iconName, ...attributes } = {}) {
  return h('button', { type: 'button', class: `button ${kind}`.trim(), onclick, ...attributes }, iconName ? icon(iconName) : null, h('span', label));
}

/**
 * What a screen says while there is nothing on it: what will be here, and the
 * next step. actions are links or buttons.
 */
export function emptyState(iconName, title, words, ...actions) {
  return h('div', { class: 'empty-state' }, icon(iconName, 'empty-icon'), h('p', { class: 'strong' }, title),
    [].concat(words).map((w) => h('p', { class: 'quiet' }, w)), actions.length ? h('div', { class: 'actions' }, actions) : null);
}

/** A link that looks like a button. */
export function linkButton(label, href, { kind = '', iconName, ...attributes } = {}) {
  return h('a', { class: `button ${kind}`.trim(), href, ...attributes }, iconName ? icon(iconName) : null, h('span', label));
}

/** A set of choices of which one holds: radio buttons with the look of keys. */
export function choice(legend, group, options, current, onpick) {
  return h('fieldset', { class: 'choice' }, h('legend', legend), h('div', { class: 'choice-keys' }, options.map((o) => h('label', { class: 'choice-key' },
    h('input', { type: 'radio', name: group, value: o.value, checked: o.value === current, onchange: () => onpick(o.value) }),
    h('span', { class: 'choice-face' }, o.icon ? icon(o.icon) : null, h('span', o.label))))));
}

/** Rows of "name: value"; rows without a value are left out. */
export function facts(rows) {
  return h('dl', { class: 'facts' }, rows.filter(([, v]) => v !== null && v !== undefined && v !== '').map(([k, v]) => h('div', h('dt', k), h('dd', v))));
}

/**
 * Opens a dialog in the top layer. The browser keeps focus inside it and gives
 * it back after; Escape, the browser's Back and the close button close it.
 */
export function dialog(title, { cls = '', onclose = () => {} } = {}) {
  const body = h('div', { class: 'dialog-body' });
  const titleID = `dialog-${++dialogs}`;
  const el = h('dialog', { class: `dialog ${cls}`.trim(), 'aria-labelledby': titleID },
    h('header', { class: 'dialog-head' }, h('h2', { id: titleID }, title), iconButton('close', t('close'), () => el.close(), { class: 'icon-button close' })), body);
  el.addEventListener('close', () => {
    el.remove();
    changed('dialogs');
    onclose();
  });
  el.addEventListener('click', (e) => { if (e.target === el) el.close(); }); // the backdrop
  document.body.append(el);
  el.showModal();
  standOnSheet();
  changed('dialogs');
  return { el, body, close: () => el.close() };
}

let dialogs = 0;

// A dialog has an entry in the history, so that Back closes it and not the screen under it. Closed otherwise, it
// leaves the entry to the next dialog, and Back passes over it: going back by script would race with the user.
let sheetAt = history.state?.sheet ? location.href : '';

function standOnSheet() {
  if (!history.state?.sheet) {
    history.replaceState({ underSheet: true }, '');
    history.pushState({ sheet: true }, '');
  }
  sheetAt = location.href;
}

addEventListener('popstate', () => {
  const steppedOff = sheetAt === location.href && history.state?.underSheet;
  sheetAt = history.state?.sheet ? location.href : '';
  if (!steppedOff) return;
  const open = [...document.querySelectorAll('dialog[open]')];
  if (open.length === 0) history.back();
  open.pop()?.close();
  if (open.length > 0) standOnSheet();
});

const TONES = 8;

/** The class that gives somebody's avatar its colour and, for red light, its shape. */
export const tone = (id) => `tone-${[...String(id)].reduce((sum, c) => (sum * 31 + c.charCodeAt(0)) % 65521, 0) % TONES}`;

/** The modules of groups and rooms, which are fetched when one is opened first. */
export const roomModules = onDemand('../rooms/rooms.mjs');

const ENDED = new Set(['expired', 'recalled']);

/** What retry and recall apply to; the node has the last word. */
export const canRetry = (m) => isOwn(m) && m.reason_code !== 'file_lost' && (m.state === 'queued' || m.state === 'failed' || m.reason_code === 'catching_up');
export const canRecall = (m) => isOwn(m) && !ENDED.has(m.state);

/** Opens the details of a message. Their module comes with those of talk, so it is here when the node is away. */
export const details = (id) => (talk ? talk.details(id) : talkModules().then((modules) => modules.details(id), () => announce(t('error.unreachable'))));

/** The modules of replies, reactions and marks once they are here. */
export let talk = null;

export async function talkModules() {
  [talk] = await Promise.all([talkAlone(), screenModules(), placeModules()]); // those bring the words of the details
  return talk;
}

/**
 * Gives a function that fetches a module and has it prepare itself, once for each language. After a failure it asks
 * under another address: a browser remembers that a module did not load. Its here() is the module once it is ready.
 */
export function onDemand(path) {
  let again = '';
  let held = null;
  const get = () => {
    if (held?.language === currentLanguage()) return held.ready;
    const mine = { language: currentLanguage() };
    mine.ready = import(path + again).catch((e) => { again = `?${Date.now()}`; throw e; })
      .then(async (module) => { await module.prepare?.(); return mine.module = module; })
      .catch((e) => { held = null; throw e; });
    held = mine;
    return mine.ready;
  };
  get.here = () => (held?.language === currentLanguage() ? held.module : undefined);
  return get;
}

const talkAlone = onDemand('../talk/talk.mjs');
export const placeModules = onDemand('../place/place.mjs');
export const mapModules = onDemand('../map/map.mjs');
export const callModules = onDemand('../call/call.mjs');
export const conferenceRows = onDemand('../call/rows.mjs');
export const screenModules = onDemand('../screens/screens.mjs');

/** Whether the node warns of something that somebody has to look at. */
export const warned = () => Array.isArray(state.status?.warnings) && state.status.warnings.some((w) => !w.note);

/** A count as a badge has room for it. */
export const badgeText = (n) => (n > 999 ? `${number(999)}+` : number(n));

/** Loads styles that the page's first load does not carry. */
export function styles(id, href) {
  if (document.getElementById(id)) return null;
  return new Promise((resolve, reject) => {
    const link = h('link', { id, rel: 'stylesheet', href });
    link.addEventListener('load', resolve);
    link.addEventListener('error', () => { link.remove(); reject(new Error('no styles')); });
    document.head.append(link);
  });
}

const live = () => document.getElementById('announce');

/** Says something to screen readers. */
export function announce(words) {
  const el = live();
  if (el) el.textContent = words;
}
