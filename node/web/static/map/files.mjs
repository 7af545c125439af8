// @ts-check
// The map's Layers dialog: shows, hides, adds, shares and removes map files, and sets the grid,
// track and bearing options.
import * as api from '../lib/api.mjs';
import { h, replace } from '../lib/dom.mjs';
import { bytes, has, t } from '../lib/i18n.mjs';
import * as text from '../lib/text.mjs';
import { changed, forbidden, on } from '../model.mjs';
import { announce, choice, dialog, errorText, progress } from '../ui/parts.mjs';
import { hasWebGL2 } from './base.mjs';
import { bearingFields } from './bearings.mjs';
import { confirm, errorLine, key, mapIcon, say } from './keys.mjs';
import { chatLayers, closeLayer, keyOf, layerOf, titleOf } from './layers.mjs';
import { sendFileDialog } from './sendfile.mjs';
import { look } from './things.mjs';
import { addFile, addMessage, giveUp, pathOf, upload } from './upload.mjs';

/**
 * @typedef {{name: string, size: number, tag: string, kind: string, min_zoom: number, max_zoom: number, bounds: number[],
 *   attribution?: string, layers?: string[], removable: boolean, problem?: string, message?: string, expires?: string, sender?: string, own?: boolean}} MapFile
 *   message: set for a layer from a chat; sender and own: set if it was shared as a layer
 */

/**
 * Returns the text for an error from a map file request.
 * @param {any} e
 */
export const why = (e) => (has(`map.refused.${e?.code}`) ? t(`map.refused.${e.code}`, { cause: text.label(String(e.message).replace(/^this [^:]+: /, ''), 300) }) : errorText(e));

/**
 * Asks whether to add a message's file to the node's maps, and does so.
 * @type {(m: any, added: (file: MapFile) => void) => void}
 */
export function askToUse(m, added) {
  confirm({ title: t('file.use_as_map'), words: t('map.use_sure', { name: text.label(m.file.name, 100) }), yes: t('file.use_as_map'), kind: 'primary', why, act: () => addMessage(m.file.name, m.id).then(added) });
}

/** @type {(m: MapFile, acts: {show: () => void, toggle: () => void, share: () => void, keep: () => void, remove: () => void}) => HTMLElement} */
function row(m, actions) {
  const name = titleOf(m);
  const skipped = layerOf(m)?.skipped;
  const facts = [m.sender ? t('map.by', { name: m.sender }) : t(`map.file.${m.message ? 'private' : m.kind}`), bytes(m.size), skipped && t('map.skipped', { n: skipped })].filter(Boolean).join(' · ');
  const smallButton = (/** @type {string} */ sign, /** @type {string} */ words, /** @type {() => void} */ onclick) => h('button', { type: 'button', class: 'icon-button', 'data-act': sign, 'aria-label': words, title: words, onclick }, mapIcon(sign));
  return h('li', { class: 'map-file' },
    h('label', m.problem ? mapIcon('warn') : h('input', { type: 'checkbox', checked: !look.hidden.has(keyOf(m)), onchange: actions.toggle }),
      h('span', h('bdi', { class: 'strong' }, name), h('span', { class: 'quiet' }, m.problem ? t('map.file_bad') : facts))),
    m.problem || !m.bounds.length ? null : smallButton('fit', t('map.file_show', { name }), actions.show),
    m.problem || forbidden('files') ? null : m.message ? smallButton('download', t('map.file_keep', { name }), actions.keep) : smallButton('share', t('map.file_share', { name }), actions.share),
    m.removable ? smallButton('remove', t('map.file_remove', { name }), actions.remove) : null);
}

/** Returns the switch for the shapes that a layer's file hides, if there are any. @type {(m: MapFile, paint: () => void) => HTMLElement[]} */
function hiddenShapesRow(m, paint) {
  const layer = layerOf(m);
  if (!layer?.hidden?.length) return [];
  const onchange = () => {
    layer.showsHidden = !layer.showsHidden;
    paint();
  };
  return [h('li', { class: 'map-file hidden-shapes' }, h('label', h('input', { type: 'checkbox', checked: Boolean(layer.showsHidden), onchange }), h('span', t('map.hidden_shapes', { n: layer.hidden.length }))))];
}

/**
 * @param {import('./things.mjs').Things} things
 * @param {{paint: () => void, show: (file: MapFile) => void}} map
 */
