// @ts-check
// Entry point of the admin page: the login form, the navigation frame, and routing from the URL
// fragment to a screen.
import { h, replace } from '../lib/dom.mjs';
import { addWords, preferredLanguage, setLanguage, t } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { waitingSOS } from '../lib/myphone.mjs';
import { accessScreen } from './access.mjs';
import { adminsScreen } from './admins.mjs';
import { call, get, is, keep, session, signed } from './calls.mjs';
import { checklistScreen } from './checklist.mjs';
import { groupsScreen } from './groups.mjs';
import { linksScreen } from './links.mjs';
import { networksScreen } from './networks.mjs';
import { nodesScreen } from './nodes.mjs';
import { overviewScreen } from './overview.mjs';
import { clearPaper } from './paper.mjs';
import { button, closeSheets, named, notice, proofForm, row, rows, screen } from './parts.mjs';
import { peopleScreen } from './people.mjs';
import { recordScreen } from './record.mjs';
import { updatesScreen } from './updates.mjs';

const root = /** @type {HTMLElement} */ (document.getElementById('admin'));
const SESSION_CHECK_MS = 20000;
const TOAST_MS = 6000;

/**
 * On a phone, the first PHONE_TABS screens have a tab each and the rest are listed under More.
 * `sign` is an icon name. `make` builds the screen from the URL fragment's second segment.
 * @type {{ id: string, sign: string, make: (below: string) => HTMLElement }[]}
 */
const SCREENS = [
  { id: 'overview', sign: 'mesh', make: overviewScreen },
  { id: 'people', sign: 'people', make: peopleScreen },
  { id: 'groups', sign: 'options', make: groupsScreen },
  { id: 'nodes', sign: 'core', make: nodesScreen },
  { id: 'record', sign: 'status', make: recordScreen },
  { id: 'links', sign: 'qr', make: linksScreen },
  { id: 'updates', sign: 'download', make: updatesScreen },
  { id: 'admins', sign: 'key', make: adminsScreen },
  { id: 'networks', sign: 'contact', make: networksScreen },
  { id: 'access', sign: 'shield', make: accessScreen },
];
const CHECKLIST = { id: 'start', sign: 'delivered', make: checklistScreen };
const PHONE_TABS = 4;
const MORE = { id: 'more', sign: 'more', make: () => screen(t('admin.nav.more'), rows(SCREENS.slice(PHONE_TABS).map((s) => row(`more-${s.id}`, t(`admin.nav.${s.id}`), null, `#${s.id}`, s.sign)))) };

function route() {
  const main = document.getElementById('main');
  if (!main) return;
  closeSheets();
  document.getElementById('toast')?.replaceChildren();
  const [id, subpath = ''] = location.hash.slice(1).split('/');
  const current = [...SCREENS, MORE, CHECKLIST].find((s) => s.id === id) ?? SCREENS[0];
  for (const link of root.querySelectorAll('.nav-item')) {
    const here = link.id === `nav-${current.id}` || (link.id === 'nav-more' && SCREENS.indexOf(current) >= PHONE_TABS);
    if (here) link.setAttribute('aria-current', 'page');
    else link.removeAttribute('aria-current');
  }
  replace(main, current.make(subpath));
  main.scrollTop = 0;
  main.querySelector('h1')?.focus();
}

/** @param {{ network: string, roles: string[] }} about */
function showShell({ network, roles }) {
  Object.assign(session, { network, roles });
  const logOut = async () => {
    await call('DELETE', '/admin/session').catch(() => {}); // without its token it is of no use, and ends by itself
    showLogin();
  };
  replace(root, h('div', { class: 'shell' },
    h('header', { class: 'top admin-top' }, h('p', h('span', { class: 'strong' }, named(network)), ' ', h('span', { class: 'quiet' }, t('admin.title'))),
      h('a', { class: 'icon-button', id: 'to-chats', href: `/${location.search}`, 'aria-label': t('admin.chats'), title: t('admin.chats') }, icon('chats')),
      button(t('admin.logout'), logOut, { kind: 'quiet', sign: 'logout', id: 'logout' }), waitingSOS()),
    h('nav', { class: 'nav', 'aria-label': t('nav.label') }, [...SCREENS, MORE].map((s, i) => h('a', { class: i >= PHONE_TABS && s !== MORE ? 'nav-item far' : 'nav-item', id: `nav-${s.id}`, href: `#${s.id}` },
      h('span', { class: 'nav-icon' }, icon(s.sign)), h('span', t(`admin.nav.${s.id}`))))),
    h('div', { class: 'panes' }, h('main', { class: 'main', id: 'main' })),
    h('p', { class: 'toast', id: 'toast', role: 'status' })));
  route();
}

/**
 * Clears the session's token, dialogs and print content, and shows the login form. `why` is an
 * optional notice to show above the form.
 */
function showLogin(why = '') {
  keep('');
  closeSheets();
  clearPaper();
  // Over plain HTTP, the password would be sent in the clear before the node could refuse it.
  const secure = isSecureContext;
  replace(root, h('main', { class: 'login' }, h('div', { class: 'login-card stack' },
    h('header', { class: 'brand' }, icon('key', 'brand-mark'), h('h1', 'Outrider'), h('p', { class: 'login-where' }, t('admin.title'))),
    waitingSOS(), why ? notice(why) : null,
    secure ? proofForm('login', t('login.submit'), async (proof) => {
      const sessionInfo = await signed('/admin/session', {}, proof);
      keep(sessionInfo.token);
      showShell(sessionInfo);
    }) : notice(t('error.tls_required')),
    h('a', { class: 'button quiet', id: 'new-admin', href: `/c/${location.search}#admin` }, t('admin.admins.make_here')),
    h('a', { class: 'button quiet', href: `/${location.search}` }, t('admin.chats')))));
  document.getElementById('login-password')?.focus();
}

let toastTimer = 0;
addEventListener('admin:done', (e) => {
  const toast = document.getElementById('toast');
  if (!toast) return;
  replace(toast, /** @type {CustomEvent} */ (e).detail || null);
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => replace(toast), TOAST_MS);
});
addEventListener('hashchange', route);
session.ended = () => showLogin(t('error.no_admin_session'));
// Poll the session, so that the login form appears once the session has expired. Errors are ignored
// here, because the screens report an unreachable node.
setInterval(() => session.token && get('/admin/session').catch(() => {}), SESSION_CHECK_MS);

await setLanguage(preferredLanguage(location.search, navigator.languages ?? []));
await addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default);
document.title = `Outrider: ${t('admin.title')}`;
if (session.token) await get('/admin/session').then(showShell, (cause) => is(cause, 'no_admin_session') || showLogin());
else showLogin();
