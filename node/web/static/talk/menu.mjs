// @ts-check
// The menu of actions on a whole conversation, and its export dialog.
import { h, replace } from '../lib/dom.mjs';
import { isRoom } from '../lib/conversation.mjs';
import { currentLanguage, t } from '../lib/i18n.mjs';
import { conversationIn, state } from '../model.mjs';
import { title } from '../ui/chats.mjs';
import { conferenceRows, dialog } from '../ui/parts.mjs';
import { ask, mark, pressed, readAll, zone } from './calls.mjs';
import { daysDialog } from './days.mjs';
import { emptyDialog } from './delete.mjs';
import { drawerDialog } from './drawer.mjs';
import { icon } from './icons.mjs';
import { searchDialog } from './search.mjs';
import { select } from './select.mjs';

const FORMATS = ['html', 'txt', 'json'];

/**
 * @param {string} name of the icon
 * @param {string} words
 * @param {string} [hint]
 */
const itemContent = (name, words, hint) => [icon(name), h('span', { class: 'row-main' }, h('span', { class: 'strong' }, words), hint ? h('span', { class: 'quiet' }, hint) : null)];

/**
 * @param {string} to
 * @param {import('./calls.mjs').Person} person
 */
export async function menuDialog(to, person) {
  const { body, close } = dialog(title({ in: to, with: person }), { cls: 'sheet' });
  const row = conversationIn(to);
  /**
   * The conversation's marks (muted, pinned and so on) come from its row in the conversation list.
   * A conversation that is hidden or has no messages has no row, so its marks are fetched.
   * @type {import('./calls.mjs').Marks | undefined}
   */
  const marks = row ?? await ask('GET', '/marks').then((all) => all.marks.find((/** @type {{in: string}} */ c) => c.in === to), () => undefined);
  const error = h('p', { class: 'error', role: 'alert' });
  const item = (/** @type {string} */ id, /** @type {unknown[]} */ content, /** @type {(e: Event) => unknown} */ onclick, cls = '') => h('li', h('button', { type: 'button', class: `menu-item ${cls}`, id: `menu-${id}`, onclick }, content));
  const closeThen = (/** @type {() => void} */ next) => () => { close(); next(); };
  const runThenClose = (/** @type {() => Promise<unknown>} */ work, leaves = false) => pressed(error, async () => {
    await work();
    close();
    if (leaves) location.hash = '#/chats';
  });
  const toggle = (/** @type {'pinned' | 'muted' | 'blocked' | 'declined'} */ what, /** @type {string} */ name, hides = false) => {
    const isSet = Boolean(marks?.[what]);
    return item(what, itemContent(name, t(`talk.mark.${what}${isSet ? '.off' : ''}`), what === 'pinned' || isSet ? '' : t(`talk.mark.${what}.what`)), runThenClose(() => mark(to, { [what]: !isSet }), hides && !isSet), hides && !isSet ? 'danger' : '');
  };
  const self = person.id === state.me?.id;
  const group = (/** @type {unknown[]} */ ...items) => (items.some(Boolean) ? h('ul', { class: 'menu' }, items) : null);
  replace(body, error,
    group(
      item('drawer', itemContent('files', t('talk.drawer')), closeThen(() => drawerDialog(to))),
      state.calls && !self && !isRoom(to) ? item('video', itemContent('camera', t('call.many')), closeThen(() => conferenceRows().then((/** @type {any} */ c) => c.choose(to)))) : null),
    row?.last ? group(
      item('search', itemContent('search', t('talk.search.here')), closeThen(() => searchDialog(to))),
      item('days', itemContent('calendar', t('talk.days')), closeThen(() => daysDialog(row))),
      item('select', itemContent('select', t('talk.select')), closeThen(select))) : null,
    group(
      row?.unread ? item('read', itemContent('read', t('talk.read_all'), t('talk.read_all.what')), runThenClose(() => readAll(to))) : null,
      row && !row.unread ? item('unread', itemContent('unread', t('talk.mark.unread')), runThenClose(() => mark(to, { unread: true }), true)) : null,
      toggle('pinned', 'pinned'), self ? null : toggle('muted', 'muted')),
    group(
      row?.last ? item('export', itemContent('download', t('talk.export')), closeThen(() => exportDialog(to))) : null,
      row?.last ? item('empty', itemContent('bin', t('talk.empty')), closeThen(() => emptyDialog(to)), 'danger') : null,
      self ? null : toggle(isRoom(to) ? 'declined' : 'blocked', 'blocked', true)));
}

/** @param {string} to */
function exportDialog(to) {
  const { body } = dialog(t('talk.export'), { cls: 'sheet' });
  replace(body, h('p', { class: 'notice' }, icon('warn'), h('span', t('talk.export.what'))),
    h('ul', { class: 'menu' }, FORMATS.map((format) => h('li', h('a', { class: 'menu-item', id: `export-${format}`, href: `/v1/export?${new URLSearchParams({ in: to, format, tz: zone(), lang: currentLanguage() })}`, download: '' },
      itemContent('download', t(`talk.export.${format}`), t(`talk.export.${format}.what`)))))));
}
