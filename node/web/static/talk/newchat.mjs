// @ts-check
// Starts a chat with a person, or a group.
import { h, reconcile, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { withPerson } from '../lib/conversation.mjs';
import { t } from '../lib/i18n.mjs';
import { fold, label } from '../lib/text.mjs';
import { on, state } from '../model.mjs';
import { face, title } from '../ui/chats.mjs';
import { dialog, hasTwin, roomModules, shortID } from '../ui/parts.mjs';

/** @typedef {{in: string, with: import('./calls.mjs').Person}} Chat */

const SHOWN = 50;

export function newChatDialog() {
  const { body, close } = dialog(t('chats.new'), { cls: 'tall', onclose: on('users', paint) });
  const search = h('input', { type: 'search', id: 'new-chat-search', class: 'search-input', placeholder: t('talk.find_person'), 'aria-label': t('talk.find_person'), autocomplete: 'off', oninput: paint });
  const list = h('ul', { id: 'new-chat-people' });
  const note = h('p', { class: 'empty', role: 'status' });
  const newGroup = () => roomModules().then((/** @type {any} */ rooms) => { close(); rooms.createDialog(); }, () => replace(note, t('error.unreachable')));
  const row = (/** @type {Chat} */ c) => h('li', h('a', { class: 'row', href: `#/chats/u/${encodeURIComponent(c.with.id)}`, onclick: close },
    face(c), h('bdi', { class: 'row-name' }, title(c)), hasTwin(c.with) ? h('code', { class: 'row-id' }, shortID(c.with.id)) : null));

  function paint() {
    /** @type {Chat[]} */
    const all = (state.users ?? []).map((/** @type {any} */ u) => ({ in: withPerson(u.id), with: u }));
    const found = all.filter((c) => fold(title(c)).includes(fold(search.value.trim()))).sort((a, b) => title(a).localeCompare(title(b)));
    reconcile(list, found.slice(0, SHOWN), (/** @type {Chat} */ c) => c.in, (/** @type {Chat} */ c) => title(c) + hasTwin(c.with), row);
    replace(note, found.length > SHOWN ? t('talk.forward.more') : found.length === 0 && t('chats.found_none', { what: label(search.value, 40) }));
  }

  search.addEventListener('keydown', (/** @type {KeyboardEvent} */ e) => {
    if (e.key !== 'Enter' || !search.value) return;
    e.preventDefault();
    list.querySelector('a')?.click();
  });
  replace(body, h('div', { class: 'search' }, icon('search'), search), h('div', { class: 'rows' },
    h('button', { type: 'button', class: 'menu-item', id: 'new-group', onclick: newGroup }, h('span', { class: 'avatar', 'aria-hidden': 'true' }, icon('people')), h('span', { class: 'strong' }, t('chats.new_group'))), list, note));
  paint();
  if (!matchMedia('(pointer: coarse)').matches) search.focus(); // a touch keyboard would cover the list
}
