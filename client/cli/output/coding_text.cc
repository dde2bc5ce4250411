#include "client/cli/output/coding_text.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "client/cli/output/text.h"
#include "client/core/hadoop_coding.h"

namespace picket::cli {
namespace {

std::string ChunkCountText(uint64_t chunks) { return fmt::format("{} chunk{}", chunks, chunks == 1 ? "" : "s"); }

}  // namespace

Json FactsOf(const client::CodingTotals& totals) {
  return {{"chunks", totals.chunks},
          {"bytes", totals.bytes},
          {"fragment_bytes", totals.fragment_bytes},
          {"replicated_bytes", totals.replicated_bytes},
          {"saved_bytes", totals.saved_bytes()}};
}

Json FactsOf(const client::CodingProgress& progress) {
  return {{"coded", FactsOf(progress.coded)},
          {"chunks_to_encode", progress.chunks_to_encode},
          {"bytes_to_encode", progress.bytes_to_encode},
          {"chunks_to_decode", progress.chunks_to_decode},
          {"bytes_to_decode", progress.bytes_to_decode},
          {"chunks_with_replicas", progress.chunks_with_replicas},
          {"waiting_for", progress.waiting_for.empty() ? Json() : Json(progress.waiting_for)}};
}

Json FactsOf(const client::ConversionInfo& conversion) {
  Json facts{{"state", conversion.state},
             {"running", conversion.running},
             {"encoded", conversion.encoded},
             {"decoded", conversion.decoded},
             {"failed", conversion.failed},
             {"last_failure", conversion.last_failure.empty() ? Json() : Json(conversion.last_failure)}};
  facts["progress"] = conversion.progress ? FactsOf(*conversion.progress) : Json();
  return facts;
}

std::vector<std::string> ServersOfFragment(const std::vector<client::ReplicaInfo>& replicas, uint64_t fragment) {
  std::vector<std::string> servers;
  for (const client::ReplicaInfo& replica : replicas) {
    if (replica.readable && replica.fragment == fragment) servers.push_back(replica.server);
  }
  return servers;
}

Json CodingFactsOf(const client::ChunkCoding& coding, const std::vector<client::ReplicaInfo>& replicas) {
  Json fragments = Json::array();
  for (const client::FragmentInfo& fragment : coding.fragments) {
    fragments.push_back({{"index", fragment.index},
                         {"id", HexId(fragment.id)},
                         {"parity", fragment.index >= coding.data},
                         {"length", fragment.length},
                         {"servers", ServersOfFragment(replicas, fragment.id)}});
  }
  return {{"code", coding.code}, {"data", coding.data}, {"parity", coding.parity}, {"fragments", std::move(fragments)}};
}

std::string CodedText(const client::CodingTotals& totals) {
  return fmt::format("{}, {} in {} of fragments, {} saved", ChunkCountText(totals.chunks), HumanBytes(totals.bytes),
                     HumanBytes(totals.fragment_bytes), HumanBytes(totals.saved_bytes()));
}

std::string LeftText(const client::CodingProgress& progress) {
  std::vector<std::string> parts;
  if (progress.chunks_to_encode > 0) {
    parts.push_back(fmt::format("{} ({}) to encode", ChunkCountText(progress.chunks_to_encode),
                                HumanBytes(progress.bytes_to_encode)));
  }
  if (progress.chunks_to_decode > 0) {
    parts.push_back(fmt::format("{} ({}) to decode", ChunkCountText(progress.chunks_to_decode),
                                HumanBytes(progress.bytes_to_decode)));
  }
  if (progress.chunks_with_replicas > 0) {
    parts.push_back(ChunkCountText(progress.chunks_with_replicas) + " with replicas to remove");
  }
  return fmt::format("{}{}{}", fmt::join(parts, ", "), progress.waiting_for.empty() ? "" : "; ", progress.waiting_for);
}

std::string FragmentText(const client::ChunkCoding& coding, uint32_t index) {
  return fmt::format("{} ({})", index, index < coding.data ? "data" : "parity");
}

std::string PolicyColumn(const std::string& code, bool is_file, bool hadoop_names) {
  if (!hadoop_names) return code.empty() ? "none" : code;
  std::optional<ErasureCode> parsed;
  if (!code.empty()) parsed = ErasureCode::Parse(code).value_or(ErasureCode());
  return std::string(HadoopSummaryPolicy(parsed, is_file));
}

}  // namespace picket::cli
