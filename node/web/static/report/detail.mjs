// @ts-check
// The dialog that shows one report or SOS with its state and its steps.
import { markOpened, pending } from '../alerts/pending.mjs';
import { call } from '../lib/api.mjs';
import { messageLink } from '../lib/conversation.mjs';
import { h, replace } from '../lib/dom.mjs';
import { shortTime, t } from '../lib/i18n.mjs';
import * as text from '../lib/text.mjs';
import { forbidden, on } from '../model.mjs';
import { answerPanel, closeDialogs } from '../obligations/answer.mjs';
import { aged, button, dialog, name, nameText, precedenceChip, precedenceOf } from '../ui/parts.mjs';
import { withMap } from '../ui/readplace.mjs';
import { aloudButton, mapButton, reportLines } from './card.mjs';
import { rowOfAlert, rowOfMessage } from './list.mjs';
import { stateIcon, statePanel } from './state.mjs';
import { prepareReports } from './words.mjs';

/** @typedef {import('./list.mjs').Row} Row */

/** @param {string} id of a Row */
export async function openReport(id) {
  await prepareReports();
  const first = rowOfMessage(id);
  if (!first) return;
  pending().filter((alert) => rowOfAlert(alert) === first).forEach(markOpened);
  const sheet = dialog(t('report.of', { form: text.label(first.form, 24), name: nameText(first.from) }), { cls: 'report-dialog report-detail', onclose: () => stop() });
  const content = h('div', { class: 'report' });
  const steps = h('ol', { class: 'report-steps', 'aria-label': t('report.steps') });
  let shown = '';
  const paint = () => {
    const row = rowOfMessage(id);
    if (!row) {
      sheet.close(); // it was recalled, or the page is locked
      return;
    }
    replace(steps, (row.steps ?? []).map(stepLine));
    const signature = JSON.stringify([row.report?.lines, row.location, row.summary, row.object]);
    if (signature !== shown) replace(content, row.report ? reportBody(row) : sosBody(row));
    shown = signature;
  };
  const stop = on(['reports', 'forgotten'], paint);
  const onMap = !first.report && first.object;
  replace(sheet.body,
    h('p', { class: 'report-about' }, precedenceChip(precedenceOf(first)), aged(first.sent), h('bdi', text.label(first.to, 60))),
    onMap ? answerPanel({ id: first.object, kind: 'emergency', author: first.from.id, mine: first.mine }) : statePanel(() => rowOfMessage(id)),
    steps, content);
  paint();
}

/** @param {import('./list.mjs').Step} s */
const stepLine = (s) => h('li', stateIcon(s.step), h('span', t(`report.step.${s.step}`), ' · ', name(s.by)), h('time', { datetime: s.time }, shortTime(s.time)));

/** @param {Row} row */
function reportBody(row) {
  const m = { id: row.id, conversation: row.conversation ?? '', sent: row.sent, report: row.report };
  const showInChat = () => {
    closeDialogs();
    location.hash = messageLink(m);
  };
  return [reportLines(row.report), h('div', { class: 'report-actions' },
    mapButton(m, closeDialogs), aloudButton(m), button(t('report.chat'), showInChat, { iconName: 'chats', 'data-focus': 'chat' }))];
}

/** @param {Row} row */
function sosBody(row) {
  const showOnMap = async () => {
    const { objects = [] } = await call('GET', '/objects?kind=emergency').catch(() => ({}));
    const object = objects.find((/** @type {any} */ o) => o.id === row.object && o.author === row.from.id);
    closeDialogs();
    withMap((/** @type {any} */ map) => (object ? map.showObject(object) : map.showGrid({ lat: row.point?.[0], lon: row.point?.[1] })));
  };
  const lines = [{ label: 'Location', value: row.location ?? '' }, { label: 'Remarks', value: row.summary ?? '' }].filter((line) => line.value);
  return [reportLines({ form: row.form, lines }),
    row.point && !forbidden('map') && h('div', { class: 'report-actions' }, button(t('report.map'), showOnMap, { iconName: 'map', 'data-focus': 'map' }))];
}
