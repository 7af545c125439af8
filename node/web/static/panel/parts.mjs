// @ts-check
// What the dialogs of the screen "This node" share.
import { h, replace } from '../lib/dom.mjs';
import { call } from '../lib/api.mjs';
import { t } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { label, withoutCommands } from '../lib/text.mjs';
import { choice, errorText } from '../ui/parts.mjs';

/**
 * @typedef {{ name: string, state: string, neighbours: number, port?: string, problems?: string[] }} Radio
 * @typedef {{ for_s: number, links?: string[], except?: string[] }} Silence
 * @typedef {{ encrypted: boolean, method: string, request?: string }} Storage
 * @typedef {{ links: string, parent?: string, signal_dbm?: number, children: number, mesh?: string, network?: string, joined?: string,
 *   ports: { name: string, fixed?: string, addresses: string[] }[], problems?: string[], undo_in_s?: number }} WiFi
 */
/**
 * The response of GET /v1/this-node. The page adds `offset`: the seconds between the two clocks.
 * @typedef {{ helper: boolean, admin_key: boolean, silence: { silences: Silence[], warnings?: string[] }, own_links: string[],
 *   clock: { now: string, state: string }, offset: number, radios: Radio[], ports: string[], regions: string[],
 *   gps: { source: string, state: string }, hotspot: { ssid?: string, passphrase?: string, in_use?: boolean },
 *   storage: Storage, wifi?: WiFi }} ThisNode
 */
/**
 * An open dialog. `show` replaces its content.
 * @typedef {{ show: (...parts: unknown[]) => void, close: () => void }} Sheet
 */
/**
 * A row of the screen. `open` fills its dialog.
 * @typedef {{ id: string, icon: string, summary: (node: ThisNode) => string, attention?: (node: ThisNode) => boolean, open: (sheet: Sheet, node: ThisNode) => void | Promise<void> }} Topic
 */

/**
 * Calls a route of the screen. A wrong password does not end the session.
 * @type {(method: string, path: string, body?: object, seconds?: number) => Promise<any>}
 */
export const request = (method, path, body, seconds = 20) => call(method, `/this-node${path}`, { body, quiet: Boolean(body && 'password' in body), signal: AbortSignal.timeout(seconds * 1000) });

export const isUnreachable = (/** @type {any} */ cause) => cause?.code === 'unreachable';
export const quiet = (/** @type {unknown} */ text) => h('p', { class: 'quiet' }, text);
export const notice = (/** @type {unknown} */ text) => h('p', { class: 'notice' }, icon('warn'), h('span', text));
export const result = (/** @type {unknown} */ text) => h('p', { class: 'strong', role: 'status', id: 'panel-result' }, text);

/** Renders clauses of the node, which are in English, as sentences. */
export const english = (/** @type {string[]} */ ...clauses) => h('span', { lang: 'en' },
  clauses.map(withoutCommands).filter(Boolean).map((clause) => label(clause, 400).replace(/^./, (first) => first.toUpperCase()).replace(/\.?$/, '.')).join(' '));

/** The app's own texts for the general codes are about messages, so the node's reason is shown. @param {any} cause */
export function explain(cause) {
  if (cause.words) return cause.words;
  if (cause.code === 'bad_words') return t('panel.storage.wrong');
  if (cause.code === 'policy') return t('panel.forbidden');
  if (cause.code === 'bad_password') return t('panel.wrong_password');
  return ['wrong_state', 'bad_request', 'not_found'].includes(cause.code) ? english(cause.message, cause.hint) : errorText(cause);
}

/**
 * A form with one button, which is disabled while the action runs.
 * @type {(id: string, text: string, parts: unknown[], action: () => Promise<unknown>, kind?: string) => HTMLElement}
 */
export function form(id, text, parts, action, kind = 'primary') {
  const problem = h('p', { class: 'error', role: 'alert' });
  const trigger = h('button', { type: 'submit', class: `button wide ${kind}`, id }, h('span', text));
  const onsubmit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    replace(problem);
    trigger.disabled = true;
    await action().catch((cause) => replace(problem, explain(cause)));
    trigger.disabled = false;
  };
  return h('form', { class: 'panel-stack', onsubmit }, parts, problem, trigger);
}

/** @type {(id: string, text: string, attributes?: object) => { el: HTMLElement, value: () => string }} */
export function field(id, text, attributes = {}) {
  const input = h('input', { id, type: 'text', autocomplete: 'off', autocapitalize: 'none', spellcheck: 'false', ...attributes });
  return { el: h('div', { class: 'field' }, h('label', { for: id }, text), input), value: () => input.value };
}

export const passwordField = () => field('panel-password', t('panel.password'), { type: 'password', autocomplete: 'current-password', maxlength: 1000, required: true });

/**
 * A radio group of pairs of value and text. Its value is empty while nothing is chosen.
 * @type {(id: string, legend: string, options: string[][], chosen: string) => { el: HTMLElement, value: () => string }}
 */
export function select(id, legend, options, chosen) {
  const el = choice(legend, id, options.map(([value, text]) => ({ value, label: text })), chosen, () => {});
  el.id = id;
  return { el, value: () => el.querySelector('input:checked')?.value ?? '' };
}
