// The one line at the top that says what the network looks like from here, or
// that the node itself does not answer.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { ago, clock, fullTime, t, until } from '../lib/i18n.mjs';
import { on, poke, state } from '../model.mjs';
import { addToBar, post, removeFromBar } from './notices.mjs';
import { aged, button, linkButton } from './parts.mjs';

const when = (time) => (until(time) < 20 * 3600 ? clock(time) : fullTime(time));

export function banner() {
  const words = h('p', { class: 'banner-words', role: 'status', id: 'banner-words' });
  const el = h('div', { class: 'banner', id: 'banner' }, words);
  const silence = h('p', { class: 'sound-hint silence', role: 'status', id: 'silence' });
  const paint = () => {
    const [kind, content] = say();
    el.className = `banner ${kind}${state.outdated ? ' outdated' : ''}`;
    el.dataset.state = kind;
    replace(words, content);
    const b = state.banner;
    replace(silence, b?.silent_until ? [icon('muted'), h('span', t(b.silent_all ? 'banner.silent' : 'banner.silent_some', { time: when(b.silent_until) }))] : null);
    el.querySelector('.banner-action')?.remove();
    const action = state.connection === 'down' ? awayAction()
      : state.outdated ? button(t('banner.reload'), () => location.reload(), { kind: 'banner-action' }) : null;
    if (action) el.append(action);
    const rank = kind === 'down' ? kind : state.outdated ? 'outdated' : kind === 'alone' && !b.silent_until ? kind : 'network';
    post(el, rank, rank === 'network' ? [] : [{ key: 'node', words: words.textContent, open: action && (() => action.click()) }]);
    post(silence, b?.silent_until ? 'silence' : '', [{ key: 'silence', words: silence.textContent }]);
  };
  const stop = on(['status', 'connection', 'session'], paint);
  addToBar(silence, el);
  paint();
  return { leave: () => { stop(); [el, silence].forEach(removeFromBar); } };
}

export const unlockButton = () => linkButton(t('banner.unlock'), '/c/?locked', { kind: 'banner-action' });

const awayAction = () => (state.nodeLocked ? unlockButton() : button(t('error.try_again'), poke, { kind: 'banner-action' }));

function say() {
  const b = state.banner;
  if (state.connection === 'down') return ['down', [icon('warn'), h('span', t(state.nodeLocked ? 'banner.locked' : 'banner.down'), ' ', state.copiedAt && aged(state.copiedAt, (time) => t('banner.copy', { ago: ago(time) })))]];
  if (!b) return ['connecting', [icon('node'), h('span', t('banner.connecting'))]];
  const kind = ['alone', 'contact', 'core'].includes(b.state) ? b.state : 'alone';
  const n = Number(b.contacts) || 0;
  return [kind, [
    icon(kind), h('span', t(`banner.${kind}`, { n }),
      kind !== 'core' && b.core_last ? [' · ', aged(b.core_last, (time) => t('banner.core_last', { ago: ago(time) }))] : null,
      state.connection === 'polling' ? [' · ', t('banner.polling')] : null,
      state.outdated ? [' · ', t('banner.outdated')] : null),
  ]];
}
