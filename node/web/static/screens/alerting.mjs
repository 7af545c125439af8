// @ts-check
// The settings card for this device's alerts, including what the browser does not allow.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { t } from '../lib/i18n.mjs';
import { changed, on } from '../model.mjs';
import { CHOICES, choose, chosen } from '../alerts/choices.mjs';
import { permission, previewForbidden } from '../alerts/notify.mjs';
import { signal } from '../alerts/signal.mjs';
import { button, choice, ruled } from '../ui/parts.mjs';

export function alertingCard() {
  const preferenceChoice = (/** @type {keyof typeof CHOICES} */ name) => choice(t(`alerting.${name}`), name, CHOICES[name].map((value) => ({ value, label: t(`alerting.${name}.${value}`) })), chosen(name),
    (/** @type {string} */ value) => { choose(name, value); changed('sound'); });
  const device = h('div', { class: 'stack', id: 'notifications' });
  const paint = () => {
    const status = permission();
    const group = previewForbidden();
    replace(device, h('p', { class: status === 'granted' ? 'quiet' : 'notice' }, status === 'granted' ? null : icon('warn'), h('span', t(`alerting.notify.${status}`))),
      status === 'default' ? button(t('alerting.ask'), () => Notification.requestPermission().then(paint)) : null,
      status === 'granted' ? [preferenceChoice('preview'), group ? h('p', { class: 'quiet' }, ruled('alerting.no_previews', group)) : null] : null);
  };
  paint();
  // The permission may be granted in the browser's own settings.
  navigator.permissions?.query({ name: 'notifications' }).then((p) => { p.onchange = paint; }, () => {});
  const limits = ['sleep', 'lock', 'touch', ...('vibrate' in navigator ? [] : ['vibration'])];
  const el = h('section', { class: 'card', id: 'alerting' }, h('h2', t('alerting.title')), h('p', { class: 'quiet' }, t('alerting.what')),
    preferenceChoice('signal'), button(t('alerting.try'), () => signal('FLASH'), /** @type {object} */ ({ iconName: 'FLASH' })), device,
    h('h3', t('alerting.limits')), h('ul', { class: 'why-facts' }, limits.map((x) => h('li', t(`alerting.limit.${x}`)))));
  return { el, leave: on('policy', paint) };
}
