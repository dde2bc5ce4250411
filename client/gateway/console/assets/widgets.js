// The parts that pages are made of.
import { QueryError, queryString } from "./api.js";
import { h } from "./dom.js";
import { address, count, percent, printable, sentence } from "./format.js";

/** @typedef {import("./dom.js").Content} Content */
/** @typedef {import("./api.js").Message} Message */
/** @typedef {import("./api.js").Parameters} Parameters */
/** @typedef {"ok" | "warning" | "critical" | "info" | "neutral"} Tone */

/** What the master puts in place of a path that the viewer may not see. */
const HIDDEN_PATH = "(no permission)";
const ROWS_PER_PAGE = 50;

/** @param {string} page @param {Parameters} parameters */
export const route = (page, parameters = {}) => `#/${page}${queryString(parameters)}`;

/** @param {string} page @param {Parameters} parameters @param {Content} content */
export const link = (page, parameters, content) => h("a", { href: route(page, parameters) }, content);

/**
 * Text that somebody else has chosen.
 * @param {string} text
 */
export const name = (text) => h("bdi.name", {}, printable(text));

/** @param {Content} content */
export const muted = (content) => h("span.muted", {}, content);

/** @param {Content} content */
export const mono = (content) => h("span.mono", {}, content);

/**
 * A second line in a cell.
 * @param {Content} content
 */
export const detail = (content) => h("div.detail", {}, content);

/** @param {Tone} tone @param {string} text */
export const badge = (tone, text) => h(`span.badge.${tone}`, {}, text);

/** @param {string} path */
export const isPath = (path) => path !== "" && path !== HIDDEN_PATH;

/** @param {string} path */
export const pathLink = (path) => (isPath(path) ? link("files", { path }, name(path)) : muted(path || "(deleted)"));

/** @param {Message} hop */
export const serverLink = (hop) => link("servers", { id: hop.server }, hop.port ? name(address(hop)) : hop.server);

/**
 * A command for the viewer to run.
 * @param {string} line
 */
export const command = (line) =>
  h("span.command", {}, h("code", {}, line),
    h("button", { type: "button", "data-copy": true, "aria-label": "Copy the command" }, "Copy"));

/** @param {number} share @param {Tone} tone */
export function bar(share, tone = "info") {
  const width = `${(Math.min(Math.max(share, 0), 1) * 100).toFixed(1)}%`;
  return h(`svg.bar.${tone}`, { role: "img", "aria-label": percent(share) }, h("rect", { width, height: "100%" }));
}

/**
 * The share of the space that new replicas cannot use.
 * @param {Message} space
 */
export const fillOf = (space) => (space.total_bytes ? 1 - space.free_bytes / space.total_bytes : 0);

/** @param {number} fill */
export const fillBar = (fill) => bar(fill, fill >= 0.97 ? "critical" : fill >= 0.9 ? "warning" : "info");

/** @param {string} title @param {...Content} content */
export const card = (title, ...content) => h("section.card", { "data-key": title }, h("h2", {}, title), ...content);

/** @param {string} label @param {Content} value @param {...Content} notes */
export const tile = (label, value, ...notes) =>
  h("div.tile", {}, h("div.label", {}, label), h("div.value", {}, value), h("div.detail", {}, ...notes));

/** @param {[string, Content][]} pairs */
export const facts = (pairs) =>
  h("dl.facts", {}, pairs.map(([term, value]) => h("div", {}, h("dt", {}, term), h("dd", {}, value))));

/** @param {string} text */
export const empty = (text) => h("p.empty", {}, text);

/** @param {{message: string, nextStep?: string}} error */
export const problem = (error) =>
  h("p.problem", {}, name(sentence(error.message)), error.nextStep && [" ", name(sentence(error.nextStep))]);

/**
 * Shows why the master has refused a query. Any other error is thrown again.
 * @param {unknown} error
 */
export function refusalCard(error) {
  if (!(error instanceof QueryError) || error.unreachable) throw error;
  return card("Cannot be shown", problem(error));
}

/**
 * A title may be followed by classes, as in "Size.number". Columns of the class `wide` are left out in a narrow window.
 * @param {string[]} columns @param {Message[]} items @param {(item: Message) => Content[]} cellsOf
 * @param {(item: Message) => string} [keyOf]
 */
export function table(columns, items, cellsOf, keyOf) {
  const classes = columns.map((column) => column.replace(/^[^.]*/, ""));
  const head = columns.map((column, i) => h(`th${classes[i]}`, { scope: "col" }, column.split(".")[0]));
  const rows = items.map((item) =>
    h("tr", { "data-key": keyOf?.(item) }, cellsOf(item).map((cell, i) => h(`td${classes[i]}`, {}, cell))));
  return h("div.scroll", {}, h("table", {}, h("thead", {}, h("tr", {}, head)), h("tbody", {}, rows)));
}

/**
 * Links to other pages of a list; a target of false is disabled.
 * @param {Content} summary @param {[string, string | false][]} targets
 */
export const pager = (summary, targets) =>
  h("nav.pager", { "aria-label": "Pages of the list" }, muted(summary),
    targets.some(([, href]) => href) &&
      targets.map(([label, href]) => h("a.button", { id: `pager-${label}`, href, "aria-disabled": !href && "true" }, label)));

/**
 * The part of a complete list that the parameter `page` asks for, and the links to the other parts.
 * @param {string} target @param {URLSearchParams} parameters @param {Message[]} items
 */
export function pageOf(target, parameters, items) {
  const last = Math.max(Math.ceil(items.length / ROWS_PER_PAGE) - 1, 0);
  const page = Math.min(Math.max(Math.trunc(Number(parameters.get("page"))) || 0, 0), last);
  const first = page * ROWS_PER_PAGE;
  const shown = items.slice(first, first + ROWS_PER_PAGE);
  const to = (/** @type {number} */ other) => route(target, { ...Object.fromEntries(parameters), page: other });
  const links = pager(`${count(first + 1)}–${count(first + shown.length)} of ${count(items.length)}`,
    [["Previous", page > 0 && to(page - 1)], ["Next", page < last && to(page + 1)]]);
  return { shown, links };
}

/**
 * A field whose text goes into the address of `page`, beside `others`.
 * @param {string} page @param {Parameters} others @param {string} field @param {string} label @param {string} value
 */
export const searchForm = (page, others, field, label, value) =>
  h("form.search", { "data-route": route(page, others), role: "search" },
    h("input", { id: `field-${field}`, name: field, value, placeholder: label, "aria-label": label,
      autocomplete: "off", spellcheck: "false" }),
    h("button", {}, "Go"));

/** @param {Content} title @param {...Content} tools */
export const heading = (title, ...tools) => h("div.heading", {}, h("h1", {}, title), h("div.tools", {}, ...tools));
