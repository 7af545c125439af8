// @ts-check
// Builds the MapLibre style that draws map files in a theme. The style refers to no fonts or
// sprites that would need fetching: labels use the device's own font.

/** @typedef {import('./files.mjs').MapFile} MapFile */

/** @type {Record<string, Record<string, string>>} */
const PALETTES = {
  day: { land: '#f3f1e9', wood: '#cfe2c0', field: '#e3ebd3', built: '#e9e5db', house: '#cfc8ba', water: '#a9d3e6', edge: '#c2bbab', minor: '#ffffff', major: '#fdf0c0', highway: '#f6c98a', rail: '#8d9490', name: '#2c352f', dim: '#56615a' },
  night: { land: '#161d1a', wood: '#1b3625', field: '#1b291f', built: '#1e2622', house: '#3a4641', water: '#173c52', edge: '#101513', minor: '#46544d', major: '#6a7563', highway: '#8c8053', rail: '#56635c', name: '#c9d5ce', dim: '#96a59d' },
  red: { land: '#0a0000', wood: '#200000', field: '#120000', built: '#120000', house: '#440000', water: '#3a0000', edge: '#000000', minor: '#540000', major: '#740000', highway: '#900000', rail: '#600000', name: '#f00000', dim: '#d00000' },
};

/**
 * Maps the name of a Protomaps colour, or of another schema's layer, to a palette entry. The first
 * match wins.
 * @type {[RegExp, string][]}
 */
const COLOUR_RULES = [
  [/halo|background|earth/, 'land'], [/city_label|country_label/, 'name'], [/label/, 'dim'], [/casing/, 'edge'], [/water|ocean|river|glacier/, 'water'], [/wood|forest|park_b|landcover/, 'wood'],
  [/park|scrub|zoo|grass|farm/, 'field'], [/building/, 'house'], [/highway/, 'highway'], [/major|link|road|street|transport/, 'major'], [/rail|boundar|other|contour/, 'rail'], [/minor|pier|runway/, 'minor'],
];

/** @type {(ink: Record<string, string>, name: string) => string} */
const colourOf = (palette, name) => palette[COLOUR_RULES.find(([pattern]) => pattern.test(name))?.[1] ?? 'built'];

const FONT = 'sans-serif';

/** @type {(basemaps: any, source: string, ink: Record<string, string>, lang: string) => any[]} */
function protomapsLayers(basemaps, source, palette, lang) {
  const recolour = (/** @type {object} */ names) => Object.fromEntries(Object.keys(names).map((name) => [name, colourOf(palette, name)]));
  const { pois, landcover, ...plain } = basemaps.LIGHT;
  const flavor = { ...recolour(plain), landcover: recolour(landcover), pois: Object.fromEntries(Object.keys(pois).map((name) => [name, palette.dim])), regular: FONT, bold: FONT, italic: FONT };
  return basemaps.layers(source, flavor, { lang }).filter((/** @type {any} */ l) => l.source && !/oneway/.test(l.id)).map((/** @type {any} */ l) => ({
    ...l, id: `${source} ${l.id}`, layout: Object.fromEntries(Object.entries(l.layout ?? {}).filter(([key]) => !key.startsWith('icon-'))),
  }));
}

/**
 * Styles vector tiles of an unknown schema by layer name and geometry type.
 * @type {(names: string[], source: string, ink: Record<string, string>) => any[]}
 */
function genericVectorLayers(names, source, palette) {
  const layers = (/** @type {string} */ type, /** @type {string} */ shape, /** @type {(name: string) => object} */ styleFor) => [...new Set(names)]
    .sort((a, b) => Number(/water|ocean|building/.test(a)) - Number(/water|ocean|building/.test(b)))
    .map((name) => ({ id: `${source} ${type} ${name}`, source, 'source-layer': name, type, filter: ['==', '$type', shape], ...styleFor(name) }));
  return [
    ...layers('fill', 'Polygon', (name) => ({ paint: { 'fill-color': colourOf(palette, name) } })),
    ...layers('line', 'LineString', (name) => ({ paint: { 'line-color': /water|river/.test(name) ? palette.water : palette.rail, 'line-width': 1.2 } })),
    ...layers('symbol', 'Point', () => ({
      layout: { 'text-field': ['coalesce', ['get', 'name'], ['get', 'name:latin'], ''], 'text-font': [FONT], 'text-size': 13 },
      paint: { 'text-color': palette.name, 'text-halo-color': palette.land, 'text-halo-width': 1.5 },
    })),
  ];
}

/**
 * Raster tiles have fixed colours, so the dark themes dim them.
 * @type {Record<string, object>}
 */
const RASTER_PAINT = { day: {}, night: { 'raster-brightness-max': 0.55, 'raster-saturation': -0.3 }, red: { 'raster-brightness-max': 0.35, 'raster-saturation': -1 } };

/**
 * Returns the style that draws the map files. `files` lists the bottom layer first.
 * @type {(basemaps: any, files: MapFile[], theme: string, lang: string) => object}
 */
export function styleOf(basemaps, files, theme, lang) {
  const palette = PALETTES[theme];
  const sources = files.map((m) => [`${m.name} ${m.tag}`, {
    type: m.kind, bounds: m.bounds, minzoom: m.min_zoom, maxzoom: m.max_zoom, ...(m.kind === 'raster' ? { tileSize: 256 } : {}),
    tiles: [`pmtiles://${location.origin}/v1/maps/${encodeURIComponent(m.name)}?${m.tag}/{z}/{x}/{y}`],
  }]);
  const layers = files.flatMap((m, i) => {
    const source = String(sources[i][0]);
    const names = m.layers ?? [];
    if (m.kind === 'raster') return [{ id: source, source, type: 'raster', paint: { 'raster-fade-duration': 0, ...RASTER_PAINT[theme] } }];
    return names.length === 0 || names.includes('earth') ? protomapsLayers(basemaps, source, palette, lang) : genericVectorLayers(names, source, palette);
  });
  return { version: 8, transition: { duration: 0 }, sources: Object.fromEntries(sources), layers };
}
