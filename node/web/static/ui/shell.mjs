// The frame of the page: navigation, banner, list and the screen that the
// address names.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { t } from '../lib/i18n.mjs';
import { withPerson } from '../lib/conversation.mjs';
import * as model from '../model.mjs';
import { state } from '../model.mjs';
import { shortcuts } from '../lib/keys.mjs';
import { badgeText, button, callModules, conferenceRows, details, mapModules, onDemand, placeModules, retellAges, screenModules, talkModules, warned } from './parts.mjs';
import { banner } from './banner.mjs';
import { chatList } from './chats.mjs';
import { failuresBar, stepThrough } from './failures.mjs';
import { noticeBar } from './notices.mjs';

const NAV = ['chats', 'map', 'reports', 'people', 'files', 'more'];
const BELOW_MORE = ['devices', 'mesh', 'status', 'settings', 'node'];
const panelModules = onDemand('../panel/panel.mjs');
const SCREENS = [...NAV.slice(1), ...BELOW_MORE];
const BADGES = { chats: 'nav-badge', more: 'nav-warn' };
const AGES_MS = 15000;
const WIDE = matchMedia('(min-width: 87.5em)'); // room for list, chat and map

const alertModules = onDemand('../alerts/alerts.mjs');
const chatModules = onDemand('./chat.mjs');

/** Builds the frame in root. actions: {onlanguage, onlogout}. Returns {render, leave}. */
export function shell(root, actions) {
  const onlogout = async () => {
    await alertModules.here()?.withdrawAll();
    await actions.onlogout();
  };
  const s = { actions: { ...actions, onlogout }, screen: null, route: null, parts: [] };
  build(s);
  replace(root, s.el);
  const onhash = () => { if (state.me) go(s); };
  const onwide = () => placeMap(s);
  addEventListener('hashchange', onhash);
  WIDE.addEventListener('change', onwide);
  const timer = setInterval(() => retellAges(), AGES_MS);
  s.parts.push({ leave: model.on(['conversations', 'session'], () => { paintUnread(s); if (state.me && waits(s)) go(s); }) },
    { leave: model.on('policy', () => { if (s.route?.screen === 'map') go(s); placeMap(s); }) },
    { leave: model.on('alarm', () => paintUnread(s)) },
    { leave: model.on(['conversations', 'connection'], () => fetchTheRest(s)) },
    { leave: model.on(['status', 'session'], () => paintWarnings(s)) },
    { leave: model.on(['calls', 'session'], () => showCalls(s)) },
    { leave: model.listen((type, m) => type === 'message' && m.call?.conference && conferenceRows().then((c) => c.heard(m), () => {})) },
    { leave: shortcuts(bindings(s), () => !state.me || s.el.closest('[hidden]') !== null || document.querySelector('dialog[open]') !== null) },
    { leave: () => { removeEventListener('hashchange', onhash); WIDE.removeEventListener('change', onwide); clearInterval(timer); } });
  showCalls(s);
  fetchTheRest(s);
  return {
    render: () => { s.route = null; go(s); },
    leave: () => { s.left = true; s.screen?.leave?.(); s.map?.leave(); s.parts.forEach((p) => p.leave()); },
  };
}

/** On a thin line the list goes first, then alerts and chats, then all else. What fails is tried again with the next news. */
async function fetchTheRest(s) {
  if (!state.conversations || s.fetching) return;
  s.fetching = true;
  const watch = (alerts) => {
    if (!s.left && !s.watching) s.parts.push(s.watching = { leave: alerts.watch() });
  };
  const sos = (place) => {
    if (!s.left && !s.sos) s.parts.push(s.sos = { leave: place.mount(s.el.querySelector('.top')) });
  };
  try {
    await Promise.all([alertModules().then(watch), placeModules().then(sos), chatModules()]);
    const { rules } = await talkModules(); // with the other screens
    if (!s.left) s.parts.push({ leave: rules.watch(s.el) });
    s.fetched = true;
    placeMap(s);
  } catch {
    s.fetching = false;
  }
}

