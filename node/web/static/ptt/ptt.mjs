// @ts-check
// Entry point of push-to-talk, loaded when the first channel ("net") is switched on. See
// media/ptt/DESIGN.md.
import { replace } from '../lib/dom.mjs';
import { addWords, t } from '../lib/i18n.mjs';
import { changed, on, state } from '../model.mjs';
import { styles } from '../ui/parts.mjs';
import { kept, pttModules } from '../voice/nets.mjs';
import { followHeadset } from './keys.mjs';
import { choose, closeAll, MOST_NETS, nets, now, open } from './nets.mjs';
import { loadCodec } from './opus.mjs';
import { paintBar, panel } from './panel.mjs';
import { canSound } from './sound.mjs';

export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('ptt-styles', new URL('./ptt.css', import.meta.url).pathname),
  loadCodec(),
]);

/**
 * Switches a group's channel on, if the browser can play it.
 * @param {string} to
 * @param {(words: string) => void} showError gets the reason for a refusal, or ''
 */
export function switchOn(to, showError) {
  const problem = !isSecureContext ? t('voice.insecure') : !canSound() ? t('net.old_browser') : nets.size >= MOST_NETS ? t('net.refused.full') : '';
  showError(problem);
  if (!problem) choose(to, true);
}

export const resume = () => { if (canSound()) kept.on.slice(-MOST_NETS).forEach((to) => open(to, false)); };

export const pause = closeAll;

/** @type {{place: HTMLElement, net: import('./net.mjs').Net, before: Node[], paint: () => void} | null} */
let shown = null;

function paint() {
  const { place, to } = state.netPlace ?? {};
  const net = nets.get(to);
  if (shown && (shown.place !== place || shown.net !== net)) {
    const focused = shown.place.contains(document.activeElement);
    replace(shown.place, shown.before).classList.remove('on');
    if (focused) document.getElementById('net-key')?.focus();
    shown = null;
  }
  if (net && !shown) {
    const focused = ['net-key', 'net-on', 'compose-net'].includes(document.activeElement?.id ?? '');
    shown = { place, net, before: [...place.childNodes], paint: panel(place, net) };
    place.classList.add('on');
    Object.assign(now, { chosen: to, alert: false });
    if (focused) place.querySelector('#net-talk').focus();
  }
  shown?.paint();
  paintBar();
  followHeadset();
}

on(['nets', 'conversations'], paint);
// the language may have changed
on('route', () => { if (nets.size > 0) pttModules().then(() => changed('nets'), () => {}); });
