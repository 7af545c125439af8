// Logging in: name and password, and the wait when there were too many attempts.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import * as text from '../lib/text.mjs';
import { t } from '../lib/i18n.mjs';
import * as api from '../lib/api.mjs';
import { discouragePhone, phoneChoice, waitingSOS } from '../lib/myphone.mjs';
import { button, errorText, onDemand } from './parts.mjs';

export const VISIT_MS = 120000; // the node gives up after 45 s, and then may have to hash the password

const linking = onDemand('../linking/linking.mjs');

/** What is said for the node's codes of why a session has ended. */
const AGAIN = { page_locked: 'login.left', locked: 'login.locked', returned: 'login.returned', suspended: 'error.suspended', sso_required: 'error.sso_required', keys_erased: 'error.keys_erased', visit_ended: 'error.visit_ended' };

/**
 * Shows the login in root and resolves with the result of signIn. again says that a
 * session has ended, why, and that the same user will probably come back.
 */
export function login(root, signIn, { again = false, why = '', user = '', unsent = 0 } = {}) {
  return new Promise((resolve) => {
    const form = build({ again, why, user, unsent });
    replace(root, form.el);
    form.el.querySelector('form').addEventListener('submit', (e) => {
      e.preventDefault(); // the form goes nowhere by itself; the policy forbids it too
      submit(form, signIn, resolve);
    });
    (user ? form.password : form.name).focus();
    form.branded = brand(form);
  });
}

function field(id, label, input) {
  return h('div', { class: 'field' }, h('label', { for: id }, label), input);
}

function build({ again, why, user, unsent }) {
  const name = h('input', { id: 'login-name', name: 'username', type: 'text', autocomplete: 'username', autocapitalize: 'none', autocorrect: 'off', spellcheck: 'false', required: true, maxlength: 200, value: user, 'aria-describedby': 'login-error' });
  const password = h('input', { id: 'login-password', name: 'password', type: 'password', autocomplete: 'current-password', required: true, maxlength: 1000, 'aria-describedby': 'login-error' });
  const error = h('p', { class: 'error', id: 'login-error', role: 'alert' });
  const show = h('input', { type: 'checkbox', id: 'login-show', onchange: () => { password.type = show.checked ? 'text' : 'password'; } });
  const submitButton = h('button', { type: 'submit', class: 'button primary wide', id: 'login-submit' }, h('span', t('login.submit')));
  const where = h('p', { class: 'login-where' });
  const el = h('main', { class: 'login', id: 'login' },
    h('div', { class: 'login-card' },
      h('header', { class: 'brand' }, icon('mesh', 'brand-mark'), h('h1', t('app.name')), where), waitingSOS(),
      h('form', { novalidate: true, autocomplete: 'on' },
        h('h2', { class: 'vh' }, t('login.title')),
        again ? h('p', { class: 'notice' }, icon('key'), h('span', t(AGAIN[why] ?? 'login.again'), unsent ? [' ', h('b', t('login.unsent', { count: unsent }))] : null)) : null,
        field('login-name', t('login.user'), name),
        field('login-password', t('login.password'), password),
        h('label', { class: 'check', for: 'login-show' }, show, h('span', t('login.show'))),
        phoneChoice(),
        error, submitButton,
        again ? null : h('p', { class: 'login-door' }, h('a', { id: 'login-invitation', class: 'button', href: '/c/#invitation' }, t('door.invitation'))),
        h('p', { class: 'login-door' }, h('a', { id: 'login-config', class: 'button quiet', href: '/c/#config' }, t('door.config'))),
        h('details', h('summary', { id: 'login-more' }, t('login.more')),
          h('p', { class: 'login-door' }, button(t('login.link'), () => linking().then((m) => m.redeem(), () => replace(error, t('error.unreachable'))), { kind: 'quiet', id: 'login-link' })),
          h('p', { class: 'login-door' }, h('a', { id: 'login-sheet', class: 'button quiet', href: '/c/#restore' }, t('login.sheet'))),
          h('p', { class: 'login-door' }, h('a', { id: 'login-door', class: 'button quiet', href: '/c/' }, t('door.code'))),
          h('p', { class: 'quiet' }, t('login.forgotten')), h('p', { class: 'quiet' }, t('login.intro'))))));
  return { el, name, password, error, submitButton, where };
}

