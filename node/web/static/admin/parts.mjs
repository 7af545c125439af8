// @ts-check
// UI components and helpers that the admin screens share.
import { h, replace } from '../lib/dom.mjs';
import { currentLanguage, has, t } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { label, withoutCommands } from '../lib/text.mjs';
import { Refusal, is, signed } from './calls.mjs';

/** @typedef {import('./calls.mjs').Proof} Proof */
/** @typedef {Record<string, unknown>} Attributes */
/**
 * A modal dialog. show replaces its content.
 * @typedef {{ el: HTMLDialogElement, show: (...parts: unknown[]) => void, close: () => void }} Sheet
 */

/** Renders a user-chosen name, isolated so that bidirectional text cannot reorder its surroundings. */
export const named = (/** @type {string} */ text) => h('bdi', label(text, 80));

/** Renders text that the node provides only in English. */
export const english = (/** @type {string} */ text) => h('span', { lang: 'en' }, label(text, 2000));

/**
 * Returns the translation with the key `trigger`. If there is none, returns `code`, the node's
 * untranslated value.
 */
export const word = (/** @type {string} */ trigger, /** @type {string} */ code) => (has(trigger) ? t(trigger) : label(code, 80));

/** @type {(text: string, onclick: () => unknown, attributes?: Attributes & { kind?: string, sign?: string }) => HTMLButtonElement} */
export const button = (text, onclick, { kind = '', sign = '', ...attributes } = {}) => h('button', { type: 'button', class: `button ${kind}`.trim(), onclick, ...attributes }, sign ? icon(sign) : null, h('span', text));

export const actions = (/** @type {unknown[]} */ ...buttons) => h('div', { class: 'actions' }, buttons);
export const quiet = (/** @type {unknown[]} */ ...text) => h('p', { class: 'quiet' }, text);
export const notice = (/** @type {unknown[]} */ ...text) => h('p', { class: 'notice' }, icon('warn'), h('span', text));
export const points = (/** @type {unknown[]} */ list) => h('ul', { class: 'points' }, list.map((x) => h('li', x)));

/** Links to the handbook's page on a task that needs a shell. */
export const handbookLink = (/** @type {string} */ page) => actions(h('a', { class: 'button', href: `/handbook/${page}` }, h('span', t('admin.handbook'))));

/** @type {(text: unknown, tone?: string) => HTMLElement} */
export const chip = (text, tone = '') => h('span', { class: `chip ${tone}`.trim() }, text);

/** @type {Record<string, string>} */
const TONES = { done: 'good', back: 'bad', refused: 'bad' };

/** Renders a node's progress with an admin command, such as an update. */
export const progress = (/** @type {{ state: string, why?: string }} */ p) => [chip(word(`admin.progress.${p.state}`, p.state), TONES[p.state] ?? 'wait'), p.why ? [' ', word(`admin.why.${p.why}`, p.why)] : null];

/** @type {(title: string, ...parts: unknown[]) => HTMLElement} */
export const card = (title, ...parts) => h('section', { class: 'card' }, h('h2', title), parts);

/** Rows of "name: value"; those without a value are left out. */
export const facts = (/** @type {[string, unknown][]} */ rows) => h('dl', { class: 'facts' }, rows.filter(([, v]) => v).map(([k, v]) => h('div', h('dt', k), h('dd', v))));

/** @type {(text: unknown, input: HTMLElement, hint?: unknown) => HTMLElement} */
export function field(text, input, hint) {
  if (hint) input.setAttribute('aria-describedby', `${input.id}-hint`);
  return h('div', { class: 'field' }, h('label', { for: input.id }, text), input, hint ? h('p', { class: 'quiet', id: `${input.id}-hint` }, hint) : null);
}

/**
 * A single-line text input.
 * @type {(id: string, attributes?: Attributes) => HTMLInputElement}
 */
export const line = (id, attributes = {}) => h('input', { id, type: 'text', autocomplete: 'off', autocapitalize: 'none', spellcheck: 'false', maxlength: 256, ...attributes });

/**
 * A checkbox with its label.
 * @type {(id: string, text: unknown, checked?: boolean) => { el: HTMLElement, input: HTMLInputElement }}
 */
export function check(id, text, checked = false) {
  const input = h('input', { id, type: 'checkbox', checked });
  return { input, el: h('label', { class: 'check' }, input, h('span', text)) };
}

/**
 * A radio group. The option whose value is `current` is selected, by default the first one.
 * @param {string} name
 * @param {string} legend
 * @param {[string, string][]} options pairs of value and label
 * @param {string} [current]
 */
export function choice(name, legend, options, current = options[0]?.[0]) {
  /** @type {HTMLElement} */
  const el = h('fieldset', { class: 'choice', id: name }, h('legend', legend), h('div', { class: 'choice-keys' }, options.map(([value, words]) => h('label', { class: 'choice-key' },
    h('input', { type: 'radio', name, value, checked: value === current }), h('span', { class: 'choice-face' }, words)))));
  return { el, value: () => /** @type {HTMLInputElement} */ (el.querySelector('input:checked')).value };
}

