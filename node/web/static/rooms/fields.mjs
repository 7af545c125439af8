// @ts-check
// Form fields for creating and editing a group or room.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import * as api from '../lib/api.mjs';
import * as text from '../lib/text.mjs';
import { currentLanguage, span, t } from '../lib/i18n.mjs';
import { state } from '../model.mjs';
import { choice, errorText, hasTwin, name, shortID } from '../ui/parts.mjs';

/** @typedef {import('./rooms.mjs').Settings} Settings */

const MAX_MEMBERS = 500; // chat.MaxInRoom
const MAX_TITLE_BYTES = 128;
const MAX_DESCRIPTION_BYTES = 1024;
const TTLS = [0, 3600, 86400, 7 * 86400]; // seconds
const BURNS = [0, 30, 600, 3600];

/** A validation error: input that the user must correct before anything is sent to the node. */
export class Mistake extends Error {}

/** @param {string} s */
const byteLength = (s) => new TextEncoder().encode(s).length;

/**
 * Builds a searchable checklist of users, followed by one of security groups.
 * @param {string[]} memberIds the current members, who are not offered
 */
export function peopleField(memberIds) {
  /** @type {Set<string>} */
  const chosen = new Set();
  /** @type {import('./rooms.mjs').Person[]} */
  const known = state.users ?? [];
  const readers = /** @type {{readers?: {user: {id: string}}[]}} */ (state.archive ?? {}).readers ?? [];
  const people = known.filter((u) => !memberIds.includes(u.id) && !readers.some((r) => r.user.id === u.id))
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
      if (memberIds.length + chosen.size > MAX_MEMBERS) throw new Mistake(t('room.too_many', { n: MAX_MEMBERS }));
      return { members: [...chosen], security_groups: [...groups.chosen] };
    },
  };
}

/** Builds the checklist of security groups. It stays hidden if the network has none. */
function groupsField() {
  /** @type {Set<string>} */
  const chosen = new Set();
  const el = h('fieldset', { class: 'choice', id: 'room-groups', hidden: true });
  api.rooms('GET', 'security-groups').then((/** @type {{security_groups: {name: string, people: number}[]}} */ answer) => {
    const groups = answer.security_groups.filter((g) => g.people > 0);
    replace(el, h('legend', t('room.security_groups')), groups.map((g) => h('label', { class: 'check' },
      h('input', { type: 'checkbox', value: g.name, onchange: () => chosen.delete(g.name) || chosen.add(g.name) }), t('room.security_group', { name: g.name, n: g.people }))));
    el.hidden = groups.length === 0;
  }, () => {}); // on failure, users can still be chosen one by one
  return { el, chosen };
}

/**
 * Builds the fields for title and description. The returned element `rules` holds the settings that
 * only rooms have. The returned function read() gives the values that differ from `current`.
 * @param {Settings} current
 */
export function settingsFields(current) {
  const title = h('input', { type: 'text', id: 'room-title', dir: 'auto', autocomplete: 'off', value: current.title ?? '' });
  const description = h('textarea', { id: 'room-description', dir: 'auto', rows: 2, value: current.description ?? '' });
  const moderatorsOnly = h('input', { type: 'checkbox', id: 'room-only', checked: current.moderators_only === true });
  const timers = { ttl_s: current.ttl_s ?? 0, burn_s: current.burn_s ?? 0 };
  const timer = (/** @type {string} */ legend, /** @type {'ttl_s' | 'burn_s'} */ key, /** @type {number[]} */ offered) => h('div', { class: 'field' },
    choice(legend, key, [...new Set([...offered, timers[key]])].sort((a, b) => a - b).map((s) => ({ value: s, label: s ? span(s) : t('room.timer_off') })),
      timers[key], (/** @type {number} */ s) => { timers[key] = s; }));
  const rules = h('div', timer(t('room.ttl'), 'ttl_s', TTLS), timer(t('room.burn'), 'burn_s', BURNS), h('p', { class: 'quiet' }, t('room.burn.copies')), h('label', { class: 'check' }, moderatorsOnly, t('room.moderators_only')));
  return {
    rules,
    el: [h('div', { class: 'field' }, h('label', { for: 'room-title' }, t('room.title')), title),
      h('div', { class: 'field' }, h('label', { for: 'room-description' }, t('room.description')), description), rules],
    /** @returns {Settings} */
    read() {
      if (!title.value.trim()) throw new Mistake(t('room.title_needed'));
      if (byteLength(title.value.trim()) > MAX_TITLE_BYTES) throw new Mistake(t('room.title_long'));
      if (byteLength(description.value.trim()) > MAX_DESCRIPTION_BYTES) throw new Mistake(t('room.description_long'));
      const values = { title: title.value.trim(), description: description.value.trim(), ...(rules.hidden ? {} : { ...timers, moderators_only: moderatorsOnly.checked }) };
      return Object.fromEntries(Object.entries(values).filter(([key, value]) => (value || undefined) !== (current[/** @type {keyof Settings} */ (key)] || undefined)));
    },
  };
}

/**
 * Builds a form with one submit button, which shows the error if onSubmit fails.
 * @param {unknown} fields
 * @param {string} label of its button
 * @param {() => Promise<unknown>} onSubmit
 * @param {unknown} [otherButtons]
 */
export function form(fields, label, onSubmit, otherButtons) {
  const error = h('p', { class: 'error', role: 'alert' });
  const submit = h('button', { type: 'submit', class: 'button primary' }, h('span', label));
  const onsubmit = async (/** @type {Event} */ e) => {
    e.preventDefault();
    submit.disabled = true;
    replace(error);
    try {
      await onSubmit();
    } catch (cause) {
      replace(error, icon('warn'), h('span', cause instanceof Mistake ? cause.message : errorText(cause)));
    }
    submit.disabled = false;
  };
  return h('form', { novalidate: true, onsubmit, oninput: () => replace(error) }, fields, error, h('div', { class: 'actions' }, submit, otherButtons));
}
