// @ts-check
// Shows whether a report or an SOS is open, taken or done, with the buttons that change that.
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import * as text from '../lib/text.mjs';
import { on, state } from '../model.mjs';
import { button, errorText, nameText } from '../ui/parts.mjs';
import { addStep } from './list.mjs';
import { answerText } from './words.mjs';

/**
 * @typedef {import('./list.mjs').Row} Row
 * @typedef {import('./list.mjs').StepKind} StepKind
 */

const MAX_NAMES = 3;

/** @type {Record<string, string>} */
const ICONS = { open: 'warn', taken: 'people', done: 'delivered', cancelled: 'close', expired: 'expiry', replaced: 'close', reopened: 'warn' };

/** @param {import('./list.mjs').Person[]} people */
function namesOf(people) {
  const rest = people.length > MAX_NAMES ? ` +${people.length - MAX_NAMES}` : '';
  return people.slice(0, MAX_NAMES).map(nameText).join(', ') + rest;
}

/** Returns words such as "Taken by Ann, Ben". @param {Row} row */
export function stateText(row) {
  if (row.state === 'open' && row.asked) return t('report.state.open_for', { names: namesOf(row.asked) });
  return t(`report.state.${row.state}`, { names: namesOf(row.takers ?? row.ended_by ?? []) });
}

/** @param {Row} row */
export const isPending = (row) => Boolean(row.steps?.findLast((s) => s.by.id === state.me?.id)?.pending);

/** @param {string} kind a state or a step */
export const stateIcon = (kind) => (kind in ICONS ? icon(ICONS[kind]) : null);

/** @param {Row} row */
export const stateLabel = (row) => h('span', { class: 'report-state', 'data-state': row.state }, stateIcon(row.state), h('bdi', stateText(row)));

/** Returns the main answers of a report or a Row. @param {{form: string, summary?: string, lines?: import('./text.mjs').Line[], report?: any}} report */
export function summaryText({ form, summary = '', ...rest }) {
  /** @type {import('./text.mjs').Line[]} */
  const lines = rest.lines ?? rest.report?.lines ?? [];
  const first = lines.find((line) => line.label === (form === 'MEDEVAC' ? 'Patients' : 'Status') && summary.startsWith(line.value));
  return text.label(first ? answerText(form, first) + summary.slice(first.value.length) : summary, 160);
}

/** Returns words such as "MEDEVAC, 1 urgent". @param {Parameters<typeof summaryText>[0]} report */
export const headline = (report) => [text.label(report.form, 24), summaryText(report)].filter(Boolean).join(', ');

/** Returns the step that the user is expected to take next, if any. @param {Row} row @returns {StepKind | undefined} */
export function expectedStep(row) {
  if (row.asks_you) return 'taken';
  return row.takers?.some((p) => p.id === state.me?.id) && row.next?.includes('done') ? 'done' : undefined;
}

/** @type {(row: Row, step: StepKind, error: HTMLElement, onTake?: () => Promise<unknown>) => HTMLElement} */
export function stepButton(row, step, error, onTake) {
  const answersSOS = step === 'taken' && onTake;
  const send = answersSOS ? onTake : () => addStep(row, step);
  const joins = step === 'taken' && row.takers;
  const name = answersSOS ? 'coming' : joins ? 'join' : step;
  const el = button(t(`report.do.${name}`), async (/** @type {MouseEvent} */ e) => {
    if (el.ariaBusy || e.detail > 1) return; // the second tap of two would hit the button that has taken this one's place
    el.ariaBusy = 'true';
    replace(error);
    await send().catch((failure) => replace(error, errorText(failure)));
    el.ariaBusy = null;
  }, { kind: step === expectedStep(row) ? 'primary' : '', 'data-focus': name });
  return el;
}

/** @type {WeakMap<Element, () => void>} */
const painters = new WeakMap();
on('reports', () => document.querySelectorAll('.report-status, [data-follows-reports]').forEach((el) => painters.get(el)?.()));

/** Calls paint now and after each change of the reports, while el is on the page. @type {(el: HTMLElement, paint: () => void) => HTMLElement} */
export function followingReports(el, paint) {
  el.dataset.followsReports = '';
  painters.set(el, paint);
  paint();
  return el;
}

/**
 * Returns an element that keeps itself current.
 * @param {() => Row | undefined} current
 * @param {{onTake?: () => Promise<unknown>, without?: StepKind}} [options]
 */
export function statePanel(current, { onTake, without } = {}) {
  const words = h('p');
  const buttons = h('div', { class: 'report-actions' });
  const error = h('p', { class: 'error', role: 'alert' });
  const el = h('div', { class: 'report-status' }, words, buttons, error);
  let [shownWords, shownButtons] = ['', ''];
  const paint = () => {
    const row = current();
    el.hidden = !row || row.state === 'info';
    if (!row) return;
    const pending = isPending(row) ? t('report.pending') : '';
    if (shownWords !== stateText(row) + pending) replace(words, stateLabel(row), pending && h('span', { class: 'quiet' }, pending));
    shownWords = stateText(row) + pending;
    const wanted = JSON.stringify([row.id, row.next, expectedStep(row), Boolean(row.takers)]);
    if (shownButtons === wanted) return; // a button that is replaced during a press loses the click
    shownButtons = wanted;
    const focused = buttons.contains(document.activeElement);
    replace(buttons, row.next?.filter((step) => step !== without).map((step) => stepButton(row, step, error, onTake)));
    if (focused) Object.assign(el, { tabIndex: -1 }).focus({ preventScroll: true }); // not the next button, which a second key press would use
  };
  painters.set(el, paint);
  paint();
  return el;
}
