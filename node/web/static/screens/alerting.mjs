// @ts-check
// The settings of alerts on this device, with what its browser withholds.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { t } from '../lib/i18n.mjs';
import { changed, on } from '../model.mjs';
import { CHOICES, choose, chosen } from '../alerts/choices.mjs';
import { permission, previewForbidden } from '../alerts/notify.mjs';
import { signal } from '../alerts/signal.mjs';
import { button, choice, ruled } from '../ui/parts.mjs';

export function alertingCard() {
  const keys = (/** @type {keyof typeof CHOICES} */ what) => choice(t(`alerting.${what}`), what, CHOICES[what].map((value) => ({ value, label: t(`alerting.${what}.${value}`) })), chosen(what),
    (/** @type {string} */ value) => { choose(what, value); changed('sound'); });
  const device = h('div', { class: 'stack', id: 'notifications' });
  const paint = () => {
    const [may, group] = [permission(), previewForbidden()];
    replace(device, h('p', { class: may === 'granted' ? 'quiet' : 'notice' }, may === 'granted' ? null : icon('warn'), h('span', t(`alerting.notify.${may}`))),
      may === 'default' ? button(t('alerting.ask'), () => Notification.requestPermission().then(paint)) : null,
      may === 'granted' ? [keys('preview'), group ? h('p', { class: 'quiet' }, ruled('alerting.no_previews', group)) : null] : null);
  };
  paint();
  navigator.permissions?.query({ name: 'notifications' }).then((p) => { p.onchange = paint; }, () => {}); // it may be given in the browser's own settings
  const limits = ['sleep', 'lock', 'touch', ...('vibrate' in navigator ? [] : ['vibration'])];
  const el = h('section', { class: 'card', id: 'alerting' }, h('h2', t('alerting.title')), h('p', { class: 'quiet' }, t('alerting.what')),
    keys('signal'), button(t('alerting.try'), () => signal('FLASH'), /** @type {object} */ ({ iconName: 'FLASH' })), device,
    h('h3', t('alerting.limits')), h('ul', { class: 'why-facts' }, limits.map((x) => h('li', t(`alerting.limit.${x}`)))));
  return { el, leave: on('policy', paint) };
}
