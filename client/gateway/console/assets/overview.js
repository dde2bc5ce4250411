import { query } from "./api.js";
import { chartCard } from "./charts.js";
import { savedBytes } from "./coding.js";
import { h } from "./dom.js";
import { eventTable } from "./fencing.js";
import { bytes, count, counted, duration, sentence } from "./format.js";
import { verdictCard } from "./verdict.js";
import { badge, card, detail, empty, facts, fillBar, fillOf, link, mono, name, table, tile } from "./widgets.js";

/** @typedef {import("./api.js").Message} Message */

/** @param {Message} activity */
function tiles(activity) {
  const { cluster } = activity;
  const servers = [
    activity.missed_servers > 0 && `${count(activity.missed_servers)} down`,
    activity.excused_servers > 0 && `${count(activity.excused_servers)} out of service`,
  ].filter(Boolean).join(", ");
  return h("div.tiles", {},
    tile("Capacity", `${bytes(activity.free_bytes)} free`, fillBar(fillOf(activity)),
      `of ${bytes(activity.total_bytes)}; replicas take ${bytes(activity.replica_bytes)}`,
      cluster.coded.chunks > 0 && ["; ", link("repair", {}, `erasure coding saves ${bytes(savedBytes(cluster.coded))}`)]),
    tile("Chunkservers", link("servers", {}, `${count(activity.live_servers)} of ${count(activity.server_count)} live`),
      servers || "all in service"),
    tile("Files and directories", link("files", {}, count(cluster.inode_count)),
      activity.counted ? `in ${counted(cluster.chunk_count, "chunk")}` : "the chunks are being counted"),
    tile("Open for writing", link("writers", {}, counted(cluster.open_files, "file")),
      activity.stalled_writers > 0 ? badge("warning", `${count(activity.stalled_writers)} stalled`) : "none stalled"));
}

/** @param {Message} cluster @param {Message} masters */
function mastersCard(cluster, masters) {
  const members = masters.group ? masters.members : [{ address: cluster.address, role: "active", lag: 0 }];
  const { from, cause } = masters.takeover;
  return card("Masters",
    facts([["Epoch", count(cluster.epoch.number)], ["Active for", duration(cluster.uptime_ms)],
      ["Revision", count(cluster.revision)], ["Software", name(cluster.software)], ["Cluster", mono(cluster.cluster)]]),
    from && h("p.muted", {}, name(sentence(`The term of ${from} ended because ${cause}`))),
    table(["Address", "Role", "Lag in revisions.number"], members, (master) => [
      [name(master.address), master.problem && detail(name(master.problem))],
      badge(master.role === "active" ? "ok" : master.role === "standby" ? "neutral" : "critical", master.role),
      master.role === "standby" ? count(master.lag) : "–",
    ]));
}

/** @param {Message[]} members */
const etcdCard = (members) =>
  card("etcd", table(["Address", "Role", "Version.wide", "Database.number"], members, (member) => [
    [name(member.address), member.problem && detail(name(member.problem))],
    member.problem ? badge("critical", "failing")
      : member.leader ? badge("ok", "leader") : badge("neutral", member.learner ? "learner" : "follower"),
    name(member.version || "–"), member.database_bytes ? bytes(member.database_bytes) : "–",
  ]));

/** @type {import("./main.js").Page} */
export const overview = {
  title: "Overview",
  wants: { samples: true },
  async render(_, { activity, status }) {
    const [{ events }, masters] =
      await Promise.all([query("events", { newest: 50, without_grants: true }), query("masters")]);
    const { samples } = activity;
    return [
      verdictCard(status),
      tiles(activity),
      h("div.columns", {},
        chartCard("Throughput",
          { samples, inBytes: true, series: [["read_bytes", "Read"], ["written_bytes", "Written, all replicas"]] }),
        chartCard("Operations",
          { samples, inBytes: false, series: [["master_requests", "Master"], ["data_requests", "Chunkservers"]] })),
      card("Latest takeovers and refusals",
        events.length ? eventTable(events, 4) : empty(activity.superuser ? "None." : "None that you may see."),
        h("p.more", {}, link("fencing", {}, "All fencing events"))),
      mastersCard(activity.cluster, masters),
      masters.etcd_members.length > 0 && etcdCard(masters.etcd_members),
    ];
  },
};
