// The picture of a file: a column for each chunk, a row for each server, and a cell for each replica or fragment.
import { codeName } from "./coding.js";
import { h } from "./dom.js";
import { NO_ID, address, bytes, token } from "./format.js";
import { detail, name, serverLink } from "./widgets.js";

/** @typedef {import("./api.js").Message} Message */

/** @param {Message} chunk */
const isCoded = (chunk) => chunk.coding.fragments.length > 0;

/** @param {Message} chunk @param {Message} replica */
function replicaBox(chunk, replica) {
  // Of a coded chunk, only as many are marked `counted` as its replication factor says.
  const counts = isCoded(chunk) ? replica.readable : replica.counted;
  const tone = !counts ? "critical" : chunk.sealed ? "ok" : "info";
  const primary = chunk.primary !== NO_ID && chunk.primary === replica.hop.server;
  // A replica that would count does not while its server is dead.
  const defect = ["counted", "member"].includes(replica.worth) ? "server dead" : replica.worth;
  const state = !counts ? defect : primary ? "primary" : chunk.sealed ? "" : "open";
  if (replica.fragment !== NO_ID) {
    return h(`div.replica.${tone}`, { title: `fragment ${replica.fragment}, ${replica.state.toLowerCase()}` },
      h("b", {}, `f ${replica.fragment_index}`), h("div", {}, replica.fragment_index < chunk.coding.code.data ? "data" : "parity"),
      state && h("div.state", {}, state));
  }
  return h(`div.replica.${tone}`, { title: `${replica.state.toLowerCase()}, ${bytes(replica.length)}` },
    h("b", {}, `v ${token(replica.version)}`), h("div", {}, `g ${token(replica.generation)}`),
    state && h("div.state", {}, state));
}

/**
 * How many replicas, or distinct fragments, a chunk has and should have.
 * @param {Message} chunk @param {number} factor
 */
function redundancyOf(chunk, factor) {
  /** @type {Message[]} */
  const replicas = chunk.replicas;
  if (!isCoded(chunk)) return { good: replicas.filter((replica) => replica.counted).length, goal: factor };
  const fragments = replicas.filter((replica) => replica.readable && replica.fragment !== NO_ID);
  return { good: new Set(fragments.map((replica) => replica.fragment_index)).size, goal: chunk.coding.fragments.length };
}

/** @param {Message} chunk @param {number} factor */
function chunkHeader(chunk, factor) {
  const { good, goal } = redundancyOf(chunk, factor);
  return h("th", { scope: "col", title: `chunk ${chunk.chunk}` }, `#${chunk.index}`,
    detail(chunk.sealed ? bytes(chunk.length) : "open"), detail(`v ${token(chunk.version)}`),
    isCoded(chunk) && detail(codeName(chunk.coding.code)), good < goal && h("div.lacking", {}, `${good} of ${goal}`));
}

/** @param {Message[]} chunks @param {number} goal */
export function chunkMap(chunks, goal) {
  /** @type {Map<string, Message>} */
  const servers = new Map(chunks.flatMap((chunk) => chunk.replicas).map((replica) => [replica.hop.server, replica]));
  const placeOf = (/** @type {Message} */ replica) => `${replica.rack} ${address(replica.hop)}`;
  const rows = [...servers.values()].sort((a, b) => placeOf(a).localeCompare(placeOf(b))).map(({ hop, rack }) =>
    h("tr", {}, h("th", { scope: "row" }, serverLink(hop), detail(name(rack))), chunks.map((chunk) =>
      h("td", {}, chunk.replicas.flatMap((/** @type {Message} */ replica) =>
        replica.hop.server === hop.server ? [replicaBox(chunk, replica)] : [])))));
  return [
    h("ul.legend", {}, h("li.ok", {}, "Sealed"), h("li.info", {}, "Being written"), h("li.critical", {}, "Does not count"),
      h("li.plain", {}, "v: version, g: generation", chunks.some(isCoded) && ", f: fragment")),
    h("div.scroll", {}, h("table.chunks", {},
      h("thead", {}, h("tr", {}, h("th", { scope: "col" }, "Server"), chunks.map((chunk) => chunkHeader(chunk, goal)))),
      h("tbody", {}, rows))),
  ];
}
