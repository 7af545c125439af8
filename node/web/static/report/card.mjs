// @ts-check
// A report's card in a chat.
import * as api from '../lib/api.mjs';
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { forbidden, listen } from '../model.mjs';
import { findGrids } from '../place/grids.mjs';
import { stepText } from '../ui/line.mjs';
import { button } from '../ui/parts.mjs';
import { withMap } from '../ui/readplace.mjs';
import { readAloud } from './aloud.mjs';
import { reportIcon } from './icons.mjs';
import { reports, rowOfMessage } from './list.mjs';
import { reportObject } from './onmap.mjs';
import { correct } from './open.mjs';
import { followingReports, stateIcon, statePanel } from './state.mjs';
import { withGaps } from './text.mjs';
import { answerText, term } from './words.mjs';

/** @param {any} m a message that has a report */
export function reportCard(m) {
  const { form } = m.report;
  return h('div', { class: 'report' },
    h('p', { class: 'report-title' }, reportIcon(form), h('bdi', form)),
    reportLines(m.report),
    statePanel(() => rowOfMessage(m.id) ?? repeatedRow(m)),
    h('div', { class: 'report-actions' }, aloudButton(m), mapButton(m),
      m.outgoing && !m.report.marker && !m.burn_s && button(t('report.correct'), () => correct(m), { 'data-focus': 'correct' })));
}

/** Returns the row of the report that a message repeats. @param {any} m */
function repeatedRow(m) {
  const same = (/** @type {import('./list.mjs').Row} */ row) => row.from.id === m.from.id && JSON.stringify(row.report?.lines) === JSON.stringify(m.report.lines);
  return m.again ? reports.all.find(same) : undefined;
}

/** @param {import('./text.mjs').Report} report */
export function reportLines(report) {
  const lines = withGaps(report);
  return h('dl', { class: 'report-lines' }, lines.map((line, i) => h('div',
    h('dt', h('span', { class: 'report-number' }, line.number !== lines[i - 1]?.number && line.number), h('bdi', term(line.label))),
    h('dd', { class: line.value ? null : 'missing', dir: 'auto' }, answerText(report.form, line)))));
}

/** @param {any} m */
export const aloudButton = (m) => h('button', { type: 'button', class: 'button', 'data-focus': 'aloud', onclick: () => readMessage(m) }, reportIcon('aloud'), h('span', t('report.aloud')));

/** Returns nothing if the map cannot show the report. @param {any} m */
export function mapButton(m, beforeMap = () => {}) {
  const [grid] = findGrids(m.report.lines.find((/** @type {import('./text.mjs').Line} */ line) => line.label === 'Location')?.value ?? '');
  const show = () => {
    beforeMap();
    showOnMap(m, grid);
  };
  return Boolean(grid || m.report.symbol) && !forbidden('map') && button(t('report.map'), show, { iconName: 'map', 'data-focus': 'map' });
}

/**
 * Returns the content of a message that reads like a step. It is plain text, unless the node counts it.
 * @type {(m: any, plainText: () => HTMLElement) => HTMLElement}
 */
export function stepLine(m, plainText) {
  const onclick = () => import('./detail.mjs').then(({ openReport }) => openReport(m.id));
  const el = h('div');
  /** @type {string | null} */
  let shown = null;
  return followingReports(el, () => {
    const row = rowOfMessage(m.id);
    const words = row ? stepText({ step: m.step.step, form: row.form, from: row.from.name }) : '';
    if (words === shown) return;
    shown = words;
    replace(el, row ? h('button', { type: 'button', class: 'report-state report-said', 'data-state': m.step.step, 'data-focus': 'step', onclick }, stateIcon(m.step.step), h('bdi', words)) : plainText());
  });
}

/** Opens the view for reading aloud, until the text is corrected, recalled or erased. @param {any} m */
function readMessage(m) {
  const sheet = readAloud(m.report);
  const stop = listen((/** @type {string} */ _, /** @type {any} */ data) => {
    if (data?.deleted === m.id || (data?.id === m.id && JSON.stringify(data.report?.lines) !== JSON.stringify(m.report.lines))) sheet.close();
  });
  sheet.el.addEventListener('close', stop);
}

/** @type {(m: any, grid: import('../place/grids.mjs').Grid) => Promise<void>} */
async function showOnMap(m, grid) {
  const { symbol, marker } = m.report;
  const { objects = [] } = marker ? await api.call('GET', '/objects').catch(() => ({})) : {};
  const object = symbol ? reportObject(m) : objects.find((/** @type {any} */ o) => o.id === marker);
  withMap((/** @type {any} */ map) => (object ? map.showObject(object) : map.showGrid(grid)));
}
