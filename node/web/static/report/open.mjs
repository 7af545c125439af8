// @ts-check
// The buttons that lead to a report's form.
import * as api from '../lib/api.mjs';
import { h, replace } from '../lib/dom.mjs';
import { has, t } from '../lib/i18n.mjs';
import { on, state } from '../model.mjs';
import { dialog } from '../ui/parts.mjs';
import { ReportForm } from './form.mjs';
import { reportIcon } from './icons.mjs';
import { MUST_ACT } from './mustact.mjs';
import { BUILT_IN } from './text.mjs';

/**
 * @typedef {import('./form.mjs').Origin} Origin
 * @typedef {{forms: import('./text.mjs').Form[], callsign: string, everybody: string}} Catalogue
 */

// How long a form waits for the node. Without an earlier answer it would lack its default recipients.
const PATIENCE_MS = 3000;
const FIRST_PATIENCE_MS = 15000;

const isLocked = () => Boolean(document.getElementById('app')?.hidden);

/** The node's last answer. @type {Catalogue | null} */
let known = null;
on('forgotten', () => { known = null; });

/** Returns the user's forms. If the node does not answer soon, the built-in ones still open. @returns {Promise<Catalogue>} */
async function catalogue() {
  const { me } = state;
  if (state.connection !== 'down') {
    const asked = api.call('GET', '/reports/forms').then((answer) => { if (me === state.me) known = answer; }, () => {});
    await Promise.race([asked, new Promise((resolve) => { setTimeout(resolve, known ? PATIENCE_MS : FIRST_PATIENCE_MS); })]);
  }
  return known ?? { forms: BUILT_IN, callsign: me?.name ?? '', everybody: '' };
}

/** @type {(all: Catalogue, origin: Origin) => void} */
function chooseForm(all, origin) {
  const sheet = dialog(t('report.title'), { cls: 'report-dialog' });
  replace(sheet.body, h('div', { class: 'report-forms' }, all.forms.map((form) => {
    const about = `report.about.${form.name}`;
    const onclick = () => {
      sheet.close();
      new ReportForm(form, { ...all, ...origin });
    };
    return h('button', { type: 'button', class: 'button', 'data-form': form.name, onclick }, reportIcon(form.name),
      h('span', h('bdi', form.name), ' ', h('span', { class: 'quiet' }, has(about) ? t(about) : form.fields.filter((f) => f.number).map((f) => f.label).join(', '))));
  })));
}

/**
 * Returns a button that opens the named form, or the choice of all forms.
 * @param {Origin} origin
 * @param {() => void} closeMenu
 */
export function reportButton(origin, closeMenu, name = '') {
  const onclick = async () => {
    el.disabled = true;
    const all = await catalogue();
    el.disabled = false;
    if (!el.isConnected || isLocked()) return;
    closeMenu();
    const form = all.forms.find((f) => f.name === name);
    if (form) new ReportForm(form, { ...all, ...origin });
    else chooseForm(all, origin);
  };
  const el = h('button', { type: 'button', class: name ? 'button danger' : 'button', 'data-report': name, onclick }, reportIcon(name), h('span', name || t('report.title')));
  return el;
}

/** Adds Report to the tools behind a composer's plus. Returns a cleanup function. */
export function addReportButton(/** @type {import('../ui/composer.mjs').Composer} */ composer) {
  const el = reportButton({ to: composer.to, onsent: composer.onsent }, () => { if (!composer.options.hidden) composer.plus.click(); });
  composer.tools.append(el);
  return () => el.remove();
}

/**
 * Opens the form with the answers of an own report. The correction is a new report, so that it
 * alerts and asks again. The original is recalled only once the node has that.
 * @param {any} m
 */
export async function correct(m) {
  const all = await catalogue();
  if (isLocked()) return;
  /** @type {import('./text.mjs').Line[]} */
  const lines = m.report.lines;
  const form = all.forms.find((f) => f.name === m.report.form) ?? { name: m.report.form, fields: lines.filter(({ label }) => label !== MUST_ACT).map(({ number, label }) => ({ number, label, kind: 'text' })) };
  const answers = Object.fromEntries([...form.fields, { label: MUST_ACT }].map(({ label }) => [label, lines.find((line) => line.label === label)?.value ?? '']));
  new ReportForm({ ...form, precedence: m.precedence }, { ...all, to: m.in, original: { id: m.id, answers } });
}
