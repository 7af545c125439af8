// @ts-check
// Opens the dialogs for saved files (drawer/), and loads that code on first use.
import { t } from '../lib/i18n.mjs';
import { announce, onDemand } from '../ui/parts.mjs';

const modules = onDemand('../drawer/drawer.mjs');
const failed = () => announce(t('error.unreachable'));

export const drawerDialog = (/** @type {string} */ to) => modules().then((/** @type {any} */ m) => m.open(to), failed);

export const saveDialog = (/** @type {import('./calls.mjs').Message} */ message) => modules().then((/** @type {any} */ m) => m.saveForm(message), failed);
