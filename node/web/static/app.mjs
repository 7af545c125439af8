// The page's beginning: language, then the node, then the session.
import { h, replace } from './lib/dom.mjs';
import { icon } from './lib/icons.mjs';
import { preferredLanguage, setLanguage, t } from './lib/i18n.mjs';
import * as api from './lib/api.mjs';
import { recall, retain } from './lib/local.mjs';
import { claimPhone, LOGGED_OUT, waitingSOS } from './lib/myphone.mjs';
import * as lock from './lock.mjs';
import * as model from './model.mjs';
import { keep, keepModules } from './ui/keeping.mjs';
import { login, VISIT_MS } from './ui/login.mjs';
import { announce } from './ui/parts.mjs';
import { shell } from './ui/shell.mjs';
import { duty, setLogin, setOwner, setWatch, superviseDuty } from './watch/load.mjs';

const FIRST_PAUSE_MS = 500;
const LAST_PAUSE_MS = 8000;
const SILENT_MS = 4000; // out of reach, a request fails only when its time is over
const LOCKED = ['page_locked', 'locked', 'suspended', 'sso_required', 'keys_erased', 'visit_ended', 'returned']; // codes of the node, but for the last

const app = document.getElementById('app'); // the screens; stays, hidden, while somebody logs in again
const gate = document.getElementById('gate'); // the login
let frame = null;
let asking = false;

async function start() {
  await setLanguage(preferredLanguage(location.search, navigator.languages ?? []));
  model.whenGone(() => ask({ again: true }));
  api.afterEachCall(noteOutcome);
  superviseDuty();
  const slow = setTimeout(showAway, SILENT_MS);
  const session = await currentSession();
  clearTimeout(slow);
  if (await outdated() || model.state.me) return; // with the phone's store open, the model follows the node
  if (session?.reauthenticate) await lock.now();
  if (session && !session.reauthenticate) await enter(session);
  else await ask({ again: false });
}

/** The session there is, or null; waits for a node that does not answer. */
async function currentSession() {
  for (let pause = FIRST_PAUSE_MS; ; pause = Math.min(pause * 2, LAST_PAUSE_MS)) {
    try {
      const session = recall(LOGGED_OUT) ? null : await api.session();
      if (session && !await loggedOutByRelease4(session)) return session;
      await api.logout(); // the node has missed it
      retain(LOGGED_OUT, '');
      return null;
    } catch (e) {
      if (e.status === 401) {
        retain(LOGGED_OUT, '');
        return null;
      }
      showAway();
      await new Promise((resolve) => { setTimeout(resolve, pause); });
    }
  }
}

const loggedOutByRelease4 = async (session) => session.remembered && !session.phone && keepModules().then((k) => k.phone.hasLogoutNote(), () => false);

