// @ts-check
// The screen that lists all reports and emergencies, with filters and an export.
import { h, reconcile, replace } from '../lib/dom.mjs';
import { number, shortTime, span, t, until } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import * as text from '../lib/text.mjs';
import { on } from '../model.mjs';
import { aged, button, emptyState, name } from '../ui/parts.mjs';
import { openReport } from './detail.mjs';
import { reportIcon } from './icons.mjs';
import { includeOlder, isEmergency, RECENT_HOURS, reports } from './list.mjs';
import { reportButton } from './open.mjs';
import { expectedStep, isPending, stateLabel, stepButton, summaryText } from './state.mjs';

/** @typedef {import('./list.mjs').Row} Row */

/** The states that each filter selects. @type {Record<string, string[]>} */
const STATE_FILTERS = { all: [], open: ['open'], taken: ['taken'], ended: ['done', 'cancelled', 'expired', 'replaced'] };
const FIRST_FORMS = ['SOS', 'MEDEVAC', 'SALUTE', 'SITREP'];
const COLUMNS = ['form', 'from', 'what', 'location', 'age', 'state', 'action'];

/** It stays while the user looks at the map or a chat. */
const filter = { state: 'all', form: '', words: '' };
const clearFilter = () => Object.assign(filter, { state: 'all', form: '', words: '' });
on('forgotten', clearFilter);

/** @type {(row: Row, state: string) => boolean} */
const hasState = (row, state) => state === 'all' || STATE_FILTERS[state].includes(row.state);
/** @type {(row: Row, form: string) => boolean} */
const hasForm = (row, form) => !form || row.form.toUpperCase() === form;

/** Searches the same fields as the node does for the export. @param {Row} row */
function hasWords(row) {
  const words = text.fold(filter.words).split(/\s+/).filter(Boolean);
  if (!words.length) return true;
  const people = [row.from, ...row.asked ?? [], ...row.takers ?? [], ...row.ended_by ?? []].map((p) => p.name);
  const lines = (row.report?.lines ?? []).map((/** @type {import('./text.mjs').Line} */ line) => `${line.label}: ${line.value}`);
  const all = text.fold([row.form, row.to, row.summary, row.location, ...people, ...lines].join('\n'));
  return words.every((word) => all.includes(word) || (/\d{6}/.test(word) && all.replaceAll(' ', '').includes(word)));
}

function exportURL() {
  const hours = reports.older ? '' : String(RECENT_HOURS);
  return `/v1/reports/table?${new URLSearchParams({ format: 'csv', state: STATE_FILTERS[filter.state].join(','), form: filter.form, q: filter.words, hours, active: 'true' })}`;
}

/**
 * Shows one filter's choices, each with the number of rows that it would select.
 * @param {HTMLElement} el
 * @param {'state' | 'form'} key
 * @param {{value: string, label: string, count: number}[]} choices
 * @param {() => void} onchange
 */
function paintFilter(el, key, choices, onchange) {
  reconcile(el, choices, (/** @type {any} */ c) => c.value, (/** @type {any} */ c) => c.label, (/** @type {any} */ c) => h('button', {
    type: 'button', 'data-value': c.value,
    onclick: () => {
      filter[key] = c.value;
      onchange();
    },
  }, h('bdi', c.label), ' ', h('span', { class: 'reports-count' })));
  for (const [i, choice] of choices.entries()) {
    el.children[i].ariaPressed = String(choice.value === filter[key]);
    replace(el.children[i].lastElementChild, number(choice.count));
  }
}

function formNames() {
  const present = new Set([filter.form, ...reports.all.map((row) => row.form.toUpperCase())].filter(Boolean));
  return [...new Set([...FIRST_FORMS.filter((form) => present.has(form)), ...[...present].sort()])];
}

