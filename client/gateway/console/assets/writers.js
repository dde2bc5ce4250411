import { query } from "./api.js";
import { h } from "./dom.js";
import { NO_ID, count, counted, duration, pathCommand, sentence, token } from "./format.js";
import {
  badge, bar, card, command, detail, empty, heading, isPath, link, mono, name, pager, pathLink, route, searchForm, table,
} from "./widgets.js";

/** @typedef {import("./api.js").Message} Message */

const PAGE = 100;
const MAX_HOLDERS_SHOWN = 3;

/** @param {Message} lease */
const pathOf = (lease) => lease.path || lease.replaces;

/** @param {Message} lease */
function fileCell(lease) {
  const shared = lease.mode !== "EXCLUSIVE";
  const kind = lease.lock ? (shared ? "shared lock" : "lock") : shared ? "record append" : "write session";
  return [lease.path ? pathLink(lease.path) : name(lease.replaces || "(deleted)"),
    detail(lease.replaces ? "takes this name when it is closed" : kind)];
}

/** @param {Message} lease */
function holdersCell({ holders }) {
  const more = holders.length - MAX_HOLDERS_SHOWN;
  return [
    ...holders.slice(0, MAX_HOLDERS_SHOWN).map((/** @type {Message} */ holder) =>
      h("div", {}, name(holder.user || "unknown user"), holder.host && [" on ", name(holder.host)],
        h("div.detail.wide", {}, holder.writer_id && [name(holder.writer_id), ", "], mono(holder.client)))),
    more > 0 && detail(`and ${count(more)} more`),
  ];
}

// The sessions of a volume's only writer have this limit.
const NO_LIMIT_MS = 2 ** 32 - 1;

/**
 * A holder renews after a third of the soft limit, so one that is silent for two thirds is late.
 * @param {Message} lease
 */
function leaseCells(lease) {
  const share = lease.soft_left_ms / lease.soft_limit_ms;
  if (Number(lease.soft_limit_ms) === NO_LIMIT_MS) {
    return [fileCell(lease), holdersCell(lease), token(lease.generation), badge("info", "in a volume"), "no limit"];
  }
  const tone = share <= 0 ? "critical" : share < 1 / 3 ? "warning" : "ok";
  return [
    fileCell(lease), holdersCell(lease), token(lease.generation),
    [badge(tone, { ok: "renewing", warning: "late", critical: "stalled" }[tone]),
      detail(`renewed ${duration(lease.soft_limit_ms - lease.soft_left_ms)} ago`)],
    share > 0 ? h("span.fill", {}, bar(share, tone), duration(lease.soft_left_ms))
      : [h("div", {}, `Another writer may take over. Recovery begins in ${duration(lease.hard_left_ms)}.`),
        isPath(pathOf(lease)) && command(pathCommand("lease recover", pathOf(lease)))],
  ];
}

/** @param {Message} lease */
function recoveryCells(lease) {
  return [
    [...fileCell(lease), lease.stalled_holder !== NO_ID && detail(["was held by ", mono(lease.stalled_holder)])],
    [badge(lease.phase === "stopped" ? "critical" : "info", lease.phase), detail(`attempt ${count(lease.attempts)}`)],
    name(sentence(lease.reason)),
    [h("div", {}, lease.waiting_for ? name(sentence(lease.waiting_for)) : "Nobody."),
      ...lease.answers.map((/** @type {Message} */ answer) =>
        detail([link("servers", { id: answer.server }, mono(answer.server)), ` ${answer.state}`])),
      lease.waiting_for && isPath(pathOf(lease)) && command(pathCommand("explain", pathOf(lease)))],
  ];
}

/** @type {import("./main.js").Page} */
export const writers = {
  title: "Writers",
  hides: "the names of files in directories that this user may not list",
  async render(parameters, { activity }) {
    const path = parameters.get("path") ?? "";
    const after = parameters.get("after");
    const response = await query("leases", { path, after, limit: PAGE });
    /** @type {Message[]} */
    const leases = response.leases;
    const recovering = leases.filter((lease) => lease.recovering);
    const held = leases.filter((lease) => !lease.recovering);
    held.sort((a, b) => Number(a.soft_left_ms > 0) - Number(b.soft_left_ms > 0));
    const keyOf = (/** @type {Message} */ lease) => lease.inode;
    return [
      heading("Writers", searchForm("writers", {}, "path", "Only below this directory", path)),
      card("Leases",
        held.length ? table(["File", "Writer", "Generation.number.wide", "State", "Time left"], held, leaseCells, keyOf)
          : empty("Nobody is writing a file that you can see."),
        pager(`${count(held.length)} shown; ${counted(activity.cluster.open_files, "file")} open in the cluster`, [
          ["First", after !== null && route("writers", { path })],
          ["Next", response.more && route("writers", { path, after: leases[leases.length - 1].inode })],
        ])),
      card("Recoveries",
        recovering.length ? table(["File", "Phase", "Cause.wide", "Waiting for"], recovering, recoveryCells, keyOf)
          : empty("None of these files is being recovered.")),
    ];
  },
};