function build(s) {
  s.list = chatList();
  s.calls = h('div', { class: 'call-bar', id: 'call', role: 'region', 'aria-label': t('call.title'), hidden: true });
  s.parts.push(banner(), failuresBar(), s.list);
  s.main = h('div', { class: 'main', id: 'main', tabindex: '-1' });
  s.side = h('section', { class: 'side', id: 'side', 'aria-label': t('nav.beside'), hidden: true });
  s.sideKey = h('button', { type: 'button', class: 'nav-item side-key', id: 'side-key', hidden: true, onclick: () => { beside = !beside; placeMap(s); } },
    h('span', { class: 'nav-icon' }, icon('beside')), h('span', { class: 'nav-word' }, t('nav.beside')));
  s.nav = h('nav', { class: 'nav', 'aria-label': t('nav.label') }, NAV.map((n) => navItem(n)), s.sideKey);
  const skip = (e) => {
    e.preventDefault();
    (s.main.getClientRects().length ? s.main : s.list.search).focus();
  };
  s.el = h('div', { class: 'shell', id: 'shell' },
    h('header', { class: 'top' }, h('a', { class: 'skip', href: '#main', onclick: skip }, t('app.skip')), h('div', { class: 'bars' }, noticeBar, s.calls)),
    s.nav, h('main', { class: 'panes' }, s.list.el, s.main, s.side));
}

let beside = true;

/** Puts the map beside the chats where there is room for it, and takes it away elsewhere. */
function placeMap(s) {
  const room = WIDE.matches && s.route?.screen === 'chats' && !s.left && !model.forbidden('map');
  s.sideKey.hidden = !room;
  s.sideKey.setAttribute('aria-pressed', String(beside));
  s.side.hidden = !(room && beside);
  if (s.side.hidden) {
    s.map?.leave();
    s.map = null;
    replace(s.side);
  } else if (!s.fetched) {
    replace(s.side, h('div', { class: 'nothing' }, icon('map', 'empty-icon'), h('p', t('chats.loading'))));
  } else if (!s.map) {
    s.map = fetched('map', mapModules, (map) => map.mapView({ beside: true }));
    replace(s.side, s.map.el);
  }
}

function navItem(n) {
  return h('a', { class: 'nav-item', href: `#/${n}`, 'data-nav': n }, h('span', { class: 'nav-icon' }, icon(n), BADGES[n] ? h('span', { class: 'nav-badge', id: BADGES[n], hidden: true }) : null), h('span', { class: 'nav-word' }, t(`nav.${n}`)));
}

function paintUnread(s) {
  const n = model.unread();
  const badge = s.nav.querySelector('#nav-badge');
  badge.hidden = n === 0;
  replace(badge, h('span', { 'aria-hidden': 'true' }, badgeText(n)), h('span', { class: 'vh' }, t('nav.unread', { n })));
  document.title = [state.alarm, n ? `(${n})` : '', t('app.name')].filter(Boolean).join(' '); // no name, no text: titles are seen on locked screens
}

/** Marks the way to the status screen when somebody has to look at it. */
function paintWarnings(s) {
  const badge = s.nav.querySelector('#nav-warn');
  badge.hidden = !warned();
  replace(badge, badge.hidden ? null : [h('span', { 'aria-hidden': 'true' }, '!'), h('span', { class: 'vh' }, t('warn.badge'))]);
}

/** Fetches the modules of calls once there is anything to show, and gives them their place. */
async function showCalls(s) {
  if (s.callsShown || !(state.calls?.length > 0)) return;
  s.callsShown = true;
  try {
    (await callModules()).show(s.calls);
  } catch { // the call still rings
    s.callsShown = false;
    setTimeout(() => showCalls(s), 1000);
  }
}

// ---- the address -------------------------------------------------------------