/**
 * A button that opens the file picker and passes the files to `onChosen`. If that fails, the error
 * is shown with the button.
 * @param {string} id
 * @param {string} text
 * @param {(files: File[]) => Promise<unknown>} onChosen
 * @param {Attributes} [attributes]
 */
export function chooser(id, text, onChosen, attributes = {}) {
  const error = h('p', { class: 'error', role: 'alert' });
  const input = h('input', { id, type: 'file', hidden: true, ...attributes });
  const trigger = button(text, () => input.click(), { kind: 'primary wide', sign: 'files' });
  input.addEventListener('change', () => {
    const files = [...input.files];
    input.value = ''; // lets the same file be chosen again after it is corrected
    if (files.length) runAction(trigger, error, () => onChosen(files));
  });
  return [input, error, actions(trigger)];
}

/**
 * A list row. `open` is a click handler or a link target; `sign` is an icon name or an element.
 * @type {(id: string, title: unknown, below: unknown, open: (() => unknown) | string, sign: string | HTMLElement) => HTMLElement}
 */
export function row(id, title, subtitle, open, sign) {
  const inside = [typeof sign === 'string' ? h('span', { class: 'avatar' }, icon(sign)) : sign, h('span', { class: 'row-main' }, h('span', { class: 'row-name' }, title), h('span', { class: 'row-bottom wrap' }, subtitle))];
  return h('li', typeof open === 'string' ? h('a', { class: 'row', id, href: open }, inside) : h('button', { type: 'button', class: 'row', id, onclick: open }, inside));
}

export const rows = (/** @type {unknown[]} */ list) => h('ul', { class: 'tiles' }, list);

/** Returns a validation error: input that the admin must correct before anything is sent. */
export const mend = (/** @type {string} */ words) => new Refusal('mend', words);

// Error codes that the page's translations fully explain. For other codes, the node's message has
// the details.
const TRANSLATED_CODES = ['unreachable', 'too_many_attempts', 'too_many_requests', 'tls_required', 'busy', 'internal', 'too_large', 'too_slow',
  'no_admin_session', 'second_needed', 'bad_second', 'paper_only', 'type_password', 'admin_locked'];

/**
 * Returns the message to show for a Refusal. Any other error is rethrown.
 * @param {unknown} cause
 */
export function explain(cause) {
  if (!(cause instanceof Refusal)) throw cause;
  const { code, message, wait } = cause;
  if (code === 'mend') return message;
  if (has(`admin.error.${code}`)) return t(`admin.error.${code}`);
  if (TRANSLATED_CODES.includes(code)) return t(`error.${code}`, { n: Math.max(1, wait) });
  const reason = withoutCommands(message);
  if (!reason) return t('error.unknown', { code: label(code, 40) });
  const sentence = english(`${reason.replace(/^[a-z]+ /, (first) => first[0].toUpperCase() + first.slice(1))}.`);
  return currentLanguage() === 'en' ? sentence : [t(code === 'exists' ? 'error.exists' : 'admin.refused'), ' ', sentence];
}

/**
 * Runs an action with its button disabled, and shows a failure in the error element. It uses
 * aria-disabled, so that the button keeps the focus.
 * @param {HTMLElement} trigger
 * @param {HTMLElement} error
 * @param {() => unknown} action
 */
async function runAction(trigger, error, action) {
  if (trigger.hasAttribute('aria-disabled')) return;
  replace(error);
  trigger.setAttribute('aria-disabled', 'true');
  try {
    await action();
  } catch (cause) {
    replace(error, icon('warn'), h('span', explain(cause)));
  } finally {
    trigger.removeAttribute('aria-disabled');
  }
}

/** @type {(id: string, text: string, fields: unknown[], action: () => unknown, kind?: string) => HTMLFormElement} */
export function form(id, text, fields, action, kind = 'primary') {
  const error = h('p', { class: 'error', role: 'alert' });
  const trigger = h('button', { type: 'submit', class: `button ${kind} wide`, id: `${id}-submit` }, h('span', text));
  const onsubmit = (/** @type {Event} */ e) => {
    e.preventDefault();
    runAction(trigger, error, action);
  };
  return h('form', { id, novalidate: true, onsubmit }, fields, error, actions(trigger));
}

let dialogCount = 0;

/**
 * Opens a modal dialog. The browser traps the focus in it and restores the focus on close.
 * @type {(title: unknown) => Sheet}
 */
export function sheet(title) {
  dialogCount++;
  const id = `sheet-${dialogCount}`;
  const body = h('div', { class: 'dialog-body', tabindex: '0', role: 'group', 'aria-labelledby': id });
  /** @type {HTMLDialogElement} */
  const el = h('dialog', { class: 'dialog', 'aria-labelledby': id, onclose: () => el.remove() }, h('div', { class: 'dialog-head' }, h('h2', { id }, title),
    h('button', { type: 'button', class: 'icon-button close', 'aria-label': t('close'), onclick: () => el.close() }, icon('close'))), body);
  document.body.append(el);
  el.showModal();
  const show = (/** @type {unknown[]} */ ...parts) => {
    const content = h('div', { class: 'dialog-content', tabindex: '-1' }, parts);
    replace(body, content);
    content.focus({ preventScroll: true });
    body.scrollTop = 0;
    content.querySelector('input:is([type="text"], [type="password"]):not(details *, [hidden] *), textarea')?.focus({ preventScroll: true });
  };
  return { el, show, close: () => el.close() };
}

