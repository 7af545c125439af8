// @ts-check
// Mute, pin, block and decline; and the lists of what is starred or hidden.
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { isRoom } from '../lib/conversation.mjs';
import { conversationIn } from '../model.mjs';
import { preview } from '../ui/line.mjs';
import { button, dialog, errorText, name, nameText } from '../ui/parts.mjs';
import { ask, mark, pressed } from './calls.mjs';

/** @typedef {import('./calls.mjs').Marks & {in: string, with: import('./calls.mjs').Person}} Marked */

/**
 * The marks of one conversation.
 * @param {string} to
 * @param {import('./calls.mjs').Person} person
 */
export function marksDialog(to, person) {
  const { body, close } = dialog(nameText(person), { cls: 'sheet' });
  const now = /** @type {import('./calls.mjs').Marks} */ (conversationIn(to) ?? {});
  const error = h('p', { class: 'error', role: 'alert' });
  const row = (/** @type {keyof import('./calls.mjs').Marks} */ what, /** @type {boolean} */ hides) => {
    const set = async () => {
      await mark(to, { [what]: !now[what] });
      close();
      if (hides) location.hash = '#/chats';
    };
    return h('div', { class: 'mark-row' }, button(t(`talk.mark.${what}${now[what] ? '.off' : ''}`), pressed(error, set), { kind: hides ? 'danger' : '' }),
      h('p', { class: 'quiet' }, t(`talk.mark.${what}.what`)));
  };
  replace(body, row('pinned', false), row('muted', false), row(isRoom(to) ? 'declined' : 'blocked', true), error);
}

/** Messages with a star, and the conversations that are hidden. */
export function markedDialog() {
  const { body, close } = dialog(t('chats.marked'), { cls: 'sheet' });
  const error = h('p', { class: 'error', role: 'alert' });
  const starred = (/** @type {import('./calls.mjs').Message} */ m) => h('li',
    h('a', { class: 'row', href: `#/chats/c/${encodeURIComponent(m.conversation)}`, onclick: close },
      h('span', { class: 'row-main' }, name(m.from, 'row-name'), h('bdi', { class: 'row-text' }, preview(m)))));
  const hidden = (/** @type {Marked} */ c) => {
    const what = c.blocked ? 'blocked' : 'declined';
    return h('li', name(c.with), button(t(`talk.mark.${what}.off`), pressed(error, () => mark(c.in, { [what]: false }).then(paint))));
  };
  const list = (/** @type {HTMLElement[]} */ items, /** @type {string} */ cls) => (items.length ? h('ul', { class: cls }, items) : h('p', { class: 'quiet' }, t('talk.none')));
  /** @returns {Promise<void>} */
  async function paint() {
    const [{ messages }, { marks }] = await Promise.all([ask('GET', '/starred'), ask('GET', '/marks')]);
    replace(body, h('section', { class: 'talk' }, h('h3', t('talk.starred')), list(messages.map(starred), 'rows'),
      h('h3', t('talk.hidden')), list(marks.filter((/** @type {Marked} */ c) => c.blocked || c.declined).map(hidden), 'answers'), error));
  }
  paint().catch((e) => replace(body, h('p', { class: 'error' }, errorText(e))));
}
