// The page's beginning: language, then the node, then the session.
import { h, replace } from './lib/dom.mjs';
import { icon } from './lib/icons.mjs';
import { preferredLanguage, setLanguage, t } from './lib/i18n.mjs';
import * as api from './lib/api.mjs';
import * as lock from './lock.mjs';
import * as model from './model.mjs';
import { keep, keepModules } from './ui/keeping.mjs';
import { login } from './ui/login.mjs';
import { announce } from './ui/parts.mjs';
import { shell } from './ui/shell.mjs';
import { duty, setLogin, setWatch, superviseDuty } from './watch/load.mjs';

const FIRST_PAUSE_MS = 500;
const LAST_PAUSE_MS = 8000;
const SILENT_MS = 4000; // out of reach, a request fails only when its time is over
const LOCKED = ['page_locked', 'locked', 'suspended', 'sso_required', 'keys_erased', 'returned']; // codes of the node, but for the last

const app = document.getElementById('app'); // the screens; stays, hidden, while somebody logs in again
const gate = document.getElementById('gate'); // the login
let frame = null;
let asking = false;

async function start() {
  await setLanguage(preferredLanguage(location.search, navigator.languages ?? []));
  model.whenGone(() => ask({ again: true }));
  superviseDuty();
  const slow = setTimeout(showAway, SILENT_MS);
  const session = await currentSession();
  clearTimeout(slow);
  if (await outdated() || model.state.me) return; // with the offline copy open, the model follows the node
  if (session?.reauthenticate) await lock.now();
  if (session && !session.reauthenticate) await enter(session);
  else await ask({ again: false });
}

/** The session there is, or null; waits for a node that does not answer. */
async function currentSession() {
  for (let pause = FIRST_PAUSE_MS; ; pause = Math.min(pause * 2, LAST_PAUSE_MS)) {
    try {
      const session = await api.session();
      if (!session.remembered || !await keepModules().then((k) => k.recent.loggedOut(), () => false)) return session;
      await api.logout(); // the node has missed it
      return null;
    } catch (e) {
      if (e.status === 401) {
        if (navigator.serviceWorker?.controller) dropCopy(e.code); // a first visit has none
        return null;
      }
      showAway();
      await new Promise((resolve) => { setTimeout(resolve, pause); });
    }
  }
}

function showAway() {
  if (model.state.me || document.getElementById('away')) return;
  const card = h('div', { class: 'login-card', id: 'away' }, h('header', { class: 'brand' }, icon('mesh', 'brand-mark'), h('h1', t('app.name'))),
    h('p', { class: 'notice', role: 'status' }, icon('warn'), h('span', t('login.down'))));
  replace(gate, h('main', { class: 'login' }, card));
  import('./keep/away.mjs').then((m) => m.away(card, (copy) => enter(copy.session, { copy }))).catch(() => {}); // only a service worker has it now
}

/** A page that the service worker gave gives way to the node's, if that is another by now. */
async function outdated() {
  if (!navigator.serviceWorker?.controller) return false;
  const own = await fetch(import.meta.url, { method: 'HEAD', cache: 'no-store', signal: AbortSignal.timeout(LAST_PAUSE_MS) }).catch(() => null);
  if (own?.status !== 404) return false;
  await (await navigator.serviceWorker.getRegistration())?.unregister();
  location.reload();
  return true;
}

/** Erases the offline copy if the node has ended the session, not just locked it. */
function dropCopy(why) {
  if (why === 'no_session' || (why !== 'page_locked' && LOCKED.includes(why))) keepModules().then((k) => k.recent.erase(), () => {});
}

/** Logs in at the node, or opens the offline copy if the node does not answer. */
async function signIn(name, password) {
  try {
    return { session: await api.login(name, password), password };
  } catch (e) {
    const copy = e.code === 'unreachable' && await keep?.recent.unlock(password);
    if (!copy) throw e;
    return { session: copy.session, copy };
  }
}

/** Hides the screens and asks for the password. What was typed is kept. left: nobody has touched the page. */
async function ask({ again, left = false, code = '' }) {
  if (asking) return;
  asking = true;
  lock.unwatch();
  setLogin('locked');
  keep?.pause(Boolean(duty.user));
  document.querySelectorAll('dialog[open]').forEach((d) => d.close());
  app.hidden = true;
  gate.hidden = false;
  document.title = t('app.name');
  announce(''); // it may name a sender
  const back = again && model.state.me !== null;
  const why = !back ? '' : left ? 'page_locked' : code || await api.session().then(() => '', (e) => e.code);
  dropCopy(why);
  if (!['', 'page_locked', 'returned', 'unreachable'].includes(why)) setLogin('ended');
  if (LOCKED.includes(why)) { // nothing that can be read stays behind the login
    keep?.lock();
    model.lock();
    frame?.leave();
    frame = null;
    replace(app);
  }
  const asked = login(gate, signIn, { again: back, why, user: back ? model.state.me.name : '' });
  if (duty.user) document.activeElement?.blur(); // a phone's keyboard would hide the alarms
  superviseDuty();
  const { session, ...how } = await asked;
  asking = false;
  await enter(session, how);
}

async function enter(session, { password, copy } = {}) {
  const other = model.state.me && model.state.me.id !== session.user_id;
  if (other) location.hash = '#/chats';
  if (duty.user !== session.user_id) setWatch('');
  lock.watch(session, ({ left }) => ask({ again: true, left }));
  lock.onLeaving(() => (model.state.policy ? model.state.policy.switches?.settings?.reauthenticate : session.reauthenticate), () => ask({ again: true, code: 'returned' }));
  const begun = model.begin(session, copy?.shown);
  openKept({ password, keys: copy?.keys });
  frame ??= shell(app, { onlanguage, onlogout });
  frame.render();
  gate.hidden = true;
  replace(gate);
  app.hidden = false;
  setLogin('open');
  await begun.catch(() => {}); // the stream keeps trying and the banner says so
}

/** Opens what the browser keeps for the user. */
function openKept(how) {
  const { me } = model.state;
  const still = () => !asking && model.state.me === me;
  keepModules().then((k) => still() && k.open(me.id, how), () => setTimeout(() => still() && openKept(how), LAST_PAUSE_MS));
}

/** Changes the language, which is kept in the address. */
async function onlanguage(code) {
  const url = new URL(location.href);
  url.searchParams.set('lang', code);
  history.replaceState(null, '', url);
  await setLanguage(code);
  await keepModules().catch(() => {}); // their words
  await superviseDuty();
  frame.leave();
  frame = shell(app, { onlanguage, onlogout });
  frame.render();
  app.querySelector('input[name="language"]:checked')?.focus();
}

/** Ends the session and loads the page anew, so that nothing of the user is left in memory. */
async function onlogout() {
  setWatch('');
  await Promise.all([keep?.logout(), model.logout()]);
  location.hash = '';
  location.reload();
}

start();