/** #/chats, #/chats/c/<conversation>, #/chats/u/<user>, #/people ... */
function parse(hash) {
  const [screen, kind, raw] = hash.replace(/^#\/?/, '').split('/');
  let id = '';
  try {
    id = decodeURIComponent(raw ?? '');
  } catch { /* a broken address shows the list */ }
  if (SCREENS.includes(screen) && !(screen === 'map' && model.forbidden('map'))) return { screen };
  return id && (kind === 'c' || kind === 'u') ? { screen: 'chats', kind, id } : { screen: 'chats' };
}

const sameRoute = (a, b) => a && a.screen === b.screen && a.kind === b.kind && a.id === b.id;

/** An open conversation whose partner is not known yet waits for the list. */
const waits = (s) => s.route?.kind === 'c' && !s.screen;

function go(s) {
  const route = parse(location.hash);
  if (sameRoute(s.route, route) && s.screen) return;
  s.screen?.leave?.();
  s.route = route;
  placeMap(s); // first: there is one map at a time
  s.screen = screenOf(s, route);
  s.el.dataset.screen = route.screen;
  s.el.classList.toggle('deep', route.screen === 'chats' && Boolean(route.id));
  for (const a of s.nav.querySelectorAll('a')) {
    if (a.dataset.nav === (BELOW_MORE.includes(route.screen) ? 'more' : route.screen)) a.setAttribute('aria-current', 'page');
    else a.removeAttribute('aria-current');
  }
  replace(s.main, s.screen?.el ?? nothing(route));
  s.main.scrollTop = 0;
  if (route.kind && matchMedia('(min-width: 800px)').matches) s.screen?.focus?.();
  paintUnread(s);
  model.changed('route');
}

function screenOf(s, { screen, kind, id }) {
  if (screen === 'map') return fetched(screen, mapModules, (map) => map.mapView());
  if (screen === 'node') return fetched(screen, panelModules, (panel) => panel.panelView());
  if (screen !== 'chats') return fetched(screen, screenModules, (screens) => screens[screen](s.actions));
  const chatView = (to, conversation) => fetched(screen, chatModules, (chat) => chat.chatView(to, conversation));
  if (kind === 'u') return chatView(withPerson(id), model.conversationIn(withPerson(id))?.id ?? null);
  const c = kind === 'c' ? (state.conversations ?? []).find((x) => x.id === id) : null;
  return c?.in ? chatView(c.in, c.id) : null;
}

/** A screen whose modules are not part of the first load; make builds it from them. */
function fetched(screen, modules, make) {
  if (modules.here()) return make(modules.here());
  const el = h('section', { class: 'page waiting' });
  const head = () => h('header', { class: 'pane-head' }, h('h1', t(`nav.${screen}`)));
  const view = { el, leave: () => { view.left = true; }, focus: () => { view.from = document.activeElement; } };
  const load = async () => {
    replace(el, head(), h('p', { class: 'empty' }, t('chats.loading')));
    const module = await modules().catch(() => null);
    if (view.left) return;
    if (!module) {
      const why = h('p', { class: 'error', role: 'alert' }, icon('warn'), h('span', t(screen === 'map' ? 'map_load.failed' : 'error.unreachable')));
      replace(el, head(), h('div', { class: 'empty-state' }, why, button(t('map_load.again'), load)));
      return;
    }
    el.replaceWith(Object.assign(view, make(module)).el);
    const at = document.activeElement; // the chat's row has been made anew meanwhile
    if (view.from && (at === view.from || at === document.body || at.hash === location.hash)) view.focus?.(); // unless the user has gone on
  };
  load();
  return view;
}

function nothing(route) {
  const words = route.kind && state.conversations === null ? t('chats.loading') : t('chats.choose');
  return h('div', { class: 'nothing' }, icon('chats', 'empty-icon'), h('p', words));
}

// ---- keys --------------------------------------------------------------------

function bindings(s) {
  const visit = (hash) => { location.hash = hash; go(s); }; // at once, so that what it shows can take the focus
  const to = (hash) => () => visit(hash);
  const search = () => {
    const own = s.screen?.search;
    const input = own ?? s.list.search;
    if (!own && (s.route?.screen !== 'chats' || (s.el.classList.contains('deep') && !matchMedia('(min-width: 800px)').matches))) visit('#/chats');
    input.focus();
    input.select();
  };
  return {
    '/': search, '?': () => screenModules().then((screens) => screens.help(), () => {}), 'g x': stepThrough,
    'g c': () => { visit('#/chats'); s.list.el.querySelector('.row')?.focus(); },
    'g p': to('#/people'), 'g l': to('#/map'), 'g f': to('#/files'), 'g m': to('#/mesh'), 'g s': to('#/status'), 'g e': to('#/settings'),
    r: () => s.screen?.focus?.(), i: () => { const id = s.screen?.lastMessage?.(); if (id) details(id); },
    j: () => move(s, 1), k: () => move(s, -1), ArrowDown: (e) => arrow(s, e, 1), ArrowUp: (e) => arrow(s, e, -1), Escape: () => escape(s),
  };
}

/** Moves the focus along the list of the screen. */
function move(s, by) {
  const rows = [...s.el.querySelectorAll(s.route?.screen === 'chats' ? '.list-pane a.row' : '.main a.row, .main .card a')].filter((x) => x.getClientRects().length);
  if (!rows.length) return;
  const at = rows.indexOf(document.activeElement);
  rows[at < 0 ? (by > 0 ? 0 : rows.length - 1) : Math.min(rows.length - 1, Math.max(0, at + by))].focus();
}

function arrow(s, e, by) {
  if (!e.target.matches?.('a.row')) return false; // elsewhere arrows scroll
  move(s, by);
  return true;
}

/** Leaves what is being typed in, then the conversation. */
function escape(s) {
  const el = document.activeElement;
  const options = s.el.querySelector('#compose-options:not([hidden])');
  if (options) {
    s.el.querySelector('[aria-controls="compose-options"]').click();
    s.screen?.focus?.();
  } else if (el && el.matches('input, textarea')) el.blur();
  else if (s.route?.kind) location.hash = '#/chats';
}
