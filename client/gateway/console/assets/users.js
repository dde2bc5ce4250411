import { query } from "./api.js";
import { count, percent } from "./format.js";
import { card, command, detail, empty, heading, name, refusalCard, table } from "./widgets.js";

/** @typedef {import("./api.js").Message} Message */

/** @param {string} title @param {Message[]} rows @param {string} unit @param {(busy: number) => string} busyText */
const loadCard = (title, rows, unit, busyText) =>
  card(title, rows.length
    ? table(["User", `${unit}, 1 min.number`, "15 min.number.wide", "Requests/s, 1 min.number", "15 min.number.wide", "Waiting.number"],
      rows, (row) => [name(row.user), busyText(row.busy_1m), busyText(row.busy_15m),
        count(row.requests_1m), count(row.requests_15m), count(row.waiting)])
    : empty("No recent requests."));

/** @param {Message} limit */
const limitCells = ({ user, weight, requests, disk_percent, streams }) =>
  [name(user), ...[weight, requests, disk_percent, streams].map((value) => String(value || "–"))];

/** @type {import("./main.js").Page} */
export const users = {
  title: "Users",
  async render() {
    const content = await query("top", {}).then((top) => [
      !top.all_users && detail("Only superusers see other users."),
      loadCard("At the master", top.master, "Time", percent),
      loadCard("At the disks", top.disks, "Time of a disk", percent),
      loadCard("At the gateways", top.gateways, "Streams", count),
      card("Limits", top.limits.length
        ? table(["User", "Weight.number", "Requests/s.number", "Disk %.number", "Streams.number"], top.limits, limitCells)
        : empty("No limits."), command("picket user limit --help")),
    ], refusalCard);
    return [heading("Users", command("picket admin top")), content];
  },
};
