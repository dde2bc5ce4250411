import { cachedQuery } from "./api.js";
import { count, counted } from "./format.js";
import { badge, card, detail, empty, heading, link, muted, name, pager, refusalCard, route, table } from "./widgets.js";

/** @typedef {import("./api.js").Message} Message */

/** @param {Message} bucket */
function accessOf(bucket) {
  const rights = [bucket.public_reading && "read", bucket.public_listing && "list"].filter(Boolean);
  if (rights.length) return [badge("warning", "public"), detail(`Anybody may ${rights.join(" and ")} some or all objects`)];
  return bucket.status.mode & 0o77 ? [badge("info", "shared"), detail("Other users have rights")] : badge("neutral", "private");
}

/** @param {string} root @param {Message} bucket */
const cellsOf = (root, bucket) => [
  link("files", { path: `${root === "/" ? "" : root}/${bucket.status.name}` }, name(bucket.status.name)),
  name(bucket.status.owner), accessOf(bucket),
  ...[bucket.cors_rules, bucket.expiry_rules].map((rules) => (rules ? count(rules) : muted("none"))),
];

/** @param {string} root @param {string | null} after */
async function bucketsIn(root, after) {
  const page = await cachedQuery("buckets", { path: root, after });
  const columns = ["Bucket", "Owner", "Access", "CORS rules.number.wide", "Expiry rules.number.wide"];
  return card(`In ${root}`,
    detail([`Every directory in ${root} is a bucket.`,
      page.hidden > 0 && ` Hidden from you${after || page.next ? " on this page" : ""}: ${counted(page.hidden, "bucket")}.`]),
    page.buckets.length ? table(columns, page.buckets, (bucket) => cellsOf(root, bucket), (bucket) => bucket.status.name)
      : empty("There is no bucket here that you own or may list."),
    pager("An object with the ACL public-read is public in any bucket. The page Files marks it.",
      [["First", Boolean(after) && route("buckets")], ["Next", Boolean(page.next) && route("buckets", { root, after: page.next })]]));
}

/** @type {import("./main.js").Page} */
export const buckets = {
  title: "Buckets",
  hides: "buckets that this user neither owns nor may list",
  async render(parameters) {
    /** @type {Message[]} */
    const gateways = (await cachedQuery("gateways", {})).gateways;
    const roots = new Set(gateways.filter((gateway) => gateway.s3_port).map((gateway) => gateway.s3_root || "/"));
    const cards = (roots.size ? [...roots] : ["/"]).map((root) =>
      bucketsIn(root, root === parameters.get("root") ? parameters.get("after") : null).catch(refusalCard));
    return [heading("Buckets"), await Promise.all(cards)];
  },
};
