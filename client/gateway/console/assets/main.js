// Chooses the page from the address, keeps it up to date, and handles the controls that all pages share.
import { QueryError, logIn, query, tryQuery } from "./api.js";
import { drawCharts } from "./charts.js";
import { h, patch } from "./dom.js";
import { clock } from "./format.js";
import { groupLinks, pageAt, pageLinks } from "./navigation.js";
import { verdictOf } from "./verdict.js";
import { badge, card, command, heading, link, name, problem, route } from "./widgets.js";

/** @typedef {import("./api.js").Message} Message */
/** @typedef {{activity: Message, status: Message | QueryError}} Cluster */
/**
 * @typedef {object} Page
 * @property {string} title
 * @property {string} [hides] what it leaves out unless the viewer is a superuser
 * @property {import("./api.js").Parameters} [wants] the optional parts of the activity and the status that it needs
 * @property {(parameters: URLSearchParams, cluster: Cluster) => Promise<import("./dom.js").Content>} render
 */

const REFRESH_MS = 2000;
const THEME = "picket-theme";

const element = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id));
const main = element("main");

let round = 0; // a refresh that has been overtaken shows nothing
let timer = 0;
let paused = false;
let shownAddress = /** @type {string | null} */ (null);
let updatedAt = 0;
let viewer = /** @type {Message | null} */ (null);

/** @param {string} hash @returns {[string, URLSearchParams]} */
function parseRoute(hash) {
  const [, key = "", parameters = ""] = /^#\/([^?]*)\??(.*)$/s.exec(hash) ?? [];
  return [key, new URLSearchParams(parameters)];
}

/** @param {import("./dom.js").Content} content */
function show(content) {
  const navigated = shownAddress !== location.hash;
  const focused = main.contains(document.activeElement) ? document.activeElement?.id : null;
  if (navigated) main.replaceChildren();
  patch(main, content);
  if (navigated && shownAddress !== null) {
    window.scrollTo(0, 0);
    // The control that was used keeps the focus if the new page has it too.
    if (focused) document.getElementById(focused)?.focus({ preventScroll: true });
    if (document.activeElement === document.body) main.focus({ preventScroll: true });
  }
  shownAddress = location.hash;
  drawCharts();
}

/** @param {Page} page @param {import("./widgets.js").Tone} tone @param {string} verdict */
function showVerdict(page, tone, verdict) {
  patch(element("verdict"), link("", {}, badge(tone, verdict)));
  document.title = `${tone === "ok" ? "" : `${verdict} · `}${page.title} · Picket`;
}

/** @param {Message} activity */
function showViewer({ user, superuser }) {
  patch(element("viewer"), [
    h("span", {}, "Viewing as ", h("b", {}, name(user)), superuser && ", a superuser"),
    viewer?.named_in_url && h("form.search", { id: "user" },
      h("input", { name: "user.name", placeholder: "View as another user", "aria-label": "View as another user" }),
      h("button", {}, "Go")),
  ]);
}

/** @param {Page} page @param {Message} activity */
const hiddenNote = (page, { user, superuser }) => page.hides !== undefined && !superuser &&
  h("p.note", { "data-key": "hidden" }, "You are viewing as ", h("b", {}, name(user)), `, so ${page.hides} are hidden. `,
    viewer?.named_in_url ? "To see more, name another user at the foot of this page, or run " : "To see all, a superuser runs ",
    h("code", {}, "picket console"), ".");

/** @param {Page} page @param {unknown} error */
function showFailure(page, error) {
  const failure = error instanceof QueryError ? error : new QueryError("INTERNAL", String(error), "");
  const title = failure.unreachable ? "The cluster cannot be reached." : "The cluster cannot be shown.";
  if (shownAddress !== location.hash || !failure.unreachable) show(heading(page.title));
  const outdated = main.querySelector(".page") !== null;
  patch(element("banner"), [h("b", {}, title), problem(failure),
    outdated && `This page shows it as of ${clock(updatedAt)}, and keeps trying. `,
    failure.unreachable && command("picket cluster status")]);
  main.classList.add("outdated");
  showVerdict(page, "critical", failure.unreachable ? "Unreachable" : "Unknown");
}

