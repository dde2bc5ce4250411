// The sizes of the directories on one page. They are fetched in the background, one at a time, within one budget.
import { QueryError, tryQuery } from "./api.js";
import { h } from "./dom.js";
import { bytes, count, counted, pathCommand } from "./format.js";
import { muted } from "./widgets.js";

/** @typedef {import("./api.js").Message} Message */

const BUDGET = 100000; // entries that the master examines for all directories of a page
const FRESH_MS = 30000;
const PATIENCE_MS = 300;

let page = { key: "", freshUntil: 0, sizes: /** @type {Map<string, Message | QueryError>} */ (new Map()) };

/** @param {typeof page} mine @param {string[]} paths */
async function measure(mine, paths) {
  mine.freshUntil = Infinity;
  for (const path of mine.sizes.keys()) if (!paths.includes(path)) mine.sizes.delete(path);
  let left = BUDGET;
  for (const [i, path] of paths.entries()) {
    if (mine !== page) return;
    const entries = Math.max(Math.floor(left / (paths.length - i)), 1);
    const size = await tryQuery("size", { path, entries });
    left -= size instanceof QueryError ? entries : Math.min(size.files + size.directories, entries);
    mine.sizes.set(path, size);
  }
  mine.freshUntil = performance.now() + FRESH_MS;
}

/**
 * Waits only for a moment; a later refresh shows the rest.
 * @param {string} key identifies the page @param {string[]} paths
 */
export async function measureDirectories(key, paths) {
  if (page.key !== key) page = { key, freshUntil: 0, sizes: new Map() };
  if (performance.now() < page.freshUntil) return;
  await Promise.race([measure(page, paths), new Promise((resolve) => setTimeout(resolve, PATIENCE_MS))]);
}

/**
 * The bytes and the files below a directory.
 * @param {string} path
 */
export function sizeCells(path) {
  const size = page.sizes.get(path);
  if (!size) return [muted("…"), muted("…")];
  if (size instanceof QueryError) {
    return [h("span.muted", { title: size.message }, size.code === "PERMISSION_DENIED" ? "no permission" : "unknown"), "–"];
  }
  const title = size.partial ? `Too large to count here, or not all readable. See: ${pathCommand("du -s -h", path)}`
    : `${counted(size.files, "file")}; ${bytes(size.bytes_with_replicas)} with all replicas`;
  return [bytes(size.bytes), count(size.files)].map((text) => h("span", { title }, size.partial && "≥ ", text));
}
