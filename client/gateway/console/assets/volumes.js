import { query } from "./api.js";
import { h } from "./dom.js";
import { bytes, count, duration } from "./format.js";
import { badge, card, command, detail, empty, fillBar, heading, link, name, pager, refusalCard, route, table } from "./widgets.js";

/** @typedef {import("./api.js").Message} Message */

/** @param {Message} mount */
const mountState = (mount) =>
  (mount.ending ? badge("warning", "fenced") : mount.silent && badge("critical", `silent for ${duration(mount.renewed_ms_ago)}`));

/** @param {Message} volume */
function holdersOf(volume) {
  /** @type {Message[]} */
  const mounts = volume.mounts;
  /** @type {Message[]} */
  const grants = volume.grants;
  const lines = [
    ...mounts.map((mount) => h("div", {}, name(`${mount.user} at ${mount.address}`), " ", mountState(mount), detail(name(mount.id)))),
    ...grants.filter((grant) => !mounts.some((mount) => mount.id === grant.id))
      .map((grant) => h("div", {}, "granted to ", name(grant.host), ", not mounted", detail(name(grant.id)))),
  ];
  return lines.length ? lines : "not held";
}

/** @param {Message} volume */
const cellsOf = (volume) => [
  [link("files", { path: `/volumes/${volume.name}/data` }, name(volume.name)), volume.shared && [" ", badge("info", "shared")],
    volume.state !== "READY" && [" ", badge("warning", volume.state.toLowerCase())]],
  [`${bytes(volume.used)} of ${bytes(volume.size)}`, fillBar(Math.min(1, volume.used / volume.size))],
  holdersOf(volume), count(volume.snapshots), name(volume.owner),
];

/** @type {import("./main.js").Page} */
export const volumes = {
  title: "Volumes",
  hides: "volumes that this user may not enter",
  async render(parameters) {
    const after = parameters.get("after");
    const content = await query("volumes", { after }).then((response) => card("Volumes that you may enter",
      response.volumes.length
        ? table(["Volume", "Used", "Held by", "Snapshots.wide", "Owner.wide"], response.volumes, cellsOf, (volume) => volume.inode)
        : [empty("There is no volume that you can see here."), command("picket volume create NAME --size 10GiB")],
      pager(`${count(response.volumes.length)} shown`, [
        ["First", after !== null && route("volumes")], ["Next", response.next !== "" && route("volumes", { after: response.next })],
      ])), refusalCard);
    return [heading("Volumes"), content];
  },
};
