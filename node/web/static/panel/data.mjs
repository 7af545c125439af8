// @ts-check
// Data that leaves the node: a sync with a USB drive, a backup, and the log.
import { h } from '../lib/dom.mjs';
import { bytes, fullTime, t } from '../lib/i18n.mjs';
import { BACKUP_SAVED, retain } from '../lib/local.mjs';
import { label } from '../lib/text.mjs';
import { button } from '../ui/parts.mjs';
import { form, notice, passwordField, quiet, request, result, select } from './parts.mjs';

/** @typedef {import('./parts.mjs').Topic} Topic */

const SYNC_TIMEOUT_S = 2 * 3600; // the helper's own limit

/** @type {Topic} */
export const usb = {
  id: 'usb',
  icon: 'carried',
  summary: () => t('panel.usb.what'),
  async open(sheet, node) {
    if (!node.helper) return sheet.show(quiet(t('panel.no_helper')));
    /** @type {{ drives: { name: string, label: string, bytes: number }[] }} */
    const { drives } = await request('GET', '/drives');
    if (drives.length === 0) return sheet.show(form('usb-again', t('panel.again'), [h('p', t('panel.usb.none'))], async () => usb.open(sheet, node)));
    const drive = select('usb-drive', t('panel.usb.drive'), drives.map((d) => [d.name, `${label(d.label, 40) || d.name}, ${bytes(d.bytes)}`]), drives[0].name);
    const running = Object.assign(notice(t('panel.usb.running')), { hidden: true });
    return sheet.show(form('usb-sync', t('panel.usb.sync'), [drive.el, quiet(t('panel.usb.about')), running], async () => {
      running.hidden = false;
      const sync = await request('POST', `/drives/${encodeURIComponent(drive.value())}/sync`, undefined, SYNC_TIMEOUT_S).finally(() => { running.hidden = true; });
      const whole = sync.complete && !sync.lack && !sync.damaged;
      sheet.show(result(t('panel.usb.done')), h('p', t('panel.usb.counts', { took: sync.took, gave: sync.gave })), !whole && notice(t('panel.usb.incomplete')));
    }));
  },
};

/** @type {Topic} */
export const backup = {
  id: 'backup',
  icon: 'download',
  summary: () => t('panel.backup.what'),
  open(sheet, node) {
    const password = passwordField();
    sheet.show(form('backup-prepare', t('panel.backup.make'), [h('p', t('panel.backup.about')), password.el], async () => {
      const { path } = await request('POST', '/backup', { password: password.value() }, 60);
      sheet.show(h('p', t('panel.backup.next')), node.admin_key && notice(t('panel.backup.admin')),
        h('a', { class: 'button primary wide', id: 'backup-download', href: path, download: true, onclick: () => retain(BACKUP_SAVED, 'saved') }, h('span', t('panel.download'))));
    }));
  },
};

/** @param {string[]} lines */
function saveLog(lines) {
  const href = URL.createObjectURL(new Blob(lines.map((line) => `${line}\n`), { type: 'text/plain' }));
  h('a', { href, download: 'outrider.log' }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000);
}

/** Sets a line's message apart. A line in another format is shown as it is. @param {string} line */
function logEntry(line) {
  const [, time, level, message, details] = /^time=(\S+) level=(\w+) msg=("[^"]*"|\S+) ?(.*)/.exec(line) ?? [];
  if (!time) return h('li', h('code', label(line, 1000)));
  return h('li', quiet(`${fullTime(time)} · ${level}`), h('p', { lang: 'en' }, label(message.replaceAll('"', ''), 400)), details && h('code', label(details, 1000)));
}

/** @type {Topic} */
export const log = {
  id: 'log',
  icon: 'files',
  summary: () => t('panel.log.what'),
  async open(sheet) {
    const { lines } = await request('GET', '/log');
    sheet.show(button(t('panel.download'), () => saveLog(lines), { id: 'log-save', kind: 'wide', iconName: 'download' }), h('ul', { id: 'log-lines' }, lines.map(logEntry).reverse()));
  },
};
