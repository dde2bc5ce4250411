import { QueryError } from "./api.js";
import { address, dateTime, shellWord } from "./format.js";
import { badge, card, command, detail, empty, heading, name, pageOf, table } from "./widgets.js";

/** @typedef {import("./api.js").Message} Message */

/** @type {Record<string, import("./widgets.js").Tone>} */
const TONES = { RUNNING: "ok", STOPPED: "warning", DEAD: "critical" };

/** @param {Message} gateway */
function cellsOf({ info, state, since_ns, software }) {
  const at = (/** @type {number} */ port) => address({ host: info.host, port });
  return [
    [name(at(info.rpc_port)),
      state !== "RUNNING" && detail(["If it is retired: ", command(`picket gateway forget ${shellWord(at(info.rpc_port))}`)])],
    [badge(TONES[state], state.toLowerCase()), detail(`since ${dateTime(since_ns / 1e6)}`)],
    [name(`${info.tls ? "https" : "http"}://${at(info.http_port)}`),
      detail(info.hadoop_off && !info.sasl ? "Hadoop RPC is off" : name(`hdfs://${at(info.rpc_port)}`))],
    name(info.rack || "–"), name(software || "–"),
  ];
}

/** @type {import("./main.js").Page} */
export const gateways = {
  title: "Gateways",
  wants: { gateways: true },
  async render(parameters, { status }) {
    if (status instanceof QueryError) throw status;
    const all = [...status.gateways].sort((a, b) => Number(a.state === "RUNNING") - Number(b.state === "RUNNING"));
    const { shown, links } = pageOf("gateways", parameters, all);
    return [
      heading("Gateways", command(all.length ? "picket gateway config" : "picket cluster invite gateway")),
      card("For HDFS and WebHDFS clients",
        all.length ? [table(["Gateway", "State", "Addresses.wide", "Rack.wide", "Software.wide"], shown, cellsOf), links]
          : empty("This cluster has no gateway.")),
    ];
  },
};
