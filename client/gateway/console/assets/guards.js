import { QueryError, query, tryQuery } from "./api.js";
import { NO_ID, count, dateTime } from "./format.js";
import { badge, card, detail, empty, heading, name, pager, pathLink, refusalCard, route, searchForm, table } from "./widgets.js";

/** @typedef {import("./api.js").Message} Message */

const PAGE = 100;

/** @param {Message} guard */
const cellsOf = (guard) => [
  [pathLink(guard.path), guard.arming && [" ", badge("warning", "arming")]],
  [pathLink(guard.lock), guard.mark_suspended && [" ", badge("critical", "suspended by a restore")]],
  guard.held ? name(guard.holder) : "not held", [name(guard.set_by), detail(dateTime(guard.set_at_ns / 1e6))],
];

/** @param {Message[]} list */
const guardTable = (list) => table(["Directory", "Lock", "Holder", "Set by.wide"], list, cellsOf, (guard) => guard.inode);

/**
 * Nothing if no guard covers the path.
 * @param {string} path
 */
export async function guardCard(path) {
  const response = await tryQuery("guard", { path });
  return !(response instanceof QueryError) && response.guards.length > 0 &&
    card("Only the holder of a lock can change this", guardTable(response.guards));
}

/** @type {import("./main.js").Page} */
export const guards = {
  title: "Guards",
  hides: "guards in directories that this user may not list",
  async render(parameters) {
    const path = parameters.get("path") ?? "";
    const after = parameters.get("after");
    const content = await query("guards", { path: path || "/", after, limit: PAGE }).then((response) => {
      const more = response.next !== NO_ID;
      return card("Guarded directories",
        response.guards.length ? guardTable(response.guards)
          : empty(more || after ? "This page has no guard that you can see." : "No directory that you can see is guarded."),
        pager(`${count(response.guards.length)} shown`, [
          ["First", after !== null && route("guards", { path })], ["Next", more && route("guards", { path, after: response.next })],
        ]));
    }, refusalCard);
    return [heading("Guards", searchForm("guards", {}, "path", "Only for this directory", path)), content];
  },
};
