// @ts-check
// Symbols of MIL-STD-2525 for CoT types. milsymbol says what to draw, and the
// elements are built here as all others are.
import { svg } from '../lib/dom.mjs';
import { theme } from './base.mjs';
import { milsymbol } from './libraries.mjs';

const SIZE = 26; // pixels of a frame's height
const KEPT = 500; // symbols
const AGAIN_MS = 15000;

/** @type {any} */
let library = null;
let asked = -Infinity;
/** @type {Map<string, SVGElement>} */
const drawn = new Map();
/** Is called when symbols can be drawn. */
export const waiting = new Set();

/**
 * The code of 2525C for a CoT type, '' when it has none: a-f-G-U-C-I is SFGPUCI--------.
 * @param {string} type
 */
export function codeOf(type) {
  const [, side, where, what] = /^a-([puafnshjko])-([PAGSUFX])((?:-[A-Z0-9](?=-|$))*)/.exec(type) ?? [];
  if (!side) return '';
  const role = what.replaceAll('-', '').slice(0, 6);
  return `S${side.toUpperCase()}${where}P${role.padEnd(6, '-')}${where === 'G' && role[0] === 'I' ? 'H' : '-'}----`;
}

/** @type {(step: any, outer: any) => any} */
function element(step, outer) {
  if (Array.isArray(step)) return step.map((s) => element(s, outer));
  const paint = {
    fill: step.fill === false ? 'none' : step.fill, 'fill-opacity': step.fillopacity, stroke: step.stroke === false ? 'none' : step.stroke,
    'stroke-width': step.stroke === undefined ? null : (step.non_scaling_stroke || 1) * (step.strokewidth || outer.strokeWidth), 'stroke-dasharray': step.strokedasharray, 'stroke-linejoin': step.linecap,
  };
  const group = (/** @type {string} */ transform) => svg('g', { ...paint, transform }, element(step.draw, outer));
  switch (step.type) {
    case 'path': return svg('path', { ...paint, d: step.d });
    case 'circle': return svg('circle', { ...paint, cx: step.cx, cy: step.cy, r: step.r });
    case 'text': return svg('text', { ...paint, class: 'symbol-text', x: step.x, y: step.y, 'text-anchor': step.textanchor, 'font-size': step.fontsize, 'font-weight': step.fontweight, 'dominant-baseline': step.alignmentBaseline }, step.text);
    case 'translate': return group(`translate(${step.x} ${step.y})`);
    case 'rotate': return group(`rotate(${step.degree} ${step.x} ${step.y})`);
    case 'scale': return group(`scale(${step.factor})`);
    default: return null;
  }
}

/** @param {string} code */
function make(code) {
  // In red light the frame's shape alone tells the side.
  const options = theme() === 'red' ? { monoColor: '#ff0000', outlineColor: '#000000', outlineWidth: 8, strokeWidth: 6 } : { outlineColor: '#ffffff', outlineWidth: 3, strokeWidth: 5 };
  let symbol = new library.Symbol(code, options);
  for (let n = 9; n >= 4 && !symbol.isValid(); n--) symbol = new library.Symbol(code.slice(0, n).padEnd(10, '-') + code.slice(10), options); // the nearest kind that is known
  return svg('g', { class: 'symbol', 'data-code': code, transform: `scale(${SIZE / 100}) translate(-100 -100)` }, element(symbol.drawInstructions, options));
}

/**
 * The symbol of a CoT type around 0, 0. It is null when the type has none, and
 * while the library is on its way.
 * @param {string} type
 */
export function symbolOf(type) {
  const code = codeOf(type);
  if (code && !library && performance.now() - asked > AGAIN_MS) {
    asked = performance.now();
    milsymbol().then((ms) => { library = ms; waiting.forEach((fn) => fn()); }, () => {}); // plain marks stay
  }
  if (!code || !library) return null;
  const key = code + theme();
  if (drawn.size >= KEPT) drawn.clear();
  if (!drawn.has(key)) drawn.set(key, make(code));
  return drawn.get(key)?.cloneNode(true) ?? null;
}

/** Changes when symbols look different. */
export const symbolsLook = () => Boolean(library) && theme();
