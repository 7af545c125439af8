// @ts-check
// Everything that gives access to the user's account, with a button to end each.
import { h, replace } from '../lib/dom.mjs';
import { call } from '../lib/api.mjs';
import { addWords, fullTime, t } from '../lib/i18n.mjs';
import { button as anyButton, dialog, errorText, styles } from '../ui/parts.mjs';

/** @typedef {{id: string, kind: string, current?: boolean, linked?: boolean, from?: string, label?: string, scope?: string, since?: string, used?: string, expires?: string}} Credential */

/** @type {(label: string, onclick: () => unknown, attributes?: Record<string, string>) => HTMLElement} */
const button = anyButton;

const PATH = '/credentials';

/** Loads the texts in the user's language, and the styles. */
export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('credentials-styles', new URL('./credentials.css', import.meta.url).pathname),
]);

/** Opens the dialog. @param {() => void} logout */
export async function open(logout) {
  const { el, body } = dialog(t('more.credentials'), { cls: 'credentials' });
  const problem = h('p', { class: 'strong', role: 'alert' });
  const attempt = (/** @type {() => Promise<unknown>} */ step) => {
    problem.textContent = '';
    return step().catch((e) => { problem.textContent = errorText(e); });
  };
  const show = (/** @type {unknown[]} */ ...parts) => {
    const view = h('div', { tabindex: '-1' }, parts, problem);
    replace(body, view);
    view.focus(); // the button that had the focus is gone
  };
  /** @type {(question: unknown, label: string, step: () => Promise<unknown>) => void} */
  const confirm = (question, label, step) => show(question, h('div', { class: 'actions' },
    button(label, () => attempt(step), { id: 'credentials-confirm', kind: 'danger' }), button(t('credentials.keep'), () => attempt(list))));
  const end = (/** @type {Credential} */ c) => confirm([describe(c), h('p', t(c.kind === 'recovery' || c.kind === 'device' ? `credentials.end.${c.kind}` : 'credentials.end.what'))],
    t('credentials.end'), () => call('DELETE', `${PATH}/${encodeURIComponent(c.id)}`).then(list));
  const endAll = () => confirm(h('p', t('credentials.all.what')), t('credentials.all'), async () => {
    await call('DELETE', PATH);
    el.close();
    logout();
  });
  async function list() {
    /** @type {{credentials: Credential[]}} */
    const { credentials } = await call('GET', PATH);
    show(h('ul', credentials.map((c) => h('li', { 'data-kind': c.kind }, describe(c),
      c.current || (c.kind === 'device' && !c.linked) ? null : button(t('credentials.end'), () => end(c), { 'aria-describedby': `credential-${c.id}` })))),
    h('p', { class: 'quiet' }, t('credentials.devices')), button(t('credentials.all'), endAll, { id: 'credentials-all', kind: 'danger' }));
  }
  show();
  await attempt(list);
}

/** @param {Credential} c */
function describe(c) {
  const details = [c.kind === 'device' || c.kind === 'tak' ? c.id.slice(0, 8) : c.from, c.label, c.kind === 'api_token' && c.scope,
    c.since && t('credentials.since', { time: fullTime(c.since) }), c.expires && t('credentials.until', { time: fullTime(c.expires) })];
  return h('div', { id: `credential-${c.id}` }, h('div', { class: 'strong' }, t(`credentials.kind.${c.kind}`), c.current ? ` (${t('credentials.current')})` : null),
    h('div', { class: 'quiet' }, details.filter(Boolean).join(' · ')));
}
