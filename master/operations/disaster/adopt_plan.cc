#include "master/operations/disaster/adopt_plan.h"

#include <algorithm>
#include <set>

#include "common/base/check.h"
#include "common/base/erasure/code.h"
#include "common/base/mutation.h"

namespace picket {
namespace {

Adoption No(std::string why) {
  Adoption out;
  out.why = "not adopted: " + std::move(why);
  return out;
}

}  // namespace

Adoption PlanAdoption(const record::Chunk* record, const std::vector<Replica>& ahead, uint32_t epoch) {
  PICKET_CHECK(!ahead.empty());
  if (record == nullptr) return No("the master has no record of the chunk; unless it completes a file, it goes to /lost+found");
  if (record->inode() == 0) return No("the chunk's file was deleted; it can be discarded");
  if (record->has_coding() || record->fragment_of() != 0) return No("coded data never changes; it can be discarded");
  if (record->integrity()) return No("the chunk is frozen: its replicas do not match the acknowledged writes");
  const Version newest = std::ranges::max_element(ahead, {}, &Replica::version)->version;
  if (newest.epoch() >= epoch) {
    return No("its epoch is not older than the master's; run 'picket admin adopt' and restart the master first");
  }
  std::vector<const Replica*> top;
  for (const Replica& replica : ahead) {
    if (replica.version == newest && replica.state != proto::CORRUPT && replica.state != proto::CREATING) {
      top.push_back(&replica);
    }
  }
  if (top.empty()) return No("no replica of the newest version is complete");
  Adoption out;
  out.version = newest;
  out.record = *record;
  out.record.set_current(newest.value);
  out.record.set_minted(std::max(record->minted(), newest.value));
  const bool all_sealed = std::ranges::all_of(top, [](const Replica* one) { return one->state == proto::SEALED; });
  const Replica& longest = **std::ranges::max_element(top, {}, &Replica::length);
  out.record.set_length(std::min(record->length(), longest.length));
  if (!record->sealed() || !all_sealed) {
    out.record.set_sealed(false);
    out.record.clear_members();
    for (const Replica* replica : top) out.record.add_members()->set_server(replica->server.value);
    out.possible = true;
    return out;
  }
  const Replica& first = *top.front();
  for (const Replica* replica : top) {
    const bool equal = replica->length == first.length && replica->digest == first.digest;
    if (!equal && !PICKET_MUTANT(adopt_agree)) return No("the newest replicas differ; discard all but one");
  }
  out.record.set_length(first.length);
  out.record.set_digest(first.digest);
  out.possible = true;
  return out;
}

bool IsValidHeader(const proto::CodedChunk& of, ChunkId fragment) {
  const ErasureCode code = ErasureCode::From(of.coding().code());
  if (!FragmentLayout::Applies(code, of.length()) || of.length() > of.chunk_size()) return false;
  std::set<uint32_t> indexes;
  std::set<uint64_t> ids;
  for (const proto::Coding::Fragment& one : of.coding().fragments()) {
    if (one.index() >= code.fragments() || !indexes.insert(one.index()).second) return false;
    if (one.id() == 0 || one.id() == of.chunk() || !ids.insert(one.id()).second) return false;
  }
  return indexes.size() == code.fragments() && ids.contains(fragment.value);
}

Result<record::Chunk> PlanCodingAdoption(const record::Chunk* record, const proto::CodedChunk& of,
                                         const std::vector<Replica>& whole, uint32_t epoch) {
  const auto refuse = [&of](const std::string& why) {
    return Fail(Code::kConflict, "it is a fragment of chunk " + ToString(ChunkId(of.chunk())) + ", " + why);
  };
  if (record == nullptr) return refuse("of which the master has no record; it goes to /lost+found if enough fragments are there, and can otherwise be discarded");
  if (record->inode() == 0) return refuse("whose file was deleted; it can be discarded");
  if (record->has_coding() || record->fragment_of() != 0) return refuse("which has other fragments");
  if (std::max(Version(of.version()), Version(of.coding().version())).epoch() >= epoch) {
    return refuse("from an epoch that is not older than the master's; run 'picket admin adopt' and restart the master");
  }
  const auto is_newer = [&of](const Replica& replica) { return replica.version.value > of.version(); };
  if (record->current() > of.version() || std::ranges::any_of(whole, is_newer))
    return refuse("which has changed since");
  const bool same_version = record->sealed() && record->current() == of.version();
  const bool differs = same_version && (record->length() != of.length() || record->digest() != of.digest());
  if (differs || of.chunk_size() != record->chunk_size()) {
    return refuse("but its length or digest contradicts the master's record");
  }
  record::Chunk adopted = *record;
  // A version that was minted since is not needed any more: a coded chunk never gets another.
  adopted.set_minted(of.version());
  adopted.set_current(of.version());
  adopted.set_sealed(true);
  adopted.set_length(of.length());
  adopted.set_digest(of.digest());
  adopted.set_integrity(false);
  adopted.clear_members();
  *adopted.mutable_coding() = of.coding();
  return adopted;
}

}  // namespace picket