/** Says which node and network this is, so that nobody logs in at the wrong box. */
function place(el, { node, network }) {
  const parts = [];
  if (node) parts.push(t('login.node', { name: text.label(node, 40) }));
  if (network) parts.push(t('login.network', { name: text.label(network, 40) }));
  replace(el, parts.join(' · '));
}

/** Adds the names, and the network's logo, text and single sign-on. */
async function brand(form) {
  const { el, where, submitButton } = form;
  const { logo, text: lines = [], sso, no_phones: noPhones, visits, node, network } = await api.call('GET', '/login', { quiet: true }).catch(() => ({}));
  place(where, { node, network });
  form.visits = visits;
  if (noPhones) discouragePhone(el);
  if (logo || lines.length) where.after(h('div', { id: 'login-notice' }, logo ? h('img', { src: '/v1/login/logo', alt: '' }) : null, lines.map((l) => h('p', { dir: 'auto' }, l))));
  if (sso) submitButton.after(h('p', { class: 'login-door' }, h('a', { id: 'login-sso', class: 'button wide', href: '/c/#sso' }, t('login.sso'))));
}

async function submit(form, signIn, resolve) {
  const { name, password, error, submitButton } = form;
  replace(error);
  if (!name.value.trim() || !password.value) {
    replace(error, icon('warn'), h('span', t('login.missing')));
    (name.value.trim() ? password : name).focus();
    return;
  }
  setBusy(form, t('login.working'));
  form.visit?.abort();
  form.visit = null;
  try {
    const result = await signIn(name.value.trim(), password.value, { visits: form.visits });
    password.value = '';
    resolve(result);
  } catch (e) {
    password.select();
    const notHere = ['bad_password', 'keys_erased'].includes(e.code);
    if (notHere) await form.branded;
    if (notHere && form.visits) visit(form, signIn, resolve);
    else showFailure(form, e, 'login.elsewhere');
    if (e.retryAfter > 0) await countDown(form, e);
    setBusy(form, null);
    if (e.retryAfter > 0) replace(error);
    password.focus();
    submitButton.blur();
  }
}

function showFailure({ el, error }, e, advice) {
  if (e.code === 'bad_password') el.querySelector('details').open = true;
  replace(error, icon('warn'), h('span', errorText(e), e.code === 'bad_password' ? ` ${t(advice)}` : ''));
}

/** Asks the user's own node. That takes long to fail, so the form stays open for another try. */
async function visit(form, signIn, resolve) {
  const mine = new AbortController();
  const timer = setTimeout(() => mine.abort(), VISIT_MS);
  form.visit = mine;
  replace(form.error, icon('node'), h('span', t('login.visiting')));
  try {
    const result = await signIn(form.name.value.trim(), form.password.value, { signal: mine.signal });
    form.password.value = '';
    resolve(result);
  } catch (e) {
    if (form.visit === mine) showFailure(form, e, 'login.no_visit');
  }
  clearTimeout(timer);
}

function setBusy({ submitButton, name, password }, words) {
  submitButton.disabled = words !== null;
  name.readOnly = password.readOnly = words !== null;
  replace(submitButton, h('span', words ?? t('login.submit')));
}

/** Counts down the wait the node asked for. */
function countDown(form, e) {
  const end = Date.now() + e.retryAfter * 1000;
  return new Promise((resolve) => {
    const tick = () => {
      const left = Math.ceil((end - Date.now()) / 1000);
      if (left <= 0) {
        clearInterval(timer);
        resolve();
        return;
      }
      replace(form.submitButton, h('span', t('login.wait', { n: left })));
    };
    const timer = setInterval(tick, 250);
    tick();
  });
}
