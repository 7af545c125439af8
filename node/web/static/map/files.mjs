// @ts-check
// The node's map files: which are shown, adding and removing; and what else lies
// on the map.
import * as api from '../lib/api.mjs';
import { h, replace } from '../lib/dom.mjs';
import { bytes, has, t } from '../lib/i18n.mjs';
import * as text from '../lib/text.mjs';
import { choice, dialog, errorText, progress } from '../ui/parts.mjs';
import { hasWebGL2 } from './base.mjs';
import { confirm, errorLine, key, mapIcon, say } from './keys.mjs';
import { look } from './things.mjs';

/**
 * @typedef {{name: string, size: number, tag: string, kind: string, min_zoom: number, max_zoom: number, bounds: number[],
 *   attribution?: string, layers?: string[], removable: boolean, problem?: string}} MapFile
 */

const pathOf = (/** @type {string} */ name) => `/maps/${encodeURIComponent(name)}`;

/** @param {any} e */
const why = (e) => (has(`map.refused.${e?.code}`) ? t(`map.refused.${e.code}`) : errorText(e));

/**
 * Adds a map from a file of this device, or of a message. It may take long, so it
 * has no time limit.
 * @type {(name: string, from: File | string, onprogress?: (sent: number) => void) => {done: Promise<MapFile>, abort: () => void}}
 */
function add(name, from, onprogress = () => {}) {
  const xhr = new XMLHttpRequest();
  const done = new Promise((resolve, reject) => {
    xhr.open('POST', `/v1${pathOf(name)}${typeof from === 'string' ? `?message=${encodeURIComponent(from)}` : ''}`);
    xhr.setRequestHeader('X-Outrider', '1');
    xhr.responseType = 'json';
    xhr.upload.onprogress = (e) => onprogress(e.loaded);
    xhr.onabort = () => reject(new api.ApiError(0, 'aborted'));
    xhr.onerror = () => reject(new api.ApiError(0, 'unreachable'));
    xhr.onload = () => {
      const e = xhr.response?.error ?? {};
      if (xhr.status === 201) resolve(xhr.response);
      else reject(new api.ApiError(xhr.status, e.code ?? `http_${xhr.status}`, e.message, e.hint));
    };
    xhr.send(typeof from === 'string' ? null : from);
  });
  return { done, abort: () => xhr.abort() };
}

/** Asks whether the file of a message shall become a map of the node. @type {(m: any, added: (file: MapFile) => void) => void} */
export function askToUse(m, added) {
  confirm({ title: t('file.use_as_map'), words: t('map.use_sure', { name: text.label(m.file.name, 100) }), yes: t('file.use_as_map'), kind: 'primary', why, act: () => add(m.file.name, m.id).done.then(added) });
}

/** @type {(m: MapFile, on: {show: () => void, toggle: () => void, remove: () => void}) => HTMLElement} */
function row(m, on) {
  const name = text.label(m.name.replace(/\.pmtiles$/i, ''), 100);
  const small = (/** @type {string} */ sign, /** @type {string} */ words, /** @type {() => void} */ onclick) => h('button', { type: 'button', class: 'icon-button', 'data-act': sign, 'aria-label': words, title: words, onclick }, mapIcon(sign));
  return h('li', { class: 'map-file' },
    h('label', m.problem ? mapIcon('warn') : h('input', { type: 'checkbox', checked: !look.hidden.has(m.name), onchange: on.toggle }),
      h('span', h('bdi', { class: 'strong' }, name), h('span', { class: 'quiet' }, m.problem ? t('map.file_bad') : `${t(`map.file.${m.kind}`)} · ${bytes(m.size)}`))),
    m.problem ? null : small('fit', t('map.file_show', { name }), on.show), m.removable ? small('remove', t('map.file_remove', { name }), on.remove) : null);
}

/**
 * @param {import('./things.mjs').Things} things
 * @param {{paint: () => void, show: (file: MapFile) => void}} map
 */
export function layersDialog(things, map) {
  let stop = () => {};
  const d = dialog(t('map.layers'), { cls: 'map-dialog', onclose: () => stop() });
  const [list, error, going] = [h('ul', { class: 'map-files', id: 'map-files' }), errorLine(), h('div', { class: 'map-going' })];
  const paint = () => replace(list, things.files.length ? things.files.map((m) => row(m, {
    show: () => { d.close(); map.show(m); },
    toggle: () => { if (!look.hidden.delete(m.name)) look.hidden.add(m.name); map.paint(); },
    remove: () => confirm({
      title: t('map.delete'), words: t('map.file_remove_sure', { name: text.label(m.name, 100) }), yes: t('map.delete'), kind: 'danger', why,
      act: () => api.call('DELETE', pathOf(m.name)).then(() => things.askFiles()).then(paint),
    }),
  })) : h('li', { class: 'quiet' }, t('map.no_files')));
  const upload = async (/** @type {File} */ file) => {
    replace(error);
    // A node that refuses in the middle of an upload is not always heard, so it is asked first.
    const refusal = await api.call('POST', `${pathOf(file.name)}?fits=${file.size}`).catch((e) => e);
    if (refusal) return say(error, why(refusal));
    if (await file.slice(0, 7).text() !== 'PMTiles') return say(error, why({ code: 'bad_request' }));
    const bar = progress(0, file.size, t('map.file_add'));
    const { done, abort } = add(file.name, file, (sent) => { bar.value = sent; });
    [stop, pick.hidden] = [abort, true];
    replace(going, bar, key('stop', t('map.stop'), abort));
    await done.then((m) => { d.close(); map.show(m); }, (e) => { if (e.code !== 'aborted') say(error, why(e)); });
    pick.hidden = false;
    return replace(going);
  };
  const input = h('input', { type: 'file', id: 'map-upload', hidden: true, onchange: () => { if (input.files[0]) upload(input.files[0]); input.value = ''; } });
  const pick = key('plus', t('map.file_add'), () => input.click(), { class: 'button wide' });
  replace(d.body, hasWebGL2() ? null : h('p', { class: 'notice' }, t('map.no_webgl')), list, error, going, pick, input, h('p', { class: 'quiet map-help' }, t('map.file_help')),
    choice(t('map.grid_lines'), 'map-grid', [{ value: 'on', label: t('map.on') }, { value: 'off', label: t('map.off') }], look.grid ? 'on' : 'off', (/** @type {string} */ v) => { look.grid = v === 'on'; map.paint(); }),
    choice(t('map.tracks'), 'map-tracks', [{ value: '1', label: t('map.for_1h') }, { value: '8', label: t('map.for_8h') }, { value: '0', label: t('map.off') }], String(look.trackHours),
      (/** @type {string} */ v) => { look.trackHours = Number(v); things.askTracks(); }),
    h('a', { class: 'button wide', href: '/v1/picture?format=kml', download: 'map.kml' }, mapIcon('download'), h('span', t('map.export'))));
  paint();
}
