// @ts-check
// Gets the passphrase of a backup that was made in the web app. Only the file's end is read, and
// only the encrypted passphrase is sent to the node.
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { act, button, chooser, mend, named, notice, sheet } from './parts.mjs';

const TRAILER_BYTES = 16384;

function showOpen() {
  const s = sheet(t('admin.backup'));
  s.show(h('p', t('admin.backup.about')), chooser('backup-file', t('admin.backup.choose'), async ([file]) => {
    const copies = [...(await file.slice(-TRAILER_BYTES).text()).matchAll(/outrider-backup-key:([\w.-]+)/g)];
    if (copies.length === 0) throw mend(t('admin.backup.other'));
    const answer = await act('/admin/backup/recover', { request: copies.map((copy) => copy[1]).join('.') });
    s.show(h('p', named(answer.name), ' ', h('code', answer.node.slice(0, 8))), h('p', { class: 'secret', id: 'backup-words', lang: 'en' }, answer.words), notice(t('admin.backup.words')));
  }));
}

export const backupButton = () => button(t('admin.backup'), showOpen, { id: 'nodes-backup' });
