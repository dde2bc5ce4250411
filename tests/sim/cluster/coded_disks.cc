#include "tests/sim/cluster/coded_disks.h"

#include <fmt/format.h>
#include <isa-l/erasure_code.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/block.h"
#include "common/base/crc32c.h"
#include "common/base/erasure/code.h"

namespace picket::sim {
namespace {

// `contents` are those of the fragments, by index.
std::optional<std::string> ContentComplaint(ErasureCode code, uint32_t digest, std::vector<std::string> contents) {
  std::vector<uint32_t> table;
  for (uint32_t i = 0; i < code.data; ++i) {
    const std::string_view data = contents[i];
    for (size_t at = 0; at < data.size(); at += kBlockSize) table.push_back(Crc32c(data.substr(at, kBlockSize)));
  }
  if (Crc32c(table.data(), table.size() * sizeof(uint32_t)) != digest) return "its data fragments have other bytes";

  constexpr size_t kTableBytes = 32;  // for each coefficient
  const auto k = static_cast<int>(code.data);
  const auto m = static_cast<int>(code.parity);
  const size_t length = contents.back().size();
  std::vector<uint8_t> matrix(size_t{code.fragments()} * code.data);
  std::vector<uint8_t> tables(kTableBytes * code.data * code.parity);
  gf_gen_cauchy1_matrix(matrix.data(), k + m, k);
  ec_init_tables(k, m, &matrix[size_t{code.data} * code.data], tables.data());
  std::vector<std::vector<uint8_t>> bytes;
  std::vector<uint8_t*> pointers;
  for (uint32_t i = 0; i < code.fragments(); ++i) {
    std::vector<uint8_t>& fragment = bytes.emplace_back(length);
    if (i < code.data) std::ranges::copy(std::string_view(contents[i]).substr(0, length), fragment.begin());
    pointers.push_back(fragment.data());
  }
  ec_encode_data(static_cast<int>(length), k, m, tables.data(), pointers.data(), &pointers[code.data]);
  for (uint32_t i = code.data; i < code.fragments(); ++i) {
    if (Crc32c(bytes[i].data(), length) != Crc32c(contents[i])) return fmt::format("fragment {} is wrong parity", i);
  }
  return std::nullopt;
}

}  // namespace

std::optional<std::string> CodedChunkComplaint(const Cluster& cluster, const proto::ChunkLocation& chunk) {
  const ErasureCode code = ErasureCode::From(chunk.coding().code());
  const FragmentLayout layout(code, chunk.length());
  std::vector<std::string> contents(code.fragments());
  std::map<size_t, uint32_t> in_rack;
  std::set<uint32_t> found;
  bool damaged = false;
  for (size_t server = 0; server < cluster.servers().size(); ++server) {
    const auto replicas = cluster.ReplicasOf(server);
    size_t here = 0;
    for (const proto::Coding::Fragment& fragment : chunk.coding().fragments()) {
      const auto replica = replicas.find(ChunkId(fragment.id()));
      if (replica == replicas.end() || replica->second.slot.state != cs::ReplicaState::kSealed) continue;
      if (!found.insert(fragment.index()).second) return fmt::format("fragment {} is there twice", fragment.index());
      if (++here > 1) return cluster.servers()[server]->name() + " has two of its fragments";
      if (++in_rack[cluster.RackOf(server)] > code.parity && cluster.racks() > 1)
        return "a rack has too many fragments";
      damaged = damaged || cluster.harm().damaged.contains(cluster.server_id(server)) ||
                cluster.harm().scattered.contains(ChunkId(fragment.id()));
      contents.at(fragment.index()) =
          replica->second.Read(layout.HeaderLength(), layout.ContentLength(fragment.index()));
    }
  }
  if (found.size() < code.fragments())
    return fmt::format("{} of {} fragments are there", found.size(), code.fragments());
  return damaged ? std::nullopt : ContentComplaint(code, chunk.digest(), std::move(contents));
}

}  // namespace picket::sim
