import { query } from "./api.js";
import { chartCard } from "./charts.js";
import { conversionCard } from "./coding.js";
import { h } from "./dom.js";
import { byteRate, bytes, count, counted, duration, pathCommand, sentence } from "./format.js";
import {
  badge, card, command, empty, heading, isPath, mono, name, pager, pathLink, serverLink, table, tile,
} from "./widgets.js";

/** @typedef {import("./api.js").Message} Message */

const RATE_SAMPLES = 15;
const MAX_ROWS = 20;

/**
 * The recent mean, from the first interval in which something was copied.
 * @param {Message[]} samples @param {string} field
 */
function rateOf(samples, field) {
  const recent = samples.slice(-RATE_SAMPLES).map((sample) => sample[field]);
  const busy = recent.slice(Math.max(recent.findIndex((rate) => rate > 0), 0));
  return busy.reduce((sum, rate) => sum + rate, 0) / Math.max(busy.length, 1);
}

/** @param {Message} status @param {Message} activity @returns {[string, string]} */
function timeLeft(status, activity) {
  const queued = status.clones.length + waitingIn(status);
  const { chunks_under_goal: underGoal, chunks_missing: missing } = activity.cluster;
  if (queued === 0 && status.blocked_count > 0) return ["Blocked", "see the reasons below"];
  if (queued === 0 && !activity.counted) return ["Unknown", "the chunks are being counted"];
  if (status.starts_in_ms > 0 && underGoal > 0) return ["Waiting", `repair begins in ${duration(status.starts_in_ms)}`];
  if (queued === 0) return underGoal > 0 ? ["Waiting", "a server may still come back"] : ["None", "nothing to repair"];
  // The queue is bounded, so the census may know of more.
  const left = Math.max(queued, underGoal - missing - status.blocked_count);
  const rate = rateOf(activity.samples, "repaired_chunks");
  return rate > 0 ? [duration((1000 * left) / rate), "at the recent rate"] : ["Unknown", "no copy has ended lately"];
}

/** @param {Message} status @returns {number} */
const waitingIn = (status) =>
  status.queues.reduce((/** @type {number} */ sum, /** @type {Message} */ queue) => sum + queue.chunks, 0);

/** @param {Message} activity */
function endangeredCard({ endangered, cluster, counted: known }) {
  if (!endangered.length) {
    return card("Endangered files", empty(known ? "Every chunk has its replicas." : "The chunks are being counted."));
  }
  return card("Endangered files",
    table(["File", "Worst chunk", "Replicas.number", "To learn more.wide"], endangered, (file) => [
      pathLink(file.path),
      badge(file.state === "UNDER_GOAL" ? "warning" : "critical", file.state.toLowerCase().replace("_", " ")),
      `${file.replicas} of ${file.goal}${file.coded ? " fragments" : ""}`,
      command(isPath(file.path) ? pathCommand("explain", file.path) : `picket explain ${file.chunk}`),
    ]),
    pager([`${counted(cluster.chunks_under_goal, "chunk")} in all. The complete list: `, command("picket fsck /")], []));
}

/** @param {number} total */
const shownOf = (total) => total > MAX_ROWS && pager(`The first ${MAX_ROWS} of ${count(total)}`, []);

/** @type {import("./main.js").Page} */
export const repair = {
  title: "Repair",
  wants: { samples: true, endangered: true },
  async render(_, { activity }) {
    const status = await query("repair");
    const { samples } = activity;
    return [
      heading("Repair", badge(status.state === "running" ? "ok" : "warning", status.state)),
      h("div.tiles", {},
        tile("Queued", counted(waitingIn(status), "chunk"),
          `${count(status.clones.length)} being copied, ${count(status.blocked_count)} blocked`),
        tile("Rate", byteRate(rateOf(samples, "repaired_bytes")), "recent average"),
        tile("Time left", ...timeLeft(status, activity)),
        tile("Copied by this master", bytes(status.bytes_copied),
          `${counted(status.clones_done, "chunk")}, ${count(status.clones_failed)} failed`)),
      endangeredCard(activity),
      conversionCard(status.conversion),
      h("div.columns", {},
        chartCard("Copying", { samples, inBytes: true, series: [["repaired_bytes", "Repaired"]] }),
        card("Queue, the most urgent first",
          table(["Priority", "Chunks.number"], status.queues, (queue) => [queue.priority, count(queue.chunks)]))),
      status.clones.length > 0 && card("Being copied",
        table(["File", "From.wide", "To", "Size.number.wide", "Running for.number"], status.clones.slice(0, MAX_ROWS),
          (clone) => [pathLink(clone.path), serverLink(clone.source), serverLink(clone.target), bytes(clone.length),
            duration(clone.running_ms)]),
        shownOf(status.clones.length)),
      status.blocked.length > 0 && card("Blocked",
        table(["File", "Chunk.wide", "Reason"], status.blocked.slice(0, MAX_ROWS),
          (one) => [pathLink(one.path), mono(one.chunk), name(sentence(one.reason))]),
        shownOf(status.blocked_count)),
    ];
  },
};
