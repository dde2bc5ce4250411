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
  let share = 0;
  // What the small directories leave of their shares goes to the large ones.
  for (let open = paths; open.length > 0 && left / open.length > 2 * share;) {
    share = Math.ceil(left / open.length);
    const larger = [];
    for (const path of open) {
      if (mine !== page) return;
      const size = await tryQuery("size", { path, entries: share });
      const examined = size instanceof QueryError ? share : size.files + size.directories;
      left -= examined;
      if (examined > share) larger.push(path);
      mine.sizes.set(path, size);
    }
    open = larger;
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
