import { cachedQuery } from "./api.js";
import { dateTime } from "./format.js";
import { card, empty, heading, link, name, pageOf, pathLink, refusalCard, searchForm, table } from "./widgets.js";

/** @param {import("./api.js").Message} snapshot */
const cellsOf = (snapshot) =>
  [link("files", { path: snapshot.content }, name(snapshot.name)), pathLink(snapshot.path), dateTime(snapshot.made_at_ns / 1e6)];

/** @type {import("./main.js").Page} */
export const snapshots = {
  title: "Snapshots",
  hides: "snapshots in directories that this user may not list",
  async render(parameters) {
    const path = parameters.get("path") ?? "";
    const content = await cachedQuery("snapshots", { path: path || "/" }).then((response) => {
      const all = [...response.snapshots].sort((a, b) => b.made_at_ns - a.made_at_ns);
      const { shown, links } = pageOf("snapshots", parameters, all);
      return card("The newest first",
        all.length ? [table(["Snapshot", "File or directory", "Taken"], shown, cellsOf, (one) => one.content), links]
          : empty("There is no snapshot that you can see."));
    }, refusalCard);
    return [heading("Snapshots", searchForm("snapshots", {}, "path", "Only below this directory", path)), content];
  },
};