function showAway() {
  if (model.state.me || document.getElementById('away')) return;
  const card = h('div', { class: 'login-card', id: 'away' }, h('header', { class: 'brand' }, icon('mesh', 'brand-mark'), h('h1', t('app.name'))),
    waitingSOS(), h('p', { class: 'notice', role: 'status' }, icon('warn'), h('span', t('login.down'))));
  replace(gate, h('main', { class: 'login' }, card));
  gate.toggleAttribute('data-away', true);
  const show = (copy) => model.state.me || enter(copy.session, { copy });
  keepModules().then((k) => k.offerStored(card, show, true)).catch(() => {}); // only a service worker has it now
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

const endsSession = (e) => e?.status === 401 && ['no_session', ...LOCKED].includes(e.code) && e.code !== 'page_locked';
let confirming = false;

/** Notes whether the node answers. Erases the phone's store if the node has ended the session, not just locked it. */
async function noteOutcome(error) {
  gate.toggleAttribute('data-away', Boolean(error) && api.isAway(error));
  if (!endsSession(error) || confirming || !(keep || duty.owner || navigator.serviceWorker?.controller)) return; // a first visit has no store
  confirming = true;
  const ended = await api.session().then(() => false, endsSession); // the request may have had a cookie that a login has replaced
  confirming = false;
  if (!ended) return;
  setOwner('');
  keepModules().then((k) => k.phone.erase(), () => {});
}

async function signIn(name, password, { visits, signal }) {
  const session = await api.login(name, password, signal);
  if (visits && !signal) api.call('POST', '/linking/visit/renew', { body: { password }, quiet: true, signal: AbortSignal.timeout(VISIT_MS) }).catch(() => {}); // the next login tries again
  return { session, claim: claimPhone(password) };
}

/** Hides the screens and asks for the password. What was typed is kept. left: nobody has touched the page. */
async function ask({ again, left = false, code = '' }) {
  if (asking) return;
  asking = true;
  lock.unwatch();
  const wasPhone = Boolean(duty.owner);
  if (model.forbidden('watch')) setOwner('');
  setLogin('locked');
  keep?.pause(Boolean(duty.watcher));
  const unsent = [...model.state.unsent.values()].reduce((sum, n) => sum + n, 0);
  document.querySelectorAll('dialog[open]').forEach((d) => d.close());
  app.hidden = true;
  gate.hidden = false;
  document.title = t('app.name');
  announce(''); // it may name a sender
  const back = again && model.state.me !== null;
  const why = !back ? '' : left ? 'page_locked' : code || await api.session().then(() => '', (e) => e.code);
  if (!['', 'page_locked', 'returned', 'unreachable'].includes(why)) setLogin('ended');
  if (LOCKED.includes(why) || (wasPhone && why === 'no_session')) { // nothing that can be read stays behind the login
    keep?.lock();
    model.lock();
    frame?.leave();
    frame = null;
    replace(app);
  }
  const asked = new Promise((resolve) => {
    login(gate, signIn, { again: back, why, unsent, user: back ? model.state.me.name : '' }).then(resolve);
    const card = gate.querySelector('.login-card');
    const offer = (k) => k.offerStored(card, (copy) => resolve({ session: copy.session, copy }), false);
    if (navigator.serviceWorker?.controller || keep) keepModules().then(offer).catch(() => {});
  });
  if (duty.watcher || (duty.owner && matchMedia('(pointer: coarse)').matches)) document.activeElement?.blur(); // a phone's keyboard would hide the alarms
  superviseDuty();
  const { session, ...how } = await asked;
  asking = false;
  await enter(session, how);
}

async function enter(session, { claim, copy } = {}) {
  const other = model.state.me && model.state.me.id !== session.user_id;
  if (other) location.hash = '#/chats';
  if (duty.watcher !== session.user_id) setWatch('');
  lock.watch(session, ({ left }) => ask({ again: true, left }));
  lock.onLeaving(() => (model.state.policy ? model.state.policy.switches?.settings?.reauthenticate : session.reauthenticate), () => ask({ again: true, code: 'returned' }));
  const begun = model.begin(session, copy?.shown);
  openKept({ claim, keys: copy?.keys });
  frame ??= shell(app, { onlanguage, onlogout });
  frame.render();
  gate.hidden = true;
  replace(gate);
  app.hidden = false;
  const owns = session.phone || (claim && duty.owner === session.user_id); // after a claim, keep/mirror.mjs corrects it
  setLogin('open', owns ? session.user_id : '');
  await begun.catch(fillFromStore).catch(() => {}); // the stream keeps trying and the banner says so
}

/** For a node that has gone away between the session and the chats. A store with a passphrase needs a reload. */
async function fillFromStore() {
  const { me } = model.state;
  const wanted = (copy) => copy.session.user_id === me.id && !asking && model.state.me === me && !model.state.conversations;
  const copy = !model.state.conversations && await (await keepModules()).openStored('', wanted);
  if (!copy) return;
  model.begin(copy.session, copy.shown);
  openKept({ keys: copy.keys });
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
  setOwner('');
  retain(LOGGED_OUT, '1');
  const [, heard] = await Promise.all([keep?.logout(), model.logout()]);
  if (heard) retain(LOGGED_OUT, '');
  location.hash = '';
  location.reload();
}

start();