export const closeSheets = () => document.querySelectorAll('dialog').forEach((d) => d.close());

/**
 * Reports success: closes all dialogs, shows `words` as a toast, and makes the elements that live()
 * has created reload.
 */
export function done(/** @type {string} */ words) {
  closeSheets();
  dispatchEvent(new CustomEvent('admin:done', { detail: words }));
}

/**
 * Asks for confirmation before an action. If `final` is true, the action is irreversible and the
 * admin must also tick a checkbox.
 * @param {string} title
 * @param {unknown[]} parts
 * @param {() => Promise<string>} action returns the success message, or nothing if it shows its own result
 * @param {boolean} [final]
 */
export function confirm(title, parts, action, final = false) {
  const acknowledgement = check('sure', t('admin.final'));
  sheet(title).show(form('confirm', title, [parts, final ? acknowledgement.el : null], async () => {
    if (final && !acknowledgement.input.checked) throw mend(t('admin.final.missing'));
    const words = await action();
    if (words) done(words);
  }, final ? 'danger' : 'primary'));
}

/**
 * A form for the admin password. The 2FA code field appears once the node asks for a code.
 * @param {string} id
 * @param {string} text
 * @param {(proof: Proof) => Promise<unknown>} action
 */
export function proofForm(id, text, action) {
  const password = line(`${id}-password`, { type: 'password', autocomplete: 'current-password', maxlength: 1000 });
  const code = line(`${id}-code`, { autocomplete: 'one-time-code', class: 'code', maxlength: 40 });
  const codeField = field(t('admin.code'), code, t('admin.code.hint'));
  codeField.hidden = true;
  return form(id, text, [field(t('admin.password'), password), codeField], async () => {
    if (!password.value) throw mend(t('error.type_password'));
    try {
      await action({ password: password.value, code: code.value.trim() });
      password.value = '';
    } catch (cause) {
      const codeWasHidden = codeField.hidden;
      if (is(cause, 'second_needed', 'bad_second', 'paper_only', 'admin_locked')) codeField.hidden = false;
      (is(cause, 'bad_password') || codeField.hidden ? password : code).focus();
      if (!codeWasHidden || !is(cause, 'second_needed')) throw cause;
    }
  });
}

/**
 * Sends a POST that uses the admin key. If the session is not enough, it prompts for the password
 * and retries.
 * @param {string} path
 * @param {object} [body]
 * @returns {Promise<any>}
 */
export async function act(path, body = {}) {
  try {
    return await signed(path, body);
  } catch (cause) {
    if (!is(cause, 'type_password')) throw cause;
    return new Promise((resolve, reject) => {
      const s = sheet(t('admin.password'));
      s.el.addEventListener('close', () => reject(cause));
      s.show(quiet(t('error.type_password')), proofForm('again', t('admin.next'), async (proof) => {
        resolve(await signed(path, body, proof));
        s.close();
      }));
    });
  }
}

const POLL_MS = 3000;

/**
 * Returns an element that shows the result of load(), rendered by paint(). It polls load() while
 * the element is in the document, and repaints only when the result has changed or repaint() is
 * called.
 * @template T
 * @param {() => Promise<T>} load
 * @param {(value: T) => unknown} paint
 */
export function live(load, paint) {
  const error = h('p', { class: 'error', role: 'alert' });
  const content = h('div', { class: 'stack' }, quiet(t('admin.loading')));
  /** @type {HTMLElement} */
  const el = h('div', error, content);
  /** @type {T | undefined} */
  let value;
  let latestRequest = 0;
  const repaint = () => {
    if (value === undefined) return;
    const focus = content.contains(document.activeElement) ? document.activeElement?.id : '';
    replace(content, paint(value));
    if (focus) document.getElementById(focus)?.focus({ preventScroll: true });
  };
  const poll = async () => {
    latestRequest++;
    const request = latestRequest;
    try {
      const next = await load();
      if (request !== latestRequest) return;
      replace(error);
      if (JSON.stringify(next) !== JSON.stringify(value)) {
        value = next;
        repaint();
      }
    } catch (cause) {
      if (!error.firstChild) replace(error, icon('warn'), h('span', explain(cause)));
    }
    setTimeout(() => request === latestRequest && pollIfAttached(), POLL_MS);
  };
  const pollIfAttached = () => (el.isConnected ? poll() : removeEventListener('admin:done', pollIfAttached));
  addEventListener('admin:done', pollIfAttached);
  poll();
  return { el, repaint };
}

/** @type {(title: unknown, ...parts: unknown[]) => HTMLElement} */
export const screen = (title, ...parts) => h('div', { class: 'page stack' }, h('h1', { tabindex: '-1' }, title), parts);
