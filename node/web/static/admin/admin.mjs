// @ts-check
// The admin page: its login, its frame, and which screen stands in it.
import { h, replace } from '../lib/dom.mjs';
import { addWords, preferredLanguage, setLanguage, t } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { accessScreen } from './access.mjs';
import { adminsScreen } from './admins.mjs';
import { call, get, is, keep, session, signed } from './calls.mjs';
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
const ASK_MS = 20000; // whether the session lasts
const TOAST_MS = 6000;

/** A phone has keys for the first four, and the rest below More. @type {{ id: string, sign: string, make: (below: string) => HTMLElement }[]} */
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
const NEAR = 4;
const MORE = { id: 'more', sign: 'more', make: () => screen(t('admin.nav.more'), rows(SCREENS.slice(NEAR).map((s) => row(`more-${s.id}`, t(`admin.nav.${s.id}`), null, `#${s.id}`, s.sign)))) };

function route() {
  const main = document.getElementById('main');
  if (!main) return;
  closeSheets();
  document.getElementById('toast')?.replaceChildren();
  const [id, below = ''] = location.hash.slice(1).split('/');
  const now = [...SCREENS, MORE].find((s) => s.id === id) ?? SCREENS[0];
  for (const key of root.querySelectorAll('.nav-item')) {
    const here = key.id === `nav-${now.id}` || (key.id === 'nav-more' && SCREENS.indexOf(now) >= NEAR);
    if (here) key.setAttribute('aria-current', 'page');
    else key.removeAttribute('aria-current');
  }
  replace(main, now.make(below));
  main.scrollTop = 0;
  main.querySelector('h1')?.focus();
}

/** @param {{ network: string, roles: string[] }} about */
function enter({ network, roles }) {
  Object.assign(session, { network, roles });
  const leave = async () => {
    await call('DELETE', '/admin/session').catch(() => {}); // without its token it is of no use, and ends by itself
    showLogin();
  };
  replace(root, h('div', { class: 'shell' },
    h('header', { class: 'top admin-top' }, icon('key'), h('p', h('span', { class: 'strong' }, named(network)), ' ', h('span', { class: 'quiet' }, t('admin.title'))),
      button(t('admin.logout'), leave, { kind: 'quiet', sign: 'logout', id: 'logout' })),
    h('nav', { class: 'nav', 'aria-label': t('nav.label') }, [...SCREENS, MORE].map((s, i) => h('a', { class: i >= NEAR && s !== MORE ? 'nav-item far' : 'nav-item', id: `nav-${s.id}`, href: `#${s.id}` },
      h('span', { class: 'nav-icon' }, icon(s.sign)), h('span', t(`admin.nav.${s.id}`))))),
    h('div', { class: 'panes' }, h('main', { class: 'main', id: 'main' })),
    h('p', { class: 'toast', id: 'toast', role: 'status' })));
  route();
}

/** Nothing of the session stays on the screen. */
function showLogin(why = '') {
  keep('');
  closeSheets();
  clearPaper();
  const safe = isSecureContext; // the password would cross the wire before the node refuses it
  replace(root, h('main', { class: 'login' }, h('div', { class: 'login-card stack' },
    h('header', { class: 'brand' }, icon('key', 'brand-mark'), h('h1', 'Outrider'), h('p', { class: 'login-where' }, t('admin.title'))),
    why ? notice(why) : null,
    safe ? proofForm('login', t('login.submit'), async (proof) => {
      const about = await signed('/admin/session', {}, proof);
      keep(about.token);
      enter(about);
    }) : notice(t('error.tls_required')),
    h('a', { class: 'button quiet', href: `/${location.search}` }, t('admin.chats')))));
  document.getElementById('login-password')?.focus();
}

let toasting = 0;
addEventListener('admin:done', (e) => {
  const toast = document.getElementById('toast');
  if (!toast) return;
  replace(toast, /** @type {CustomEvent} */ (e).detail || null);
  clearTimeout(toasting);
  toasting = setTimeout(() => replace(toast), TOAST_MS);
});
addEventListener('hashchange', route);
session.ended = () => showLogin(t('error.no_admin_session'));
setInterval(() => session.token && get('/admin/session').catch(() => {}), ASK_MS); // the screens tell of a node that is away

await setLanguage(preferredLanguage(location.search, navigator.languages ?? []));
await addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default);
document.title = `Outrider: ${t('admin.title')}`;
if (session.token) await get('/admin/session').then(enter, (cause) => is(cause, 'no_admin_session') || showLogin());
else showLogin();
