// @ts-check
// The number of open emergencies and MEDEVACs, on the Reports tab.
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { on } from '../model.mjs';
import { badgeText } from '../ui/parts.mjs';
import { emergencies } from './list.mjs';

/** Keeps the number current until the returned function is called. */
export function followOpenCount() {
  const badge = h('span', { class: 'nav-badge', id: 'reports-badge' });
  const paint = () => {
    const count = emergencies().filter((row) => row.state === 'open').length;
    replace(badge, h('span', { 'aria-hidden': 'true' }, badgeText(count)), h('span', { class: 'vh' }, t('reports.badge', { count })));
    if (count) document.querySelector('[data-nav="reports"] .nav-icon')?.append(badge);
    else badge.remove();
  };
  paint();
  return on('reports', paint);
}
