// @ts-check
// Security tags, the coloured labels that a policy gives to users. The user's own tag is a banner
// above every screen, and other users' tags appear below their names.
import { h, replace } from '../lib/dom.mjs';
import { ago, t } from '../lib/i18n.mjs';
import * as text from '../lib/text.mjs';
import { withPerson } from '../lib/conversation.mjs';
import { conversationIn, state } from '../model.mjs';
import { aged } from '../ui/parts.mjs';
import { setting } from './setting.mjs';

const COLOURS = ['grey', 'green', 'purple', 'blue', 'red', 'orange', 'yellow'];

/**
 * @param {string} value COLOUR:NAME
 * @param {string} cls
 */
function tag(value, cls) {
  const [colour, ...name] = value.split(':');
  return h('bdi', { class: `${cls} tag-${COLOURS.includes(colour) ? colour : 'grey'}` }, text.label(name.join(':'), 40));
}

/** Puts the user's tag at the top of the shell, and of each open dialog, which may cover the shell. */
export function banners(/** @type {HTMLElement} */ shell) {
  const { value } = setting('tag');
  for (const place of [shell.querySelector('.top'), ...document.querySelectorAll('dialog[open]')]) {
    place?.querySelector(':scope > .tag-banner')?.remove();
    if (value) place?.prepend(tag(value, 'tag-banner'));
  }
}

/**
 * Fills the element that standing() in ui/parts.mjs creates below a name: the user's tag, guest or
 * bot label, and last-seen time.
 */
export function paintStanding(/** @type {any} */ el) {
  const u = /** @type {any[]} */ (state.users ?? []).find((x) => x.id === el.of) ?? {};
  replace(el, u.tag ? tag(String(u.tag), 'tag') : null, ['guest', 'bot'].filter((what) => u[what]).map((what) => h('span', { class: 'tag kind' }, t(`rules.${what}`))));
  if (el.withLastSeen && u.id) el.append(...lastSeen(u));
  el.hidden = !el.firstChild;
}

/**
 * Returns the label that says when a user was last seen. It also consults the user's row in the
 * conversation list: events keep that row current, so it may be newer than the user list.
 */
function lastSeen(/** @type {{id: string, last_seen?: string}} */ u) {
  const time = [u.last_seen, /** @type {any} */ (conversationIn(withPerson(u.id)))?.last_seen].filter(Boolean).sort().at(-1);
  return time ? [h('span', { class: 'last-seen' }, aged(time, () => t('rules.last_seen', { ago: ago(time) })))] : [];
}
