// Erasure coding: the space that it saves, and how far the conversion is.
import { h } from "./dom.js";
import { bytes, count, counted, sentence } from "./format.js";
import { badge, card, facts, name, tile } from "./widgets.js";

/** @typedef {import("./api.js").Message} Message */

/** @param {Message} coded the totals of coded chunks */
export const savedBytes = (coded) => Math.max(coded.replicated_bytes - coded.fragment_bytes, 0);

/** @param {Message} code */
export const codeName = (code) => `rs-${code.data}-${code.parity}`;

/**
 * Nothing for a cluster that does not use erasure coding.
 * @param {Message} conversion
 */
export function conversionCard(conversion) {
  const { progress, running, encoded, decoded, failed } = conversion;
  if (!progress) return false;
  const { coded } = progress;
  const left = progress.chunks_to_encode + progress.chunks_to_decode;
  if (coded.chunks + left + running + failed === 0) return false;
  const directions = [
    progress.chunks_to_encode > 0 && `${bytes(progress.bytes_to_encode)} to encode`,
    progress.chunks_to_decode > 0 && `${bytes(progress.bytes_to_decode)} to decode`,
  ].filter(Boolean).join(", ");
  return card("Erasure coding",
    h("div.tiles", {},
      tile("Coded", counted(coded.chunks, "chunk"), `${bytes(coded.bytes)} in ${bytes(coded.fragment_bytes)} of fragments`),
      tile("Space saved", bytes(savedBytes(coded)), `replicas would take ${bytes(coded.replicated_bytes)}`),
      tile("Left to convert", counted(left, "chunk"), directions || "all as the policies say"),
      tile("Being converted", counted(running, "chunk"),
        `so far ${count(encoded)} encoded, ${count(decoded)} decoded, ${count(failed)} failed`)),
    facts([["State", badge(conversion.state.startsWith("paused") ? "warning" : "ok", conversion.state)]]),
    progress.waiting_for && h("p.muted", {}, name(sentence(`Some chunks wait: ${progress.waiting_for}`))),
    conversion.last_failure && h("p.muted", {}, name(sentence(`Last failure: ${conversion.last_failure}`))));
}
