// @ts-check
// MIL-STD-2525 symbols for Cursor-on-Target (CoT) types. The milsymbol library supplies drawing
// instructions, from which this module builds SVG elements.
import { svg } from '../lib/dom.mjs';
import { theme } from './base.mjs';
import { milsymbol } from './libraries.mjs';

const SIZE = 26; // the height of a symbol's frame, in pixels
const MAX_CACHED = 500;
const RETRY_MS = 15000;

/** @type {any} */
let library = null;
let loadStartedAt = -Infinity;
/** @type {Map<string, SVGElement>} */
const cache = new Map();
/** Callbacks to run once the library has loaded. */
export const waiting = new Set();

/**
 * Returns the 2525C symbol code of a CoT type, or '' if it has none: a-f-G-U-C-I is
 * SFGPUCI--------.
 * @param {string} type
 */
export function codeOf(type) {
  const [, affiliation, dimension, functionCode] = /^a-([puafnshjko])-([PAGSUFX])((?:-[A-Z0-9](?=-|$))*)/.exec(type) ?? [];
  if (!affiliation) return '';
  const role = functionCode.replaceAll('-', '').slice(0, 6);
  return `S${affiliation.toUpperCase()}${dimension}P${role.padEnd(6, '-')}${dimension === 'G' && role[0] === 'I' ? 'H' : '-'}----`;
}

/** @type {(step: any, outer: any) => any} */
function toSVG(instruction, options) {
  if (Array.isArray(instruction)) return instruction.map((s) => toSVG(s, options));
  const paint = {
    fill: instruction.fill === false ? 'none' : instruction.fill, 'fill-opacity': instruction.fillopacity, stroke: instruction.stroke === false ? 'none' : instruction.stroke,
    'stroke-width': instruction.stroke === undefined ? null : (instruction.non_scaling_stroke || 1) * (instruction.strokewidth || options.strokeWidth), 'stroke-dasharray': instruction.strokedasharray, 'stroke-linejoin': instruction.linecap,
  };
  const group = (/** @type {string} */ transform) => svg('g', { ...paint, transform }, toSVG(instruction.draw, options));
  switch (instruction.type) {
    case 'path': return svg('path', { ...paint, d: instruction.d });
    case 'circle': return svg('circle', { ...paint, cx: instruction.cx, cy: instruction.cy, r: instruction.r });
    case 'text': return svg('text', { ...paint, class: 'symbol-text', x: instruction.x, y: instruction.y, 'text-anchor': instruction.textanchor, 'font-size': instruction.fontsize, 'font-weight': instruction.fontweight, 'dominant-baseline': instruction.alignmentBaseline }, instruction.text);
    case 'translate': return group(`translate(${instruction.x} ${instruction.y})`);
    case 'rotate': return group(`rotate(${instruction.degree} ${instruction.x} ${instruction.y})`);
    case 'scale': return group(`scale(${instruction.factor})`);
    default: return null;
  }
}

/** @param {string} code */
function drawSymbol(code) {
  // In the red theme, only the frame's shape shows the affiliation.
  const options = theme() === 'red' ? { monoColor: '#ff0000', outlineColor: '#000000', outlineWidth: 8, strokeWidth: 6 } : { outlineColor: '#ffffff', outlineWidth: 3, strokeWidth: 5 };
  let symbol = new library.Symbol(code, options);
  // Shorten the code until it names a symbol that the library knows.
  for (let n = 9; n >= 4 && !symbol.isValid(); n--) symbol = new library.Symbol(code.slice(0, n).padEnd(10, '-') + code.slice(10), options);
  return svg('g', { class: 'symbol', 'data-code': code, transform: `scale(${SIZE / 100}) translate(-100 -100)` }, toSVG(symbol.drawInstructions, options));
}

/**
 * Returns a CoT type's symbol, centred on (0, 0). Returns null if the type has none or the library
 * is still loading.
 * @param {string} type
 */
export function symbolOf(type) {
  const code = codeOf(type);
  if (code && !library && performance.now() - loadStartedAt > RETRY_MS) {
    loadStartedAt = performance.now();
    // If the library fails to load, the map keeps its plain marks.
    milsymbol().then((ms) => { library = ms; waiting.forEach((fn) => fn()); }, () => {});
  }
  if (!code || !library) return null;
  const key = code + theme();
  if (cache.size >= MAX_CACHED) cache.clear();
  if (!cache.has(key)) cache.set(key, drawSymbol(code));
  return cache.get(key)?.cloneNode(true) ?? null;
}

/** Returns a value that changes whenever symbols must be redrawn. */
export const symbolsLook = () => Boolean(library) && theme();
