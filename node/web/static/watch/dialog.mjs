// @ts-check
// Starts and ends a watch.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { t } from '../lib/i18n.mjs';
import { forbidden } from '../model.mjs';
import { dialog } from '../ui/parts.mjs';
import { duty } from './load.mjs';
import { beginWatch, endWatch } from './watch.mjs';

export { prepare } from './watch.mjs';

const points = (/** @type {string[][]} */ ...rows) => h('ul', { class: 'watch-points' }, rows.map((row) => h('li', icon(row[0]), h('span', row[1]))));

export function open() {
  const { body, close } = dialog(t('more.watch'), { cls: 'watch-dialog' });
  const toggle = () => {
    (duty.watcher ? endWatch : beginWatch)();
    close();
  };
  replace(body,
    points(['eye', t('watch.does.screen')], ['warn', t('watch.does.alarm')], ['lock', t(forbidden('watch') ? 'watch.does.stop' : 'watch.does.lock')]),
    h('button', { type: 'button', class: 'button primary wide', id: 'watch-toggle', onclick: toggle }, t(duty.watcher ? 'watch.end' : 'watch.begin')));
}
