import { QueryError, query, tryQuery } from "./api.js";
import { h } from "./dom.js";
import { address, byteRate, bytes, count, counted, dateTime, duration, percent, printable, sentence } from "./format.js";
import {
  badge, bar, card, command, detail, empty, facts, fillBar, fillOf, heading, link, mono, name, pageOf, pager, pathLink,
  problem, route, searchForm, serverLink, table,
} from "./widgets.js";

/** @typedef {import("./api.js").Message} Message */

const PAGE = 50;
const inOrder = new Intl.Collator("en", { numeric: true }).compare;

/** @param {Message} server @returns {import("./widgets.js").Tone} */
function toneOf(server) {
  if (server.duty === "maintenance" || server.duty === "decommissioned") return "neutral";
  if (server.state !== "live") return server.state === "suspect" ? "warning" : "critical";
  return server.duty === "in service" ? "ok" : "info";
}

/** @param {Message} server */
const stateOf = (server) => (server.duty === "in service" ? server.state : `${server.state}, ${server.duty}`);

/** @param {Message} space */
const fillCell = (space) =>
  (space.total_bytes ? h("span.fill", {}, fillBar(fillOf(space)), percent(fillOf(space))) : "–");

/** @param {Message[]} servers @param {(server: Message) => string} keyOf */
function grouped(servers, keyOf) {
  /** @type {Map<string, Message[]>} */
  const groups = new Map();
  for (const server of servers) {
    if (!groups.has(keyOf(server))) groups.set(keyOf(server), []);
    groups.get(keyOf(server))?.push(server);
  }
  return [...groups];
}

/**
 * One square for each server. The table has the same links for the keyboard.
 * @param {Message[]} servers
 */
function rackMap(servers) {
  const square = (/** @type {Message} */ server) =>
    h(`a.square.${toneOf(server)}`, {
      href: route("servers", { id: server.hop.server }), tabindex: -1,
      title: `${printable(address(server.hop))}: ${stateOf(server)}, ${percent(fillOf(server))} full`,
    });
  return h("div.racks", {}, grouped(servers, (server) => server.rack).map(([rack, members]) => {
    const hosts = grouped(members, (server) => server.hop.host);
    const live = members.filter((server) => server.state === "live").length;
    return h("div.rack", {}, link("servers", { rack }, name(rack)),
      detail(`${count(live)} of ${count(members.length)} live, on ${counted(hosts.length, "host")}`),
      h("div.hosts", { "aria-hidden": "true" }, hosts.map(([, onHost]) => h("span.host", {}, onHost.map(square)))));
  }));
}

/** @param {Message[]} duties @param {Message[]} servers */
function drains(duties, servers) {
  const replicas = new Map(servers.map((server) => [server.hop.server, server.replica_count]));
  return card("Out of service", table(["Server", "Duty", "Progress"], duties.slice(0, PAGE), (duty) => {
    const all = Math.max(replicas.get(duty.hop.server) ?? 0, duty.held_count);
    const done = duty.may_stop ? 1 : duty.held_count ? 1 - duty.held_count / all : 0;
    return [
      serverLink(duty.hop),
      [badge(duty.may_stop ? "ok" : duty.too_few_servers ? "warning" : "info", duty.duty),
        duty.until_ns > 0 && detail(`until ${dateTime(duty.until_ns / 1e6)}`)],
      [h("span.fill", {}, bar(done), percent(done)), detail(name(sentence(duty.progress)))],
    ];
  }), duties.length > PAGE && pager(`The first ${PAGE} of ${count(duties.length)}`, []));
}

