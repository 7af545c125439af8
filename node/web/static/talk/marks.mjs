// @ts-check
// The dialog for the user's notes to self, starred messages and hidden conversations.
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { messageLink, withPerson } from '../lib/conversation.mjs';
import { state } from '../model.mjs';
import { face } from '../ui/chats.mjs';
import { preview } from '../ui/line.mjs';
import { button, dialog, errorText, name } from '../ui/parts.mjs';
import { ask, mark, pressed } from './calls.mjs';

/** @typedef {import('./calls.mjs').Marks & {in: string, with: import('./calls.mjs').Person}} Marked */

/** Opens the dialog. */
export function markedDialog() {
  const { body, close } = dialog(t('chats.marked'), { cls: 'sheet' });
  const error = h('p', { class: 'error', role: 'alert' });
  const me = state.me ?? { id: '' };
  const notes = h('a', { class: 'row', id: 'notes', href: `#/chats/u/${encodeURIComponent(me.id)}`, onclick: close }, face({ in: withPerson(me.id), with: me }),
    h('span', { class: 'row-main' }, h('span', { class: 'row-name' }, t('chats.notes')), h('span', { class: 'quiet' }, t('chats.notes_what'))));
  const starred = (/** @type {import('./calls.mjs').Message} */ m) => h('li',
    h('a', { class: 'row', href: messageLink(m), onclick: close },
      h('span', { class: 'row-main' }, name(m.from, 'row-name'), h('bdi', { class: 'row-text' }, preview(m)))));
  const hidden = (/** @type {Marked} */ c) => {
    const what = c.blocked ? 'blocked' : 'declined';
    return h('li', name(c.with), button(t(`talk.mark.${what}.off`), pressed(error, () => mark(c.in, { [what]: false }).then(paint))));
  };
  const list = (/** @type {HTMLElement[]} */ items, /** @type {string} */ cls) => (items.length ? h('ul', { class: cls }, items) : h('p', { class: 'quiet' }, t('talk.none')));
  /** @returns {Promise<void>} */
  async function paint() {
    const [{ messages }, { marks }] = await Promise.all([ask('GET', '/starred'), ask('GET', '/marks')]);
    replace(body, notes, h('section', { class: 'talk' }, h('h3', t('talk.starred')), list(messages.map(starred), 'rows'),
      h('h3', t('talk.hidden')), list(marks.filter((/** @type {Marked} */ c) => c.blocked || c.declined).map(hidden), 'answers'), error));
  }
  paint().catch((e) => replace(body, h('p', { class: 'error' }, errorText(e))));
}
