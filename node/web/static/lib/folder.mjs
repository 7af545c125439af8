// @ts-check
// A folder is a file of one media type. How it is named and saved, wherever files show.
import { fileURL } from './api.mjs';
import * as text from './text.mjs';

export const FOLDER = 'application/vnd.outrider.folder+tar';

/** @typedef {{name?: string, media_type?: string}} Named */

export const isFolder = (/** @type {Named} */ f) => f.media_type === FOLDER;

const stem = (/** @type {Named} */ f) => String(f.name).replace(/(.)\.tar$/s, '$1');

/** The name of a file, or of a folder with a slash. */
export const shownName = (/** @type {Named} */ f) => (isFolder(f) ? `${text.label(stem(f), 120)}/` : text.label(f.name, 120));

/** What a link needs to save a message's file. A browser saves no folder, so that comes as a zip. */
export const saving = (/** @type {{id: string, file: Named}} */ m) => (isFolder(m.file)
  ? { href: `${fileURL(m.id)}?as=zip`, download: text.fileName(`${stem(m.file)}.zip`) }
  : { href: fileURL(m.id), download: text.fileName(m.file.name) });
