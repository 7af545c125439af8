// @ts-check
// The node's map files: which are shown, adding and removing; and what else lies
// on the map.
import * as api from '../lib/api.mjs';
import { h, replace } from '../lib/dom.mjs';
import { bytes, has, t } from '../lib/i18n.mjs';
import * as text from '../lib/text.mjs';
import { changed, on } from '../model.mjs';
import { announce, choice, dialog, errorText, progress } from '../ui/parts.mjs';
import { hasWebGL2 } from './base.mjs';
import { confirm, errorLine, key, mapIcon, say } from './keys.mjs';
import { chatLayers, closeLayer, keyOf, layerOf, titleOf } from './layers.mjs';
import { look } from './things.mjs';
import { addFile, addMessage, giveUp, pathOf, upload } from './upload.mjs';

/**
 * @typedef {{name: string, size: number, tag: string, kind: string, min_zoom: number, max_zoom: number, bounds: number[],
 *   attribution?: string, layers?: string[], removable: boolean, problem?: string, message?: string, expires?: string}} MapFile message: of a layer from a chat
 */

/** @param {any} e */
export const why = (e) => (has(`map.refused.${e?.code}`) ? t(`map.refused.${e.code}`, { cause: text.label(String(e.message).replace(/^this [^:]+: /, ''), 300) }) : errorText(e));

/** Asks whether the file of a message shall become a map of the node. @type {(m: any, added: (file: MapFile) => void) => void} */
export function askToUse(m, added) {
  confirm({ title: t('file.use_as_map'), words: t('map.use_sure', { name: text.label(m.file.name, 100) }), yes: t('file.use_as_map'), kind: 'primary', why, act: () => addMessage(m.file.name, m.id).then(added) });
}

/** @type {(m: MapFile, acts: {show: () => void, toggle: () => void, remove: () => void}) => HTMLElement} */
function row(m, acts) {
  const [name, skipped] = [titleOf(m), layerOf(m)?.skipped];
  const facts = [t(`map.file.${m.message ? 'private' : m.kind}`), bytes(m.size), skipped && t('map.skipped', { n: skipped })].filter(Boolean).join(' · ');
  const small = (/** @type {string} */ sign, /** @type {string} */ words, /** @type {() => void} */ onclick) => h('button', { type: 'button', class: 'icon-button', 'data-act': sign, 'aria-label': words, title: words, onclick }, mapIcon(sign));
  return h('li', { class: 'map-file' },
    h('label', m.problem ? mapIcon('warn') : h('input', { type: 'checkbox', checked: !look.hidden.has(keyOf(m)), onchange: acts.toggle }),
      h('span', h('bdi', { class: 'strong' }, name), h('span', { class: 'quiet' }, m.problem ? t('map.file_bad') : facts))),
    m.problem ? null : small('fit', t('map.file_show', { name }), acts.show), m.removable ? small('remove', t('map.file_remove', { name }), acts.remove) : null);
}

/**
 * @param {import('./things.mjs').Things} things
 * @param {{paint: () => void, show: (file: MapFile) => void}} map
 */
export function layersDialog(things, map) {
  let open = true;
  const d = dialog(t('map.layers'), { cls: 'map-dialog', onclose: () => { open = false; upload.error = null; off(); } });
  const [list, error, going] = [h('ul', { class: 'map-files', id: 'map-files' }), errorLine(), h('div', { class: 'map-going' })];
  const files = () => [...chatLayers(), ...things.files];
  const close = (/** @type {string} */ message) => { closeLayer(message); paint(); map.paint(); };
  /** @type {() => void} */
  const paint = () => replace(list, files().length ? files().map((m) => row(m, {
    show: () => { d.close(); map.show(m); },
    toggle: () => { if (!look.hidden.delete(keyOf(m))) look.hidden.add(keyOf(m)); map.paint(); },
    remove: () => (m.message ? close(m.message) : confirm({
      title: t('map.delete'), words: t('map.file_remove_sure', { name: text.label(m.name, 100) }), yes: t('map.delete'), kind: 'danger', why,
      act: () => api.call('DELETE', pathOf(m.name)).then(() => things.askFiles()).then(paint),
    })),
  })) : h('li', { class: 'quiet' }, t('map.no_files')));
  const bar = progress(0, 1, t('map.file_add'));
  const said = h('p', { class: 'quiet', role: 'status' });
  const stopKey = key('stop', t('map.stop'), async () => {
    await giveUp(upload.going?.name ?? things.begun?.name ?? '').catch((e) => say(error, why(e)));
    await things.askFiles();
    paintUpload();
  }, { id: 'map-upload-stop' });
  const paintUpload = () => {
    const u = upload.going ?? things.begun;
    [going.hidden, pick.hidden] = [!u, Boolean(upload.going)];
    if (upload.error) say(error, why(upload.error));
    else replace(error);
    if (!u) return;
    Object.assign(bar, { max: u.size || 1, value: u.have });
    const words = t(!upload.going ? 'map.file_stopped' : upload.going.waits ? 'map.file_waits' : u.have === u.size ? 'map.file_converting' : 'map.file_going', { name: text.label(u.name, 100), size: bytes(u.size) });
    if (said.textContent !== words) replace(said, words);
  };
  const send = async (/** @type {File} */ file) => {
    const m = await addFile(file);
    await things.askFiles();
    if (!m) changed('map-upload');
    else if (open) {
      d.close();
      map.show(m);
    } else announce(t('map.file_added', { name: text.label(m.name, 100) }));
  };
  replace(going, said, bar, stopKey);
  const off = on('map-upload', () => { paintUpload(); if (!upload.going) paint(); });
  const input = h('input', { type: 'file', id: 'map-upload', hidden: true, onchange: () => { if (input.files[0]) send(input.files[0]); input.value = ''; } });
  const pick = key('plus', t('map.file_add'), () => input.click(), { class: 'button wide' });
  replace(d.body, hasWebGL2() ? null : h('p', { class: 'notice' }, t('map.no_webgl')), list, error, going, pick, input, h('p', { class: 'quiet map-help' }, t('map.file_help')),
    choice(t('map.grid_lines'), 'map-grid', [{ value: 'on', label: t('map.on') }, { value: 'off', label: t('map.off') }], look.grid ? 'on' : 'off', (/** @type {string} */ v) => { look.grid = v === 'on'; map.paint(); }),
    choice(t('map.tracks'), 'map-tracks', [{ value: '1', label: t('map.for_1h') }, { value: '8', label: t('map.for_8h') }, { value: '0', label: t('map.off') }], String(look.trackHours),
      (/** @type {string} */ v) => { look.trackHours = Number(v); things.askTracks(); }),
    h('a', { class: 'button wide', href: '/v1/picture?format=kml', download: 'map.kml' }, mapIcon('download'), h('span', t('map.export'))));
  paint();
  paintUpload();
  things.askFiles().then(() => changed('map-upload'));
}
