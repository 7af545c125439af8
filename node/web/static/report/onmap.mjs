// @ts-check
// Presents reports to the map as read-only objects.
import { messageLink } from '../lib/conversation.mjs';
import { h } from '../lib/dom.mjs';
import { toMGRS } from '../lib/position.mjs';
import { t } from '../lib/i18n.mjs';
import { linkButton } from '../ui/parts.mjs';
import { rowOfObject } from './list.mjs';
import { statePanel } from './state.mjs';
import { answerText, term } from './words.mjs';

const idOf = (/** @type {string} */ message) => `OUTRIDER.report.${message}`; // no stored object has this prefix

/** Returns the object of a message that has a symbol. @param {any} m */
export function reportObject(m) {
  const { form, symbol } = m.report;
  /** @type {import('./text.mjs').Line[]} */
  const lines = m.report.lines;
  const grid = toMGRS(symbol.lat, symbol.lon); // the card shows it anyway
  return {
    id: idOf(m.id), report: messageLink(m), layer: t('report.title'), kind: 'marker', type: symbol.type, label: symbol.label,
    points: [[symbol.lat, symbol.lon]], changed: m.edited ?? m.sent, stale: symbol.until,
    remarks: lines.filter((line) => line.value !== grid).map((line) => [term(line.label), answerText(form, line)].filter(Boolean).join(': ')).join('\n'),
  };
}

/** Reports whether an event of the node ends the object of a report. @type {(data: any, object: {id: string}) => boolean} */
export const endsReport = (data, { id }) => id === idOf(data?.deleted) || (id === idOf(data?.id) && Boolean(data.edited || !data.text));

/** Returns the state of an object's report and the link to it, if it has them. @param {{id: string, report?: string}} object */
export const reportLink = (object) => [statePanel(() => rowOfObject(object)), object.report && h('div', { class: 'place-keys' },
  linkButton(t('report.open'), object.report, /** @type {object} */ ({ kind: 'report-link', iconName: 'chats', 'data-focus': 'chat' })))];
