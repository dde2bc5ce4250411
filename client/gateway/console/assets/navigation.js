// The pages, grouped by the question that they answer, and the two rows of links to them.
import { buckets } from "./buckets.js";
import { h } from "./dom.js";
import { fencing } from "./fencing.js";
import { files } from "./files.js";
import { gateways } from "./gateways.js";
import { guards } from "./guards.js";
import { overview } from "./overview.js";
import { quotas } from "./quotas.js";
import { repair } from "./repair.js";
import { servers } from "./servers.js";
import { snapshots } from "./snapshots.js";
import { users } from "./users.js";
import { checks } from "./verdict.js";
import { volumes } from "./volumes.js";
import { route } from "./widgets.js";
import { writers } from "./writers.js";

/** @typedef {import("./main.js").Page} Page */

/** @type {{title: string, question: string, pages: Record<string, Page>}[]} */
const GROUPS = [
  { title: "Health", question: "Is everything working?", pages: { "": overview, checks, repair } },
  { title: "Machines", question: "What is running where?", pages: { servers, gateways } },
  { title: "Data", question: "What is stored?", pages: { files, buckets, volumes, snapshots } },
  { title: "Writing", question: "Who may write, and who was stopped?", pages: { writers, guards, fencing } },
  { title: "Usage", question: "Who uses how much?", pages: { users, quotas } },
];
const PAGES = new Map(GROUPS.flatMap((group) => Object.entries(group.pages)));

/** @param {string} key the part of the address that names a page */
export const pageAt = (key) => PAGES.get(key) ?? overview;

/** @param {Page} page */
const groupOf = (page) => GROUPS.find((group) => Object.values(group.pages).includes(page)) ?? GROUPS[0];

/** @param {Page} page the one that is shown */
export const groupLinks = (page) => GROUPS.map((group) =>
  h("a", { href: route(Object.keys(group.pages)[0]), title: group.question, "aria-current": group === groupOf(page) && "true" },
    group.title));

/** @param {Page} page the one that is shown */
export const pageLinks = (page) => [
  Object.entries(groupOf(page).pages).map(([key, one]) =>
    h("a", { href: route(key), "aria-current": one === page && "page" }, one.title)),
  h("span.muted.wide", {}, groupOf(page).question),
];
