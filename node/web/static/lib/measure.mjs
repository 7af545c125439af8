// @ts-check
// The size of text in the device's font, for pictures that place text themselves.
// A canvas ignores font-variant-numeric, so the measured text needs the value "normal".
import { h } from './dom.mjs';
import { label } from './text.mjs';

/** @typedef {{size: number, weight: number}} Font the page's font family at a size in px */

const context = /** @type {CanvasRenderingContext2D} */ (/** @type {HTMLCanvasElement} */ (h('canvas')).getContext('2d'));

/** @param {string} text @param {Font} font */
function measure(text, { size, weight }) {
  context.font = `${weight} ${size}px ${getComputedStyle(document.body).fontFamily}`;
  return context.measureText(text);
}

/** @param {string} text @param {Font} font */
export const textWidth = (text, font) => measure(text, font).width;

/**
 * The height of a line, and the distance from its top to its baseline. Both include
 * a margin, because a browser rounds a font's metrics again when it scales a picture.
 * @param {Font} font
 */
export function lineBox(font) {
  const metrics = measure('x', font);
  const ascent = metrics.fontBoundingBoxAscent ?? 1.1 * font.size; // Firefox before 116 does not tell
  const descent = metrics.fontBoundingBoxDescent ?? 0.3 * font.size;
  return { baseline: ascent + 1, height: ascent + descent + 2 };
}

/**
 * The text, shortened with an ellipsis until it is at most width px wide.
 * @param {string} text @param {number} width @param {Font} font
 */
export function fit(text, width, font) {
  let shortened = text;
  for (let length = [...text].length - 1; length > 0 && textWidth(shortened, font) > width; length--) shortened = label(text, length);
  return shortened;
}
