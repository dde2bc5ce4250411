// Shows the master's checks (proto/cluster_status.proto). Nothing is decided here.
import { QueryError } from "./api.js";
import { h } from "./dom.js";
import { count, sentence } from "./format.js";
import { badge, card, command, detail, heading, link, mono, muted, name, problem, table } from "./widgets.js";

/** @typedef {import("./api.js").Message} Message */
/** @typedef {{tone: import("./widgets.js").Tone, title: string}} Verdict */

/** @type {Record<string, Verdict>} */
const VERDICTS = {
  healthy: { tone: "ok", title: "Healthy" },
  degraded: { tone: "warning", title: "Degraded" },
  critical: { tone: "critical", title: "Critical" },
};

/** The checks that each page tells more about. */
const DETAILS = Object.entries({
  servers: ["any_chunkserver", "chunkservers", "write_replicas", "disks", "space", "space_left", "space_headroom"],
  repair: ["chunks_readable", "last_replica", "replication", "repair", "placement", "coding"],
  gateways: ["gateways"],
  writers: ["open_chunks"],
});

/** @param {Message | QueryError} status @returns {Verdict} */
export const verdictOf = (status) =>
  (status instanceof QueryError ? { tone: "neutral", title: "Unknown" } : VERDICTS[status.verdict]);

/** @param {Message} check */
function failure(check) {
  const page = DETAILS.find(([, names]) => names.includes(check.name))?.[0];
  return h("div.finding", {},
    h("div", {}, check.findings.map((/** @type {string} */ finding) => h("div", {}, name(sentence(finding)))),
      detail([check.remedy, page && [" ", link(page, {}, "Details")]])),
    command(check.command));
}

/** @param {Message | QueryError} status */
export function verdictCard(status) {
  const { tone, title } = verdictOf(status);
  if (status instanceof QueryError) return h(`section.verdict.${tone}`, {}, h("h1", {}, title), problem(status));
  /** @type {Message[]} */
  const all = status.checks;
  const failed = all.filter((check) => check.failures > 0);
  const summary = all.filter((check) => ["chunkservers", "replication"].includes(check.name)).map((check) => check.summary);
  return h(`section.verdict.${tone}`, {},
    h("div.summary", {}, h("h1", {}, title), h("span", {}, tone === "ok" && sentence(summary.join(", and "))),
      link("checks", {}, `${count(all.length - failed.length)} of ${count(all.length)} checks pass`)),
    status.margin_text && h("p.margin", {}, status.margin_text),
    failed.map(failure));
}

/** @type {import("./main.js").Page} */
export const checks = {
  title: "Checks",
  async render(_, { status }) {
    if (status instanceof QueryError) throw status;
    const rank = (/** @type {Message} */ check) => (check.failures > 0 ? 0 : check.summary ? 1 : 2);
    const sorted = [...status.checks].sort((a, b) => rank(a) - rank(b));
    return [
      heading("Checks", command("picket cluster status")),
      card("All checks", table(["Check", "State", "Result", "Its Prometheus alert.wide"], sorted, (check) => [
        mono(check.name),
        check.failures > 0 ? badge(check.severity, check.severity) : badge("ok", "ok"),
        check.failures > 0 ? failure(check) : check.summary ? name(sentence(check.summary)) : muted("Nothing found."),
        muted(check.alert),
      ], (check) => check.name)),
    ];
  },
};
