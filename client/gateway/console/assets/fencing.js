import { query } from "./api.js";
import { h } from "./dom.js";
import { NO_ID, clock, count, counted, dateTime, pathCommand, token } from "./format.js";
import {
  badge, card, command, detail, empty, heading, link, mono, muted, name, pager, pathLink, route, searchForm, table,
} from "./widgets.js";

/** @typedef {import("./api.js").Message} Message */

const KEPT = 250; // grants, and as many other events
const MAX_ROWS = 200;
const MIN_SPAN_MS = 60000;

/** @type {Record<string, import("./widgets.js").Tone>} */
const TONES = { GRANT: "info", TAKEOVER: "warning", REFUSAL: "critical" };

/** The events that have been fetched for one filter, and where to go on. */
let feed = { filter: "", epoch: 0, after: 0, events: /** @type {Message[]} */ ([]) };

/** @param {string} path @param {boolean} withoutGrants */
async function fetchEvents(path, withoutGrants) {
  const filter = `${withoutGrants} ${path}`;
  let { epoch, after, events } = feed.filter === filter ? feed : { epoch: 0, after: 0, events: [] };
  let page;
  do {
    // With a path the newest events may all be about other files.
    page = await query("events", { path, without_grants: withoutGrants, epoch, after, newest: path ? 0 : KEPT });
    events = [...(page.epoch === epoch ? events : []), ...page.events];
    ({ epoch, after } = page);
  } while (page.more);
  const latest = (/** @type {boolean} */ grants) => events.filter((one) => (one.kind === "GRANT") === grants).slice(-KEPT);
  feed = { filter, epoch, after, events: [...latest(true), ...latest(false)] };
  return { events: feed.events, now: page.now_ns / 1e6, dropped: page.dropped_refusals };
}

/** @param {Message} event @param {string} hex */
const tokenOf = (event, hex) => (event.subject === "EPOCH" && hex !== NO_ID ? String(parseInt(hex, 16)) : token(hex));

/** @param {Message} event */
const serverOf = (event) =>
  (event.server === NO_ID ? "master" : link("servers", { id: event.server }, name(event.address || event.server)));

/** @param {Message} event */
const isOfMount = (event) =>
  event.subject === "GENERATION" && event.token !== NO_ID && event.holder === NO_ID && event.server === NO_ID;

/** @param {Message} event */
function whatOf(event) {
  if (event.inode !== NO_ID) return pathLink(event.path);
  return isOfMount(event) ? "The lease of a mount" : "The active master";
}

/** @param {Message} event */
function whoOf(event) {
  if (isOfMount(event)) return ["a mount", event.user && [" of ", name(event.user)]];
  if (event.subject === "EPOCH" && event.kind === "REFUSAL") return "a previous master";
  if (event.holder === NO_ID) return event.user ? name(event.user) : "master";
  return [event.user && name(event.user), event.writer_id && [" as ", name(event.writer_id)], detail(mono(event.holder))];
}

/**
 * The newest first.
 * @param {Message[]} events @param {number} limit
 */
export function eventTable(events, limit) {
  const newest = [...events].sort((a, b) => b.time_ns - a.time_ns || b.sequence - a.sequence).slice(0, limit);
  const columns = ["Time.wide", "Event", "What", "Who.wide", "Token.number", "Mark.number", "Server.wide"];
  return table(columns, newest, (event) => [
    h("time", { title: dateTime(event.time_ns / 1e6) }, clock(event.time_ns / 1e6)),
    [badge(TONES[event.kind], event.kind.toLowerCase()), h("div.detail.narrow", {}, clock(event.time_ns / 1e6))],
    [whatOf(event),
      detail([name(event.detail), event.count > 1 && `, ${count(event.count)} times`,
        event.chunk !== NO_ID && h("span.wide", {}, ", chunk ", mono(event.chunk))]),
      h("div.detail.narrow", {}, event.user && [name(event.user), " at "], serverOf(event))],
    whoOf(event),
    [mono(tokenOf(event, event.token)), event.token !== NO_ID && detail(event.subject.toLowerCase())],
    [mono(tokenOf(event, event.mark)), event.mark !== NO_ID && detail(event.subject.toLowerCase())],
    serverOf(event),
  ], (event) => String(event.sequence));
}

/**
 * A lane for each kind, with a dot for each event.
 * @param {Message[]} events @param {number} now @param {boolean} withGrants
 */
function timeline(events, now, withGrants) {
  const begin = Math.min(now - MIN_SPAN_MS, ...events.map((event) => event.time_ns / 1e6));
  const dot = (/** @type {Message} */ event) => h("circle",
    { cx: `${(100 * Math.min((event.time_ns / 1e6 - begin) / (now - begin), 1)).toFixed(2)}%`, cy: "50%", r: 5 },
    h("title", {}, `${clock(event.time_ns / 1e6)} ${event.detail}`));
  return h("div.timeline", {},
    Object.entries(TONES).filter(([kind]) => withGrants || kind !== "GRANT").map(([kind, tone]) => {
      const ofKind = events.filter((event) => event.kind === kind);
      return [h("span", {}, counted(ofKind.length, kind.toLowerCase())),
        h(`svg.lane.${tone}`, { "aria-hidden": "true" }, h("line", { x1: 0, x2: "100%", y1: "50%", y2: "50%" }),
          ofKind.map(dot))];
    }),
    h("span"), h("div.axis", {}, muted(clock(begin)), muted(clock((begin + now) / 2)), muted("now")));
}

/** @type {import("./main.js").Page} */
export const fencing = {
  title: "Fencing",
  hides: "other users' events in directories that this user may not list",
  async render(parameters) {
    const path = parameters.get("path") ?? "";
    const grants = parameters.get("grants") === "yes" ? "yes" : "";
    const { events, now, dropped } = await fetchEvents(path, !grants);
    const verb = `admin events --follow${grants ? "" : " --no-grants"}`;
    return [
      heading("Fencing",
        h("a.button", { id: "grants", href: route("fencing", { path, grants: grants ? "" : "yes" }) },
          grants ? "Hide grants" : "Show grants"),
        searchForm("fencing", { grants }, "path", "Only this file or directory", path)),
      h("p.lead", {}, "A grant issues a token. A takeover withdraws it and raises the mark. ",
        "A server refuses every request whose token is below its mark, and a guard every change without its lock."),
      card("Timeline", timeline(events, now, grants !== "")),
      card("Events",
        dropped > 0 && h("p.problem", {}, `Chunkservers had no room to report ${counted(dropped, "refusal")}.`),
        events.length ? eventTable(events, MAX_ROWS) : empty("This master has no such event that you can see."),
        pager([`The latest ${count(Math.min(events.length, MAX_ROWS))}. All that the master keeps: `,
          command(path ? pathCommand(verb, path) : `picket ${verb}`)], [])),
    ];
  },
};
