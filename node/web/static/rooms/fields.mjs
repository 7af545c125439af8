// @ts-check
// The fields of the forms that make and change a room.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import * as api from '../lib/api.mjs';
import * as text from '../lib/text.mjs';
import { currentLanguage, span, t } from '../lib/i18n.mjs';
import { state } from '../model.mjs';
import { choice, errorText, hasTwin, name, shortID } from '../ui/parts.mjs';

/** @typedef {import('./rooms.mjs').Settings} Settings */

const MOST_PEOPLE = 500; // chat.MaxInRoom
const MOST_TITLE = 128; // bytes
const MOST_DESCRIPTION = 1024;
const TTLS = [0, 3600, 86400, 7 * 86400]; // seconds
const BURNS = [0, 30, 600, 3600];

/** What the user must mend before anything is asked of the node. */
export class Mistake extends Error {}

/** @param {string} s */
const size = (s) => new TextEncoder().encode(s).length;

/**
 * A list to choose people from, with a search.
 * @param {string[]} inside the ids of who is in already
 */
export function peopleField(inside) {
  /** @type {Set<string>} */
  const chosen = new Set();
  /** @type {import('./rooms.mjs').Person[]} */
  const known = state.users ?? [];
  const readers = /** @type {{readers?: {user: {id: string}}[]}} */ (state.archive ?? {}).readers ?? [];
  const people = known.filter((u) => !inside.includes(u.id) && !readers.some((r) => r.user.id === u.id))
    .sort((a, b) => String(a.name).localeCompare(String(b.name), currentLanguage()));
  const rows = people.map((u) => h('label', { class: 'check' },
    h('input', { type: 'checkbox', value: u.id, onchange: () => chosen.delete(u.id) || chosen.add(u.id) }), name(u), hasTwin(u) ? h('code', shortID(u.id)) : null));
  const search = h('input', { type: 'search', 'aria-label': t('room.search'), placeholder: t('room.search'), autocomplete: 'off', maxlength: 100, hidden: people.length < 8 });
  search.addEventListener('input', () => people.forEach((u, i) => {
    rows[i].hidden = !chosen.has(u.id) && !text.sameness(u.name).includes(text.sameness(search.value));
  }));
  const groups = groupsField();
  return {
    el: [h('fieldset', { class: 'choice', id: 'room-people' }, h('legend', t('room.people')), search, rows.length ? rows : h('p', { class: 'quiet' }, t('room.nobody'))), groups.el],
    read() {
      if (inside.length + chosen.size > MOST_PEOPLE) throw new Mistake(t('room.too_many', { n: MOST_PEOPLE }));
      return { members: [...chosen], security_groups: [...groups.chosen] };
    },
  };
}

/** The security groups to choose from. It stays hidden in a network that has none. */
function groupsField() {
  /** @type {Set<string>} */
  const chosen = new Set();
  const el = h('fieldset', { class: 'choice', id: 'room-groups', hidden: true });
  api.rooms('GET', 'security-groups').then((/** @type {{security_groups: {name: string, people: number}[]}} */ answer) => {
    const groups = answer.security_groups.filter((g) => g.people > 0);
    replace(el, h('legend', t('room.security_groups')), groups.map((g) => h('label', { class: 'check' },
      h('input', { type: 'checkbox', value: g.name, onchange: () => chosen.delete(g.name) || chosen.add(g.name) }), t('room.security_group', { name: g.name, n: g.people }))));
    el.hidden = groups.length === 0;
  }, () => {}); // people can be chosen one by one
  return { el, chosen };
}

/**
 * Title, description, and in el.rules what only a room has. read gives what differs from now.
 * @param {Settings} now
 */
export function settingsFields(now) {
  const title = h('input', { type: 'text', id: 'room-title', dir: 'auto', autocomplete: 'off', value: now.title ?? '' });
  const description = h('textarea', { id: 'room-description', dir: 'auto', rows: 2, value: now.description ?? '' });
  const only = h('input', { type: 'checkbox', id: 'room-only', checked: now.moderators_only === true });
  const timers = { ttl_s: now.ttl_s ?? 0, burn_s: now.burn_s ?? 0 };
  const timer = (/** @type {string} */ legend, /** @type {'ttl_s' | 'burn_s'} */ key, /** @type {number[]} */ offered) => h('div', { class: 'field' },
    choice(legend, key, [...new Set([...offered, timers[key]])].sort((a, b) => a - b).map((s) => ({ value: s, label: s ? span(s) : t('room.timer_off') })),
      timers[key], (/** @type {number} */ s) => { timers[key] = s; }));
  const rules = h('div', timer(t('room.ttl'), 'ttl_s', TTLS), timer(t('room.burn'), 'burn_s', BURNS), h('p', { class: 'quiet' }, t('room.burn.copies')), h('label', { class: 'check' }, only, t('room.moderators_only')));
  return {
    rules,
    el: [h('div', { class: 'field' }, h('label', { for: 'room-title' }, t('room.title')), title),
      h('div', { class: 'field' }, h('label', { for: 'room-description' }, t('room.description')), description), rules],
    /** @returns {Settings} */
    read() {
      if (!title.value.trim()) throw new Mistake(t('room.title_needed'));
      if (size(title.value.trim()) > MOST_TITLE) throw new Mistake(t('room.title_long'));
      if (size(description.value.trim()) > MOST_DESCRIPTION) throw new Mistake(t('room.description_long'));
      const set = { title: title.value.trim(), description: description.value.trim(), ...(rules.hidden ? {} : { ...timers, moderators_only: only.checked }) };
      return Object.fromEntries(Object.entries(set).filter(([key, value]) => (value || undefined) !== (now[/** @type {keyof Settings} */ (key)] || undefined)));
    },
  };
}

/**
 * A form that does one thing, and says why when it cannot.
 * @param {unknown} fields
 * @param {string} label of its button
 * @param {() => Promise<unknown>} act
 * @param {unknown} [beside] other buttons
 */
export function form(fields, label, act, beside) {
  const error = h('p', { class: 'error', role: 'alert' });
  const go = h('button', { type: 'submit', class: 'button primary' }, h('span', label));
  const onsubmit = async (/** @type {Event} */ e) => {
    e.preventDefault();
    go.disabled = true;
    replace(error);
    try {
      await act();
    } catch (why) {
      replace(error, icon('warn'), h('span', why instanceof Mistake ? why.message : errorText(why)));
    }
    go.disabled = false;
  };
  return h('form', { novalidate: true, onsubmit, oninput: () => replace(error) }, fields, error, h('div', { class: 'actions' }, go, beside));
}