export function layersDialog(things, map) {
  let open = true;
  const sheet = dialog(t('map.layers'), { cls: 'map-dialog', onclose: () => { open = false; upload.error = null; unsubscribe(); } });
  const list = h('ul', { class: 'map-files', id: 'map-files' });
  const error = errorLine();
  const uploadPanel = h('div', { class: 'map-going' });
  const files = () => [...chatLayers(things.files), ...things.files];
  const close = (/** @type {string} */ message) => { closeLayer(message); paint(); map.paint(); };
  /** @type {() => void} */
  const paint = () => replace(list, files().length ? files().flatMap((m) => [row(m, {
    show: () => { sheet.close(); map.show(m); },
    share: () => sendFileDialog(m, sheet.close),
    keep: () => askToUse({ id: m.message, file: m }, () => {
      look.hidden.add(keyOf(m));
      things.askFiles().then(paint);
    }),
    toggle: () => { if (!look.hidden.delete(keyOf(m))) look.hidden.add(keyOf(m)); map.paint(); },
    remove: () => (m.message ? close(m.message) : confirm({
      title: t('map.delete'), words: t('map.file_remove_sure', { name: text.label(m.name, 100) }), yes: t('map.delete'), kind: 'danger', why,
      act: () => api.call('DELETE', pathOf(m.name)).then(() => things.askFiles()).then(paint),
    })),
  }), ...hiddenShapesRow(m, map.paint)]) : h('li', { class: 'quiet' }, t('map.no_files')));
  const bar = progress(0, 1, t('map.file_add'));
  const status = h('p', { class: 'quiet', role: 'status' });
  const stopButton = key('stop', t('map.stop'), async () => {
    await giveUp(upload.going?.name ?? things.begun?.name ?? '').catch((e) => say(error, why(e)));
    await things.askFiles();
    paintUpload();
  }, { id: 'map-upload-stop' });
  const paintUpload = () => {
    const transfer = upload.going ?? things.begun;
    uploadPanel.hidden = !transfer;
    addButton.hidden = Boolean(upload.going);
    if (upload.error) say(error, why(upload.error));
    else replace(error);
    if (!transfer) return;
    Object.assign(bar, { max: transfer.size || 1, value: transfer.have });
    const words = t(!upload.going ? 'map.file_stopped' : upload.going.waits ? 'map.file_waits' : transfer.have === transfer.size ? 'map.file_converting' : 'map.file_going', { name: text.label(transfer.name, 100), size: bytes(transfer.size) });
    if (status.textContent !== words) replace(status, words);
  };
  const send = async (/** @type {File} */ file) => {
    const m = await addFile(file);
    await things.askFiles();
    if (!m) changed('map-upload');
    else if (open) {
      sheet.close();
      map.show(m);
    } else announce(t('map.file_added', { name: text.label(m.name, 100) }));
  };
  replace(uploadPanel, status, bar, stopButton);
  const unsubscribe = on(['map-upload', 'map-layers'], () => { paintUpload(); if (!upload.going) paint(); });
  const input = h('input', { type: 'file', id: 'map-upload', hidden: true, onchange: () => { if (input.files[0]) send(input.files[0]); input.value = ''; } });
  const addButton = key('plus', t('map.file_add'), () => input.click(), { class: 'button wide' });
  replace(sheet.body, hasWebGL2() ? null : h('p', { class: 'notice' }, t('map.no_webgl')), list, error, uploadPanel, addButton, input, h('p', { class: 'quiet map-help' }, t('map.file_help')),
    choice(t('map.grid_lines'), 'map-grid', [{ value: 'on', label: t('map.on') }, { value: 'off', label: t('map.off') }], look.grid ? 'on' : 'off', (/** @type {string} */ v) => { look.grid = v === 'on'; map.paint(); }),
    choice(t('map.tracks'), 'map-tracks', [{ value: '1', label: t('map.for_1h') }, { value: '8', label: t('map.for_8h') }, { value: '0', label: t('map.off') }], String(look.trackHours),
      (/** @type {string} */ v) => { look.trackHours = Number(v); things.askTracks(); }),
    bearingFields(map.paint),
    h('a', { class: 'button wide', href: '/v1/picture?format=kml', download: 'map.kml' }, mapIcon('download'), h('span', t('map.export'))));
  paint();
  paintUpload();
  things.askFiles().then(() => changed('map-upload'));
}
