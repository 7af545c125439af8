// @ts-check
// The More screen, which links to the less used screens and dialogs.
import { h } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { t } from '../lib/i18n.mjs';
import { on } from '../model.mjs';
import { setting } from '../rules/setting.mjs';
import { button, announce, onDemand, warned } from '../ui/parts.mjs';

const tak = onDemand('../tak/tak.mjs');
const cameras = onDemand('../cameras/cameras.mjs');
const credentials = onDemand('../credentials/credentials.mjs');
const erase = onDemand('../erase/erase.mjs');
const watch = onDemand('../watch/dialog.mjs');
const apps = onDemand('../watch/apps.mjs');
const linking = onDemand('../linking/linking.mjs');
/** @type {(id: string, module: () => Promise<any>, iconName: string, name: string, words: string, logout?: () => void) => HTMLElement} */
const dialogRow = (id, module, iconName, name, words, logout) => h('li', h('a', { class: 'row', id, href: '#/more', 'aria-haspopup': 'dialog', onclick: () => module().then((/** @type {{open: (logout?: () => void) => void}} */ m) => m.open(logout), () => announce(t('error.unreachable'))) },
  h('span', { class: 'file-icon-box' }, icon(iconName)),
  h('span', { class: 'row-main' }, h('span', { class: 'row-name' }, name), h('span', { class: 'row-bottom' }, h('span', { class: 'row-text' }, words))), icon('back', 'onward')));

/** @param {{onlogout: () => void}} actions */
export function moreView({ onlogout }) {
  const warning = h('span', { class: 'row-warning' }, icon('warn'), t('warn.badge'));
  const eraseRow = dialogRow('more-erase', erase, 'warn', t('more.erase'), t('more.erase.what'), onlogout);
  const paint = () => { warning.hidden = !warned(); };
  const row = (/** @type {string} */ screen) => h('li', h('a', { class: 'row', href: `#/${screen}` }, h('span', { class: 'file-icon-box' }, icon(screen)),
    h('span', { class: 'row-main' }, h('span', { class: 'row-name' }, t(`nav.${screen}`)), h('span', { class: 'row-bottom' }, h('span', { class: 'row-text' }, t(`more.${screen}`))), screen === 'status' ? warning : null),
    icon('back', 'onward')));
  const nodeRow = row('node');
  const paintRights = () => {
    eraseRow.hidden = setting('may-erase').value !== 'on';
    nodeRow.hidden = setting('may-operate').value !== 'on';
  };
  const subscriptions = [on('status', paint), on('policy', paintRights)];
  paint();
  paintRights();
  return {
    el: h('section', { class: 'page more' }, h('header', { class: 'pane-head' }, h('h1', t('nav.more'))), h('ul', { class: 'cards' },
      dialogRow('more-watch', watch, 'shield', t('more.watch'), t('more.watch.what')), nodeRow, ['settings', 'mesh', 'status'].map(row),
      dialogRow('more-tak', tak, 'map', 'ATAK', t('more.tak')), dialogRow('more-cameras', cameras, 'eye', t('more.cameras'), t('more.cameras.what')),
      dialogRow('more-apps', apps, 'position', t('more.apps'), t('more.apps.what')),
      dialogRow('more-link', linking, 'qr', t('more.link'), t('more.link.what')),
      dialogRow('more-credentials', credentials, 'key', t('more.credentials'), t('more.credentials.what'), onlogout), eraseRow),
      h('p', { class: 'actions' }, h('a', { class: 'button wide', id: 'more-admin', href: `/admin/${location.search}` }, icon('key'), h('span', t('more.admin')))),
      h('p', { class: 'actions' }, h('a', { class: 'button wide', id: 'more-config', href: '/c/#config' }, icon('qr'), h('span', t('door.config')))),
      button(t('settings.logout'), onlogout, /** @type {object} */ ({ kind: 'wide', iconName: 'lock', id: 'lock' }))),
    leave: () => subscriptions.forEach((end) => end()),
  };
}

/**
 * Returns the header, with a back link, of a screen that is reached from More.
 * @param {string} title
 */
export const headBelowMore = (title) => h('header', { class: 'pane-head below' },
  h('a', { class: 'icon-button', href: '#/more', 'aria-label': t('nav.more') }, icon('back')), h('h1', title));
