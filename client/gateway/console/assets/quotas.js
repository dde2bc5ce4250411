import { cachedQuery } from "./api.js";
import { h } from "./dom.js";
import { bytes, count, percent } from "./format.js";
import { card, detail, empty, fillBar, heading, pageOf, pathLink, refusalCard, searchForm, table } from "./widgets.js";

/** @typedef {import("./api.js").Message} Message */

/** @param {number} used @param {number | null} limit */
const shareOf = (used, limit) => (limit === null ? 0 : limit === 0 ? 1 : used / limit);

/** @param {Message} quota */
const fullness = (quota) => Math.max(shareOf(quota.bytes, quota.max_bytes), shareOf(quota.names, quota.max_names));

/** @param {number} used @param {number | null} limit @param {(n: number) => string} format */
function usage(used, limit, format) {
  if (limit === null) return [format(used), detail("no limit")];
  const share = shareOf(used, limit);
  return [`${format(used)} of ${format(limit)}`, detail(h("span.fill", {}, fillBar(share), percent(share)))];
}

/** @param {Message} quota */
const cellsOf = (quota) => [
  pathLink(quota.path), usage(quota.bytes, quota.max_bytes, bytes), usage(quota.names, quota.max_names, count),
  bytes(quota.in_snapshots.bytes), bytes(quota.in_trash.bytes),
];

/** @type {import("./main.js").Page} */
export const quotas = {
  title: "Quotas",
  hides: "quotas in directories that this user may not list",
  async render(parameters) {
    const path = parameters.get("path") ?? "";
    const top = heading("Quotas", searchForm("quotas", {}, "path", "Only for this directory", path));
    const content = await cachedQuery("quotas", { path: path || "/" }).then((response) => {
      const { shown, links } = pageOf("quotas", parameters, [...response.quotas].sort((a, b) => fullness(b) - fullness(a)));
      const columns = ["Directory", "Space, all replicas", "Names", "Only in snapshots.number.wide", "In the trash.number.wide"];
      return card("The fullest first", shown.length ? [table(columns, shown, cellsOf, (quota) => quota.path), links]
        : empty("No directory that you can see has a quota."));
    }, refusalCard);
    return [top, content];
  },
};
