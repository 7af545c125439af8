// @ts-check
// Who is in a room, and changing it.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import * as api from '../lib/api.mjs';
import * as text from '../lib/text.mjs';
import { span, t } from '../lib/i18n.mjs';
import { changed, state } from '../model.mjs';
import { button, dialog, facts, hasTwin, iconButton, name, nameText, shortID } from '../ui/parts.mjs';
import { form, Mistake, peopleField, settingsFields } from './fields.mjs';

/** @typedef {import('./rooms.mjs').Room} Room */
/** @typedef {import('./rooms.mjs').Member} Member */
/** @typedef {{room: Room, body: HTMLElement, busy: boolean}} View busy: a form is shown, which news must not wipe */

/**
 * Opens the list of members. Returns what takes a newer state of the room.
 * @param {Room} room
 */
export function membersDialog(room) {
  /** @type {View} */
  const view = { room, body: dialog(text.label(room.title, 60), { cls: 'sheet' }).body, busy: false };
  overview(view);
  return (/** @type {Room} */ now) => {
    const same = JSON.stringify(now) === JSON.stringify(view.room);
    view.room = now;
    if (!view.busy && !same) overview(view);
  };
}

/**
 * @param {View} view
 * @param {unknown[]} children
 */
function show(view, ...children) {
  const focused = view.body.contains(document.activeElement);
  replace(view.body, children);
  if (focused) /** @type {HTMLElement | null} */ (view.body.querySelector('input:not([hidden]), button'))?.focus();
}

/** @param {Room} room */
const mayChange = (room) => room.role !== 'outside' && (room.group || room.role !== 'member');

/** @param {Room} room */
function whoDecides(room) {
  if (!room.default) return t(room.group ? 'room.group.what' : 'room.room.what');
  return room.default.security_group ? t('room.default.group', { name: room.default.security_group }) : t('room.default.all');
}

/** @param {View} view */
function overview(view) {
  const { room } = view;
  const owns = !room.group && room.role === 'owner';
  const mayLeave = room.role !== 'outside' && !owns && !room.default && room.members.length > 1;
  view.busy = false;
  show(view,
    room.description ? h('p', { class: 'text', dir: 'auto' }, text.plain(room.description)) : null,
    facts([[t('room.kind'), whoDecides(room)], [t('room.ttl'), room.ttl_s ? span(room.ttl_s) : ''], [t('room.burn'), room.burn_s ? span(room.burn_s) : '']]),
    room.moderators_only ? h('p', { class: 'quiet' }, t('room.read_only')) : null,
    h('h3', t('room.members', { n: room.members.length })),
    h('ul', { class: 'rows', id: 'room-members' }, room.members.map((m) => memberRow(view, m))),
    owns ? h('p', { class: 'quiet' }, t('room.owner_stays')) : null,
    h('div', { class: 'actions' },
      mayChange(room) ? [button(t('room.add'), () => adding(view), { kind: 'primary' }), button(t('room.settings'), () => setting(view))] : null,
      mayLeave ? button(t('room.leave'), () => ask(view, t('room.leave.ask', { name: text.label(room.title, 60) }), t('room.leave'), 'leave')) : null));
}

/**
 * @param {View} view
 * @param {Member} m
 */
function memberRow(view, m) {
  const { room } = view;
  const self = m.id === /** @type {{id?: string}} */ (state.me ?? {}).id;
  const notes = [room.group ? '' : t(`room.role.${m.role}`), m.added_by.id === m.id ? '' : t('room.added_by', { name: nameText(m.added_by) })];
  const warning = (m.key_changed && t('key.changed')) || (m.outdated && t('room.outdated')) || (!m.has_keys && t('people.no_keys'));
  return h('li', { class: 'person', 'data-member': m.id },
    h('div', { class: 'row' }, h('span', { class: 'row-main' },
      h('span', { class: 'row-top' }, name(m, 'row-name'), hasTwin(m) ? h('code', { class: 'row-id' }, shortID(m.id)) : null),
      h('span', { class: 'row-bottom wrap' }, h('span', { class: 'row-text' }, notes.filter(Boolean).join(' · '))),
      warning ? h('span', { class: 'row-warning' }, icon('warn'), warning) : null)),
    mayChange(room) && !self && m.role !== 'owner' ? iconButton('more', t('room.change', { name: nameText(m) }), () => person(view, m)) : null);
}

/**
 * Shows a form in place of the list. body gives what is asked of the node.
 * @param {View} view
 * @param {unknown} fields
 * @param {string} label
 * @param {string} call
 * @param {() => object | undefined} body
 * @param {unknown[]} others buttons
 */
function step(view, fields, label, call, body, ...others) {
  const act = async () => {
    const asked = body();
    if (!asked || Object.keys(asked).length > 0) view.room = await api.rooms('POST', view.room.in, call, asked);
    changed('rooms');
    overview(view);
  };
  view.busy = true;
  show(view, form(fields, label, act, [others, button(t('room.cancel'), () => overview(view))]));
}

/**
 * @param {View} view
 * @param {string} question
 * @param {string} label
 * @param {string} call
 * @param {object} [body]
 */
const ask = (view, question, label, call, body) => step(view, h('p', question), label, call, () => body);

/** @param {View} view */
function adding(view) {
  const people = peopleField(view.room.members.map((m) => m.id));
  step(view, [h('p', { class: 'quiet' }, t('room.add.what')), people.el], t('room.add_chosen'), 'add', () => {
    const chosen = people.read();
    if (!chosen.members.length && !chosen.security_groups.length) throw new Mistake(t('room.choose'));
    return chosen;
  });
}

/** @param {View} view */
function setting(view) {
  const settings = settingsFields(view.room);
  settings.rules.hidden = view.room.group;
  step(view, settings.el, t('room.save'), 'settings', settings.read);
}

/**
 * @param {View} view
 * @param {Member} m
 */
function person(view, m) {
  const { room } = view;
  const [members, who] = [[m.id], { name: nameText(m) }];
  const remove = () => ask(view, t('room.remove.ask', who), t('room.remove'), 'remove', { members });
  if (room.group) {
    remove();
    return;
  }
  const role = m.role === 'member' ? 'moderator' : 'member';
  const handOver = () => ask(view, t('room.make_owner.ask', who), t('room.make.owner'), 'role', { members, role: 'owner' });
  step(view, h('h3', name(m)), t(`room.make.${role}`), 'role', () => ({ members, role }),
    room.role === 'owner' ? button(t('room.make.owner'), handOver) : null, button(t('room.remove'), remove));
}
