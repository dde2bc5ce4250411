#include "chunkserver/coding/coded_chunk.h"

#include <fmt/format.h>

#include <set>
#include <string_view>

#include "chunkserver/disk/replica_format.h"

namespace picket::cs {
namespace {

std::unexpected<Error> InvalidCoding(ChunkId chunk, std::string_view why) {
  return Fail(Code::kInvalidArgument, fmt::format("chunk {}: its coding is invalid: {}", ToString(chunk), why));
}

}  // namespace

Result<CodedChunk> CodedChunk::From(const proto::CodedChunk& message) {
  const proto::Coding& coding = message.coding();
  CodedChunk of;
  of.chunk = ChunkId(message.chunk());
  of.version = Version(message.version());
  of.length = message.length();
  of.digest = message.digest();
  of.chunk_size = message.chunk_size();
  of.code = ErasureCode::From(coding.code());
  of.fragment_version = Version(coding.version());
  of.share_hosts = coding.share_hosts();
  of.ignore_racks = coding.ignore_racks();
  of.fragments.resize(coding.fragments_size());
  for (const proto::Coding::Fragment& listed : coding.fragments()) {
    if (listed.index() >= of.fragments.size() || of.fragments[listed.index()].id) {
      return InvalidCoding(of.chunk, fmt::format("index {} is repeated or out of range", listed.index()));
    }
    Fragment& fragment = of.fragments[listed.index()];
    fragment.id = ChunkId(listed.id());
    if (listed.has_digest()) fragment.digest = listed.digest();
  }
  PICKET_TRY(of.Check());
  return of;
}

void CodedChunk::CopyTo(proto::CodedChunk* message) const {
  message->Clear();
  message->set_chunk(chunk.value);
  message->set_version(version.value);
  message->set_length(length);
  message->set_digest(digest);
  message->set_chunk_size(chunk_size);
  proto::Coding* coding = message->mutable_coding();
  code.CopyTo(coding->mutable_code());
  coding->set_version(fragment_version.value);
  coding->set_share_hosts(share_hosts);
  coding->set_ignore_racks(ignore_racks);
  for (uint32_t index = 0; index < fragments.size(); ++index) {
    proto::Coding::Fragment* listed = coding->add_fragments();
    listed->set_index(index);
    listed->set_id(fragments[index].id.value);
    if (fragments[index].digest) listed->set_digest(*fragments[index].digest);
  }
}

Status CodedChunk::Check() const {
  if (!chunk || !version || !fragment_version) return InvalidCoding(chunk, "an ID or a version is missing");
  if (!ValidChunkSize(chunk_size) || length > chunk_size || !FragmentLayout::Applies(code, length)) {
    return InvalidCoding(
        chunk, fmt::format("{} does not apply to {} bytes with a chunk size of {}", code.Name(), length, chunk_size));
  }
  std::set<ChunkId> ids;
  for (const Fragment& fragment : fragments) {
    if (fragment.id && fragment.id != chunk) ids.insert(fragment.id);
  }
  if (fragments.size() != code.fragments() || ids.size() != fragments.size()) {
    return InvalidCoding(chunk, fmt::format("{} needs {} fragments with distinct IDs", code.Name(), code.fragments()));
  }
  return {};
}

}  // namespace picket::cs
