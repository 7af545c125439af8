// @ts-check
// Notices above the list of chats: new and expiring credentials, and new devices of verified contacts.
import { h, reconcile } from '../lib/dom.mjs';
import { fullTime, t } from '../lib/i18n.mjs';
import { label } from '../lib/text.mjs';
import { state } from '../model.mjs';
import { button as anyButton, linkButton as anyLink } from '../ui/parts.mjs';

export { prepare } from './credentials.mjs';

/** @typedef {import('./credentials.mjs').Credential & {contact?: {name: string}, expiring?: boolean}} Announcement */
/** @typedef {{key: string, announcement: Announcement}} Notice */

/** @type {(label: string, onclick: () => unknown) => HTMLElement} */
const button = anyButton;
/** @type {(label: string, href: string) => HTMLElement} */
const linkButton = anyLink;

// Dismissals stay in this browser, as hashes. On the node, a thief of the password could make them.
const STORAGE_KEY = 'outrider.dismissed';
const MAX_DISMISSED = 200;
const MAX_SHOWN = 2; // the chats must stay in view

/** @type {string[]} */
let dismissed = [];
try {
  dismissed = localStorage.getItem(STORAGE_KEY)?.split(' ') ?? [];
} catch { /* storage is off: a dismissal lasts until a reload */ }

/** @param {string} key */
function dismiss(key) {
  dismissed = [...dismissed, key].slice(-MAX_DISMISSED);
  try {
    localStorage.setItem(STORAGE_KEY, dismissed.join(' '));
  } catch { /* as above */ }
}

/** @type {(announcement: Announcement) => Promise<Notice>} */
async function withKey(announcement) {
  const text = [state.me?.id, announcement.id, announcement.expiring && announcement.expires?.slice(0, 10)].join();
  const hash = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(text));
  return { key: btoa(String.fromCharCode(...new Uint8Array(hash, 0, 12))), announcement };
}

/** @param {Announcement} a */
function sentence(a) {
  if (a.contact) return t('credentials.new.contact', { name: label(a.contact.name) });
  const what = `${t(`credentials.kind.${a.kind}`)} (${label(a.label ?? a.id.slice(0, 8))})`;
  return a.expiring ? t('credentials.expiring', { what, time: fullTime(a.expires) }) : t('credentials.new', { what });
}

/** Shows the announcements that were not dismissed in this browser. @param {HTMLElement} el */
export async function paint(el) {
  const all = state.announcements;
  const notices = (await Promise.all(all.map(withKey))).filter((n) => !dismissed.includes(n.key)).slice(0, MAX_SHOWN);
  if (all !== state.announcements) return; // a later call has the newer list
  const keyOf = (/** @type {Notice} */ n) => n.key;
  reconcile(el, notices, keyOf, keyOf, (/** @type {Notice} */ { key, announcement }) => {
    const own = !announcement.contact && !announcement.expiring;
    const close = () => {
      dismiss(key);
      return paint(el);
    };
    return h('div', { class: 'notice', role: 'status' }, h('p', sentence(announcement)), h('div', { class: 'actions' },
      button(t(own ? 'credentials.new.mine' : 'close'), close), own ? linkButton(t('credentials.new.not_mine'), '/c/#account') : null));
  });
  el.hidden = notices.length === 0;
}