/** @param {URLSearchParams} parameters @param {Message[]} servers @param {Message[]} duties */
function list(parameters, servers, duties) {
  const rack = parameters.get("rack");
  const find = parameters.get("find") ?? "";
  const matching = servers.filter((server) => (!rack || server.rack === rack) &&
    [server.hop.server, address(server.hop), server.rack, stateOf(server)].some((text) => text.includes(find)));
  matching.sort((a, b) => Number(toneOf(a) === "ok") - Number(toneOf(b) === "ok"));
  const { shown, links } = pageOf("servers", parameters, matching);
  const columns = ["Server", "Rack.wide", "State", "Fill", "Free.number.wide", "Disks.number.wide",
    "Replicas.number.wide", "Read.number.wide", "Written.number.wide"];
  return [
    heading(rack ? [link("servers", {}, "Servers"), " in ", name(rack)] : "Servers",
      searchForm("servers", { rack }, "find", "Address, rack or state", find)),
    duties.length > 0 && drains(duties, servers),
    servers.length > 0 && card("Racks", rackMap(servers)),
    card("Chunkservers", !shown.length ? empty(servers.length ? "None matches." : "None has registered yet.") : [
      table(columns, shown, (server) => [
        serverLink(server.hop), name(server.rack), badge(toneOf(server), stateOf(server)), fillCell(server),
        bytes(server.free_bytes), server.disks || "–", count(server.replica_count), byteRate(server.read_rate),
        byteRate(server.write_rate),
      ], (server) => server.hop.server),
      links,
    ]),
  ];
}

/** @param {Message} server */
async function disksOf(server) {
  if (server.state !== "live") return empty("The server does not answer, so its disks are not known.");
  const response = await tryQuery("disks", { server: server.hop.server });
  if (response instanceof QueryError) return problem(response);
  const columns = ["Directory", "State", "Fill", "Size.number.wide", "Free.number.wide", "Replicas.number.wide"];
  return table(columns, response.disks, (disk) => [
    name(disk.path),
    [badge(disk.state === "serving" ? "ok" : disk.state === "failed" ? "critical" : "warning", disk.state),
      disk.reason && detail(name(disk.reason))],
    fillCell(disk), bytes(disk.total_bytes), bytes(disk.free_bytes), count(disk.replica_count),
  ]);
}

/** @param {Message} server @param {Message | undefined} duty */
async function details(server, duty) {
  const id = server.hop.server;
  const registered = server.state !== "not registered";
  return [
    heading([link("servers", {}, "Servers"), " / ", name(address(server.hop))], badge(toneOf(server), stateOf(server))),
    card("Chunkserver", facts([
      ["Id", mono(id)], ["Rack", link("servers", { rack: server.rack }, name(server.rack))],
      ["Last heartbeat", registered ? `${duration(server.last_heartbeat_ms_ago)} ago` : "none to this master"],
      ["Replicas", registered ? `${count(server.replica_count)}, ${bytes(server.replica_bytes)}` : "–"],
      ["Read", byteRate(server.read_rate)], ["Written", byteRate(server.write_rate)],
      ["Software", name(server.software)],
    ])),
    duty && drains([duty], [server]),
    duty?.held.length > 0 && card("Chunks that still need it", table(["File", "Chunk.wide", "Reason"], duty?.held,
      (held) => [pathLink(held.path), mono(held.chunk), name(held.reason)])),
    card("Disks", await disksOf(server)),
    card("Commands", facts([
      ["Explain its state", command(`picket explain ${id}`)],
      duty ? ["Put it back in service", command(`picket server recommission ${id}`)]
        : ["Retire it", command(`picket server decommission ${id}`)],
    ])),
  ];
}

/** @type {import("./main.js").Page} */
export const servers = {
  title: "Servers",
  wants: { all_servers: true },
  async render(parameters, { activity }) {
    /** @type {Message[]} */
    const all = activity.servers.map((/** @type {Message} */ server) => ({ ...server, ...server.report }));
    all.sort((a, b) => inOrder(a.rack, b.rack) || inOrder(address(a.hop), address(b.hop)));
    /** @type {Message[]} */
    const duties = (await query("duties")).servers;
    const id = parameters.get("id");
    if (!id) return list(parameters, all, duties);
    const duty = duties.find((one) => one.hop.server === id);
    const server = all.find((one) => one.hop.server === id);
    if (server) return details(server, duty);
    if (duty) return [heading([link("servers", {}, "Servers"), " / ", mono(id)]), drains([duty], [])];
    throw new QueryError("NOT_FOUND", `the master knows no chunkserver ${id}`, "");
  },
};