/** @param {Page} page @param {URLSearchParams} parameters */
async function load(page, parameters) {
  viewer ??= await query("viewer");
  const [activity, status] = await Promise.all([query("activity", page.wants), tryQuery("status", page.wants)]);
  const cluster = { activity, status };
  const content = await page.render(parameters, cluster).catch((error) => {
    if (!(error instanceof QueryError) || error.unreachable) throw error;
    return [heading(page.title), card("Cannot be shown", problem(error), link(parseRoute(location.hash)[0], {}, "Back"))];
  });
  return { cluster, content };
}

async function refresh() {
  clearTimeout(timer);
  const mine = ++round;
  await logIn();
  const [key, parameters] = parseRoute(location.hash);
  const page = pageAt(key);
  patch(element("groups"), groupLinks(page));
  patch(element("pages"), pageLinks(page));
  if (shownAddress === null) patch(main, h("p.muted", {}, "Loading…"));
  try {
    const { cluster, content } = await load(page, parameters);
    if (mine !== round) return;
    updatedAt = Date.now();
    main.classList.remove("outdated");
    patch(element("banner"), []);
    show([hiddenNote(page, cluster.activity), h("div.page", {}, content)]);
    const { tone, title } = verdictOf(cluster.status);
    showVerdict(page, tone, title);
    showViewer(cluster.activity);
    patch(element("updated"), `Updated at ${clock(updatedAt)}`);
  } catch (error) {
    if (mine !== round) return;
    showFailure(page, error);
  }
  if (!paused) timer = setTimeout(() => document.hidden || refresh(), REFRESH_MS);
}

/** @param {HTMLElement} button */
async function copyCommand(button) {
  const code = /** @type {Element} */ (button.previousElementSibling);
  getSelection()?.selectAllChildren(code);
  // Pages that come over plain HTTP from another machine have no navigator.clipboard.
  const copied = await navigator.clipboard?.writeText(code.textContent ?? "").then(() => true, () => false);
  button.textContent = copied || document.execCommand("copy") ? "Copied" : "Selected";
}

/** @param {string | null} theme "light" or "dark"; null follows the system */
function applyTheme(theme) {
  const dark = theme ? theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  document.documentElement.dataset.theme = dark ? "dark" : "light";
  element("theme").textContent = dark ? "Light" : "Dark";
  element("theme").setAttribute("aria-label", `Use the ${dark ? "light" : "dark"} theme`);
  drawCharts();
}

document.addEventListener("submit", (event) => {
  event.preventDefault();
  const form = /** @type {HTMLFormElement} */ (event.target);
  const input = /** @type {HTMLInputElement} */ (form.elements[0]);
  if (form.id === "user") {
    location.search = new URLSearchParams({ [input.name]: input.value }).toString();
    return;
  }
  const [key, others] = parseRoute(form.dataset.route ?? "");
  location.hash = route(key, { ...Object.fromEntries(others), [input.name]: input.value });
});
document.addEventListener("click", ({ target }) => {
  if (target instanceof HTMLElement && target.hasAttribute("data-copy")) copyCommand(target);
});
element("pause").addEventListener("click", () => {
  paused = !paused;
  element("pause").textContent = paused ? "Resume" : "Pause";
  element("pause").classList.toggle("primary", paused);
  if (paused) clearTimeout(timer);
  else refresh();
});
element("theme").addEventListener("click", () => {
  localStorage.setItem(THEME, document.documentElement.dataset.theme === "dark" ? "light" : "dark");
  applyTheme(localStorage.getItem(THEME));
});
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => applyTheme(localStorage.getItem(THEME)));
document.addEventListener("visibilitychange", () => document.hidden || paused || refresh());
window.addEventListener("hashchange", refresh);

applyTheme(localStorage.getItem(THEME));
refresh();
