// @ts-check
// The screens More and Devices, which link to the less used screens and dialogs.
import { h } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { t } from '../lib/i18n.mjs';
import { on, state } from '../model.mjs';
import { setting } from '../rules/setting.mjs';
import { button, announce, onDemand, warned } from '../ui/parts.mjs';

const tak = onDemand('../tak/tak.mjs');
const cameras = onDemand('../cameras/cameras.mjs');
const credentials = onDemand('../credentials/credentials.mjs');
const erase = onDemand('../erase/erase.mjs');
const watch = onDemand('../watch/dialog.mjs');
const apps = onDemand('../watch/apps.mjs');
const linking = onDemand('../linking/linking.mjs');

/** @type {(link: object, iconName: string, name: string, words: string, extra?: Node) => HTMLElement} */
const row = (link, iconName, name, words, extra) => h('li', h('a', { class: 'row', ...link },
  h('span', { class: 'file-icon-box' }, icon(iconName)),
  h('span', { class: 'row-main' }, h('span', { class: 'row-name' }, name), h('span', { class: 'row-bottom' }, h('span', { class: 'row-text' }, words)), extra),
  icon('back', 'onward')));

/** Returns the row that leads to a screen. @type {(screen: string, iconName?: string, extra?: Node) => HTMLElement} */
export const screenRow = (screen, iconName = screen, extra = undefined) => row({ href: `#/${screen}` }, iconName, t(`nav.${screen}`), t(`more.${screen}`), extra);

/** @type {(id: string, module: () => Promise<any>, iconName: string, name: string, words: string, logout?: () => void) => HTMLElement} */
function dialogRow(id, module, iconName, name, words, logout) {
  const onclick = () => module().then((/** @type {{open: (logout?: () => void) => void}} */ m) => m.open(logout), () => announce(t('error.unreachable')));
  return row({ id, href: location.hash, 'aria-haspopup': 'dialog', onclick }, iconName, name, words);
}

/** @param {{onlogout: () => void}} actions */
export function moreView({ onlogout }) {
  const warning = h('span', { class: 'row-warning' }, icon('warn'), t('warn.badge'));
  const eraseRow = dialogRow('more-erase', erase, 'warn', t('more.erase'), t('more.erase.what'), onlogout);
  const nodeRow = screenRow('node');
  const adminRow = row({ id: 'more-admin', href: `/admin/${location.search}` }, 'key', t('more.admin'), t('more.admin.what'));
  const paint = () => {
    warning.hidden = !warned();
    eraseRow.hidden = setting('may-erase').value !== 'on';
    nodeRow.hidden = setting('may-operate').value !== 'on';
    adminRow.hidden = !state.status?.has_admin;
  };
  paint();
  return {
    el: h('section', { class: 'page more' }, h('header', { class: 'pane-head' }, h('h1', t('nav.more'))),
      h('ul', { class: 'cards' }, Object.assign(screenRow('files'), { className: 'more-files' }), dialogRow('more-watch', watch, 'shield', t('more.watch'), t('more.watch.what')),
        screenRow('devices', 'fetched'), screenRow('settings'), screenRow('status', 'status', warning), nodeRow, adminRow, eraseRow),
      button(t('settings.logout'), onlogout, { kind: 'wide', iconName: 'lock', id: 'lock' })),
    leave: on(['status', 'policy'], paint),
  };
}

/** @param {{onlogout: () => void}} actions */
export const devicesView = ({ onlogout }) => ({
  el: h('section', { class: 'page more' }, headBelowMore(t('nav.devices')), h('ul', { class: 'cards' },
    dialogRow('more-tak', tak, 'map', 'ATAK', t('more.tak')),
    dialogRow('more-apps', apps, 'position', t('more.apps'), t('more.apps.what')),
    dialogRow('more-cameras', cameras, 'eye', t('more.cameras'), t('more.cameras.what')),
    dialogRow('more-link', linking, 'qr', t('more.link'), t('more.link.what')),
    dialogRow('more-credentials', credentials, 'key', t('more.credentials'), t('more.credentials.what'), onlogout))),
});

/**
 * Returns the header, with a back link, of a screen that is reached from More.
 * @param {string} title
 * @param {string} [parent] the screen that the link leads to
 */
export const headBelowMore = (title, parent = 'more') => h('header', { class: 'pane-head below' },
  h('a', { class: 'icon-button', href: `#/${parent}`, 'aria-label': t(`nav.${parent}`) }, icon('back')), h('h1', title));
