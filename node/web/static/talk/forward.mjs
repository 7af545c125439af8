// @ts-check
// Sending messages on to other people and groups.
import { h, replace } from '../lib/dom.mjs';
import { newKey } from '../lib/api.mjs';
import { isRoom, withPerson } from '../lib/conversation.mjs';
import { t } from '../lib/i18n.mjs';
import { fold } from '../lib/text.mjs';
import { sent, state } from '../model.mjs';
import { face, title } from '../ui/chats.mjs';
import { announce, button, dialog, errorText, hasTwin, shortID } from '../ui/parts.mjs';
import { ask, pressed } from './calls.mjs';
import { icon } from './icons.mjs';

/** @typedef {{in: string, with: import('../model/state.mjs').Person}} Target */

const SHOWN = 40;
const MOST = 10;

/** The conversations as the list has them, then the people who have none. */
function targets() {
  /** @type {Map<string, Target>} */
  const all = new Map((state.conversations ?? []).map((c) => [c.in, c]));
  for (const u of state.users ?? []) if (!all.has(withPerson(u.id))) all.set(withPerson(u.id), { in: withPerson(u.id), with: u });
  return [...all.values()];
}

/**
 * @param {string[]} ids in their order
 * @param {() => void} [done]
 */
export function forwardDialog(ids, done) {
  const { body, close } = dialog(t('talk.forward.title', { n: ids.length }), { cls: 'sheet tall' });
  const act = newKey();
  const all = targets();
  /** @type {Set<Target>} */
  const chosen = new Set();
  const through = new Set(); // so that a second press sends only the rest
  const search = h('input', { type: 'search', id: 'forward-search', class: 'search-input', placeholder: t('chats.search'), 'aria-label': t('chats.search'), autocomplete: 'off', maxlength: 100 });
  const list = h('ul', { class: 'rows', id: 'forward-list' });
  const error = h('p', { class: 'error', role: 'alert' });
  const whom = h('p', { class: 'quiet', role: 'status' });
  const go = button(t('talk.forward'), pressed(error, send), { kind: 'primary' });
  go.id = 'forward-send';

  async function send() {
    /** @type {string[]} */
    const refusals = [];
    for (const target of chosen) {
      for (const [i, id] of ids.entries()) {
        const once = `${act}-${all.indexOf(target)}-${i}`;
        if (through.has(once)) continue;
        try {
          sent(await ask('POST', `/messages/${encodeURIComponent(id)}/forward`, { body: { in: target.in }, once }));
          through.add(once);
        } catch (/** @type {any} */ e) {
          if (e.code === 'unreachable') throw e;
          refusals.push(`${title(target)}: ${e.code === 'wrong_state' || e.status === 404 ? t('talk.forward.refused') : errorText(e)}`);
        }
      }
    }
    if (refusals.length) {
      replace(error, `${t('talk.forward.partly', { have: through.size, all: through.size + refusals.length })} ${[...new Set(refusals)].slice(0, 3).join(' ')}`);
      return;
    }
    close();
    done?.();
    announce(t('talk.forward.done'));
    if (chosen.size === 1) location.hash = address([...chosen][0]);
  }

  function tell() {
    go.disabled = chosen.size === 0;
    replace(whom, chosen.size ? t('talk.forward.to', { names: [...chosen].map(title).join(', ') }) : t('talk.forward.what'));
  }

  /** @param {Target} target */
  function row(target) {
    const box = h('input', { type: 'checkbox', checked: chosen.has(target), onchange: () => {
      const full = box.checked && chosen.size >= MOST;
      replace(error, full ? t('talk.select.most', { n: MOST }) : null);
      if (full) box.checked = false;
      if (box.checked) chosen.add(target);
      else chosen.delete(target);
      tell();
    } });
    return h('li', h('label', { class: 'row' }, face(target), h('span', { class: 'row-main' }, h('span', { class: 'row-top' }, h('bdi', { class: 'row-name' }, title(target)),
      !isRoom(target.in) && hasTwin(target.with) ? h('code', { class: 'row-id' }, shortID(target.with.id)) : null)), box));
  }

  function paint() {
    const wanted = fold(search.value.trim());
    const found = all.filter((c) => fold(title(c)).includes(wanted));
    replace(list, found.slice(0, SHOWN).map(row), found.length > SHOWN || !found.length ? h('li', { class: 'empty' }, t(found.length ? 'talk.forward.more' : 'talk.none')) : null);
  }

  search.addEventListener('input', paint);
  replace(body, h('div', { class: 'search' }, icon('search'), search), list, h('div', { class: 'sheet-foot' }, error, whom, go));
  paint();
  tell();
}

/** @param {Target & {id?: string}} target */
const address = (target) => (target.id ? `#/chats/c/${encodeURIComponent(target.id)}` : `#/chats/u/${encodeURIComponent(target.with.id)}`);
