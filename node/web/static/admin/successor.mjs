// @ts-check
// The warning before the archive user is revoked or suspended, with the offer to name a successor.
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { label } from '../lib/text.mjs';
import { get, mayAll } from './calls.mjs';
import { act, actions, button, field, form, line, mend, notice, quiet, sheet } from './parts.mjs';

/** @typedef {{ group: string, compliance?: string, compliance_name?: string }} Group */

/** @param {Group} group @param {HTMLElement} warning is replaced once the successor is named */
function askForSuccessor({ group }, warning) {
  const name = line('successor-name');
  const dialog = sheet(t('admin.successor'));
  dialog.show(form('successor', t('admin.successor'), [field(t('admin.successor.name'), name)], async () => {
    const compliance = name.value.trim();
    if (!compliance) throw mend(t('admin.successor.missing'));
    await act('/configs', { group, push: true, compliance });
    replace(warning, quiet(t('admin.successor.done', { name: label(compliance) })));
    dialog.close();
  }));
}

/**
 * Warnings for a dialog, one for each group whose archive user is among `users`. There are none if
 * the policies cannot be read, since that must not stop a revocation.
 * @param {string[]} users ids or exact names
 */
export async function archiveWarnings(users) {
  /** @type {{ configs: Group[] }} */
  const { configs } = await get('/policy').catch(() => ({ configs: [] }));
  return configs.filter((g) => g.compliance && users.some((u) => u === g.compliance || u === g.compliance_name)).map((g) => {
    /** @type {HTMLElement} */
    const warning = h('div', { class: 'archive-warning' }, notice(t('admin.successor.about', { name: label(g.compliance_name ?? '') })),
      mayAll() ? actions(button(t('admin.successor'), () => askForSuccessor(g, warning))) : null);
    return warning;
  });
}
