// Appearance, language, keyboard, and the user's account.
import { h } from '../lib/dom.mjs';
import { currentLanguage, LANGUAGES, t } from '../lib/i18n.mjs';
import { state } from '../model.mjs';
import { accountCards } from './account.mjs';
import { button, choice, linkButton } from './parts.mjs';
import { help } from './help.mjs';
import { policyCard } from './policy.mjs';
import { alertingCard } from '../screens/alerting.mjs';
import { headBelowMore } from '../screens/more.mjs';

const THEMES = ['auto', 'day', 'night', 'red'];

export function settingsView({ onlanguage, onlogout }) {
  const theme = document.documentElement.dataset.themeChoice ?? 'auto';
  const setTheme = (v) => dispatchEvent(new CustomEvent('outrider:theme', { detail: v }));
  const alerting = alertingCard();
  const el = h('section', { class: 'page settings' }, headBelowMore(t('settings.title')),
    h('section', { class: 'card' },
      choice(t('settings.theme'), 'theme', THEMES.map((x) => ({ value: x, label: t(`settings.theme.${x}`), icon: x })), theme, setTheme),
      h('p', { class: 'quiet' }, t('settings.theme.note'))),
    h('section', { class: 'card' },
      choice(t('settings.language'), 'language', LANGUAGES.map((l) => ({ value: l.code, label: l.name })), currentLanguage(), onlanguage),
      h('p', { class: 'quiet' }, t('settings.language.note'))),
    alerting.el, accountCards({ onlogout }), policyCard(),
    h('section', { class: 'card' }, h('h2', t('more.admin')), h('div', { class: 'actions' }, linkButton(t('door.config'), '/c/#config', { id: 'more-config' }),
      !state.status?.has_admin && linkButton(t('settings.become_admin'), `/c/${location.search}#admin`, { id: 'become-admin' }))),
    h('section', { class: 'card' }, h('h2', t('settings.keys')), button(t('settings.keys_show'), help)),
    h('section', { class: 'card' }, h('h2', t('settings.handbook')), h('p', { class: 'quiet' }, t('settings.handbook.note')),
      h('a', { class: 'button', href: '/handbook/', target: '_blank' }, t('settings.handbook_open'))));
  return { el, leave: alerting.leave };
}
