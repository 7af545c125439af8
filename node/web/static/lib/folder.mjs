// @ts-check
// A sent folder is a file with a special media type. These helpers give such a file's display name
// and download link.
import { fileURL } from './api.mjs';
import * as text from './text.mjs';

export const FOLDER = 'application/vnd.outrider.folder+tar';

/** @typedef {{name?: string, media_type?: string}} Named */

export const isFolder = (/** @type {Named} */ f) => f.media_type === FOLDER;

const stem = (/** @type {Named} */ f) => String(f.name).replace(/(.)\.tar$/s, '$1');

/** Returns a file's display name. A folder's name ends in a slash. */
export const shownName = (/** @type {Named} */ f) => (isFolder(f) ? `${text.label(stem(f), 120)}/` : text.label(f.name, 120));

/**
 * Returns the attributes of a link that downloads a message's file. Browsers cannot save a folder,
 * so it is downloaded as a zip.
 */
export const saving = (/** @type {{id: string, file: Named}} */ m) => (isFolder(m.file)
  ? { href: `${fileURL(m.id)}?as=zip`, download: text.fileName(`${stem(m.file)}.zip`) }
  : { href: fileURL(m.id), download: text.fileName(m.file.name) });
