// @ts-check
// The dialog for jumping to a day of a conversation. It offers only days with messages, so that
// each button can be large.
import { h, replace } from '../lib/dom.mjs';
import { messageLink } from '../lib/conversation.mjs';
import { currentLanguage, number, t } from '../lib/i18n.mjs';
import { dialog, errorText } from '../ui/parts.mjs';
import { ask, zone } from './calls.mjs';

/** @typedef {{day: string, count: number, first: string}} Day */

/** @param {import('../model/state.mjs').Row} row */
export async function daysDialog(row) {
  const { body, close } = dialog(t('talk.days'), { cls: 'sheet' });
  const format = (/** @type {Intl.DateTimeFormatOptions} */ options) => {
    const f = new Intl.DateTimeFormat(currentLanguage(), { ...options, timeZone: 'UTC' });
    return (/** @type {Day} */ d) => f.format(Date.parse(d.day) || 0);
  };
  const month = format({ month: 'long', year: 'numeric' });
  const weekday = format({ weekday: 'short' });
  const date = format({ day: 'numeric' });
  const dayLink = (/** @type {Day} */ d) => h('li', h('a', { class: 'day-key', href: messageLink({ conversation: row.id, id: d.first }), 'data-day': d.day, onclick: close },
    h('span', { class: 'quiet' }, weekday(d)), ' ', h('strong', date(d)), ' ',
    h('span', { class: 'quiet', 'aria-hidden': 'true' }, number(d.count)), h('span', { class: 'vh' }, t('talk.days.count', { n: d.count }))));
  replace(body, h('p', { class: 'empty' }, t('chats.loading')));
  try {
    /** @type {{days: Day[]}} */
    const { days } = await ask('GET', `/days?${new URLSearchParams({ in: row.in, tz: zone() })}`);
    const months = [...new Set(days.map((d) => d.day.slice(0, 7)))].reverse().map((m) => days.filter((d) => d.day.startsWith(m)));
    replace(body, months.length ? months.map((m) => h('section', { class: 'month' }, h('h3', month(m[0])), h('ul', m.map(dayLink)))) : h('p', { class: 'empty' }, t('chats.no_messages')));
  } catch (e) {
    replace(body, h('p', { class: 'error', role: 'alert' }, errorText(e)));
  }
}