/** @type {(row: Row, error: HTMLElement) => HTMLElement} */
function tableRow(row, error) {
  const step = expectedStep(row);
  const waits = row.state === 'open' || row.state === 'taken';
  /** @type {Record<string, unknown>} */
  const cells = {
    form: h('button', { type: 'button', class: 'reports-open', 'aria-haspopup': 'dialog', 'data-focus': 'open' }, reportIcon(row.form), h('bdi', text.label(row.form, 24))),
    from: name(row.from),
    what: h('bdi', summaryText(row)),
    location: h('bdi', text.label(row.location?.split(' (')[0], 40)),
    age: aged(row.sent, (/** @type {string} */ time) => (waits ? span(Math.max(0, -until(time))) : shortTime(time))),
    state: [stateLabel(row), isPending(row) && h('span', { class: 'quiet' }, t('report.pending'))],
    action: step && stepButton(row, step, error),
  };
  const onclick = (/** @type {Event} */ e) => {
    if (!(/** @type {Element} */ (e.target).closest('.button'))) openReport(row.id);
  };
  return h('tr', { role: 'row', 'data-state': row.state, class: isEmergency(row) ? 'is-emergency' : null, onclick },
    COLUMNS.map((column) => h('td', { role: 'cell', class: `reports-${column}` }, cells[column])));
}

/** @param {number} shown */
function emptyNote(shown) {
  if (shown > 0) return reports.more > 0 && h('p', { class: 'quiet' }, t('report.table.more', { count: reports.more }));
  if (!reports.loaded) return h('p', { class: 'empty' }, t('chats.loading'));
  return reports.all.length ? h('p', { class: 'empty' }, t('report.table.no_match')) : emptyState('reports', t('report.table.none'), t('report.table.none_help'));
}

export function reportsView() {
  const search = h('input', { type: 'search', class: 'search-input', value: filter.words, placeholder: t('report.table.search'), 'aria-label': t('report.table.search'), autocomplete: 'off', spellcheck: 'false', maxlength: 50 });
  const states = h('div', { class: 'reports-filter', id: 'reports-states', role: 'group', 'aria-label': t('report.column.state') });
  const forms = h('div', { class: 'reports-filter', id: 'reports-forms', role: 'group', 'aria-label': t('report.column.form') });
  const download = h('a', { class: 'button', id: 'reports-export', download: '', title: t('report.table.export_help'), 'aria-label': t('report.table.export') }, icon('download'), h('span', 'CSV'));
  const onsent = () => {
    clearFilter();
    search.value = '';
    paint();
  };
  const add = reportButton({ onsent }, () => {});
  add.firstChild?.replaceWith(icon('plus'));
  const error = h('p', { class: 'error', role: 'alert' });
  const body = h('tbody', { role: 'rowgroup' });
  // The roles keep it a table for screen readers where the style sheet makes cards of its rows.
  const table = h('table', { class: 'reports-table', id: 'reports-table', role: 'table', 'aria-label': t('nav.reports') },
    h('thead', { role: 'rowgroup' }, h('tr', { role: 'row' }, COLUMNS.map((column) => h('th', { role: 'columnheader', scope: 'col', class: `reports-${column}` }, h('span', t(`report.column.${column}`)))))), body);
  const note = h('div');
  const older = button(t('report.table.older', { hours: RECENT_HOURS }), () => includeOlder(true), { kind: 'quiet', id: 'reports-older' });
  const paint = () => {
    const found = reports.all.filter(hasWords);
    const count = (/** @type {string} */ state, /** @type {string} */ form) => found.filter((row) => hasState(row, state) && hasForm(row, form)).length;
    paintFilter(states, 'state', Object.keys(STATE_FILTERS).map((value) => ({ value, label: t(`report.filter.${value}`), count: count(value, filter.form) })), paint);
    paintFilter(forms, 'form', ['', ...formNames()].map((value) => ({ value, label: text.label(value, 24) || t('report.filter.any_form'), count: count(filter.state, value) })), paint);
    const rows = found.filter((row) => hasState(row, filter.state) && hasForm(row, filter.form));
    reconcile(body, rows, (/** @type {Row} */ row) => row.id, JSON.stringify, (/** @type {Row} */ row) => tableRow(row, error));
    table.hidden = rows.length === 0;
    forms.hidden = forms.children.length < 3 && !filter.form;
    older.hidden = reports.older || !reports.loaded;
    download.setAttribute('href', exportURL());
    replace(note, emptyNote(rows.length));
  };
  search.addEventListener('input', () => {
    filter.words = search.value;
    paint();
  });
  const stop = on('reports', paint);
  paint();
  return {
    el: h('section', { class: 'page reports' },
      h('header', { class: 'pane-head' }, h('h1', t('nav.reports')), h('div', { class: 'search' }, icon('search'), search), add, download),
      h('div', { class: 'reports-filters' }, states, forms), error, table, note, older),
    search,
    leave() {
      stop();
      includeOlder(false);
    },
  };
}
