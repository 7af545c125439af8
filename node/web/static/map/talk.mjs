// @ts-check
// The talk button on the map, while push-to-talk is on. It speaks on the channel that was used last.
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { conversationIn, on } from '../model.mjs';
import { nameText } from '../ui/parts.mjs';
import { kept } from '../voice/nets.mjs';
import { mapIcon } from './keys.mjs';

/** Returns a function that ends it. @param {HTMLElement} parent */
export function addTalkButton(parent) {
  const place = parent.appendChild(h('div', { class: 'map-talk' }));
  let shown = '';
  const paint = async () => {
    if (!shown && kept.on.length === 0) return;
    const [{ holdable }, { maySpeak, nets, now }] = await Promise.all([import('../ptt/keys.mjs'), import('../ptt/nets.mjs')]);
    const net = nets.get(now.chosen);
    const to = net && maySpeak(net) ? net.to : '';
    if (to !== shown) {
      shown = to;
      const name = nameText(conversationIn(to)?.with);
      replace(place, to && h('button', { type: 'button', class: 'button primary', id: 'map-talk', 'aria-label': `${t('net.hold')}: ${name}` }, mapIcon('talk'), h('bdi', name)));
      if (to) holdable(place.firstChild, to);
    }
    place.firstElementChild?.setAttribute('aria-pressed', String(now.turn?.held === true));
  };
  paint();
  return on('nets', paint);
}
