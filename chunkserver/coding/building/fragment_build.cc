#include "chunkserver/coding/building/fragment_build.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/piece_crcs.h"

namespace picket::cs {
namespace {

using BuildRequest = proto::BuildFragmentRequest;

// Empty if nothing is wrong with the command.
std::string_view FlawOf(const BuildRequest& request, const CodedChunk& of) {
  if (request.replicas().empty() && request.fragments().empty()) return "it lists no input";
  if (request.replicas_size() + request.fragments_size() > FragmentBuild::kMaxSources)
    return "it lists too many inputs";
  const ChunkId output(request.chunk());
  const InodeId inode(request.inode());
  switch (request.output()) {
    case BuildRequest::FRAGMENT:
    case BuildRequest::DIGEST:
      if (request.index() >= of.fragments.size()) return "the code has no such index";
      if (output != of.fragments[request.index()].id || request.version() != of.fragment_version.value ||
          inode != kFragmentInode) {
        return "the output is not the fragment with that index";
      }
      return {};
    case BuildRequest::CHUNK:
      if (!output || output == of.chunk || request.version() == 0 || inode == kFragmentInode ||
          std::ranges::find(of.fragments, output, &CodedChunk::Fragment::id) != of.fragments.end()) {
        return "the output is not a new chunk";
      }
      return {};
    case BuildRequest::NOTHING:
      return output == of.chunk ? "" : "a verification must name the coded chunk";
    default:
      return "its output is unknown";
  }
}

}  // namespace

Result<std::shared_ptr<FragmentBuild>> FragmentBuild::For(ReplicaReader& reader, const BuildRequest& request) {
  PICKET_ASSIGN(of, CodedChunk::From(request.of()));
  if (const std::string_view flaw = FlawOf(request, of); !flaw.empty()) {
    return Fail(Code::kInvalidArgument,
                fmt::format("chunk {}: the command to build from it is invalid: {}", ToString(of.chunk), flaw));
  }
  return std::make_shared<FragmentBuild>(reader, request, std::move(of));
}

FragmentBuild::FragmentBuild(ReplicaReader& reader, const BuildRequest& request, CodedChunk of)
    : counters_(reader.counters()), of_(std::move(of)), output_(request.output()), index_(request.index()) {
  std::vector sources(request.fragments().begin(), request.fragments().end());
  if (proves()) {
    proof_.emplace(reader, of_, std::move(sources));
    return;
  }
  if (!sources.empty()) fragments_.emplace(reader, of_, std::move(sources));
  if (!request.replicas().empty()) {
    replicas_.emplace(reader, of_, std::vector(request.replicas().begin(), request.replicas().end()));
  }
}

uint64_t FragmentBuild::length() const {
  if (output_ == BuildRequest::CHUNK) return of_.length;
  return of_.layout().FragmentLength(proves() ? of_.code.data : index_);
}

std::optional<uint32_t> FragmentBuild::digest() const {
  if (output_ == BuildRequest::FRAGMENT || only_digest()) return of_.fragments[index_].digest;
  return of_.digest;
}

std::string FragmentBuild::Describe() const {
  const std::string chunk = fmt::format("chunk {} ({})", ToString(of_.chunk), of_.code.Name());
  if (only_digest()) return fmt::format("computed fragment {} of {}", index_, chunk);
  if (proves()) return "verified the fragments of " + chunk;
  const std::string output = output_ == BuildRequest::CHUNK ? "a copy" : fmt::format("fragment {}", index_);
  return fmt::format("built {} of {} from {}", output, chunk, replicas_ ? "a whole replica" : "fragments");
}

uint64_t FragmentBuild::HeaderLength() const {
  return output_ == BuildRequest::CHUNK ? 0 : of_.layout().HeaderLength();
}

uint64_t FragmentBuild::StepSize(uint64_t at) const {
  return at < HeaderLength() ? HeaderLength() : std::min(FragmentLayout::kPieceSize, length() - at);
}

Task<Result<Blocks>> FragmentBuild::Step(uint64_t at, InputOptions options) {
  if (proof_) co_return co_await Prove(at, std::move(options));
  if (replicas_) {
    auto blocks = co_await FromReplicas(at, options);
    if (blocks || !fragments_) co_return blocks;
    replicas_.reset();
  }
  co_return co_await FromFragments(at, std::move(options));
}

Blocks FragmentBuild::HeaderBlocks(FragmentHeader header) const {
  header.index = index_;
  Blocks blocks;
  blocks.bytes = header.Encode();
  blocks.crcs = PieceCrcs(0, blocks.bytes.view());
  return blocks;
}

Task<Result<Blocks>> FragmentBuild::Prove(uint64_t at, InputOptions options) {
  Blocks nothing;
  if (at < HeaderLength()) {
    PICKET_CO_TRY(co_await proof_->CheckTables(std::move(options)));
    co_return nothing;
  }
  PICKET_CO_ASSIGN(
      cost, co_await proof_->CheckStripe(Stripe::Covering(of_, at - HeaderLength(), StepSize(at)), std::move(options)));
  nothing.cost = cost;
  co_return nothing;
}

Task<Result<Blocks>> FragmentBuild::FromReplicas(uint64_t at, InputOptions options) {
  const uint64_t size = StepSize(at);
  if (output_ == BuildRequest::CHUNK) co_return co_await replicas_->Read(at, size, std::move(options));
  if (at < HeaderLength()) {
    PICKET_CO_ASSIGN(header, co_await replicas_->Header(std::move(options)));
    co_return HeaderBlocks(*header);
  }
  const uint64_t offset = at - HeaderLength();
  if (index_ < of_.code.data) {
    co_return co_await replicas_->Read(of_.layout().Begin(index_) + offset, size, std::move(options));
  }
  co_return co_await replicas_->Encode(index_, Stripe::Covering(of_, offset, size), std::move(options));
}

Task<Result<Blocks>> FragmentBuild::FromFragments(uint64_t at, InputOptions options) {
  const uint64_t size = StepSize(at);
  if (output_ == BuildRequest::CHUNK) co_return co_await fragments_->Read(at, size, std::move(options));
  if (at < HeaderLength()) {
    PICKET_CO_ASSIGN(header, co_await fragments_->Header(std::move(options)));
    co_return HeaderBlocks(*header);
  }
  co_return co_await fragments_->Rebuild(index_, at - HeaderLength(), size, std::move(options));
}

Status FragmentBuild::CheckDigest(const std::vector<uint32_t>& crcs) const {
  const std::optional<uint32_t> known = digest();
  const uint32_t actual = DigestOfCrcs(crcs);
  if (!known || *known == actual || PICKET_MUTANT(rebuilt_digest)) return {};
  ++counters_.decode_mismatches;
  return Fail(Error(Code::kCorrupt, fmt::format("{}, but it does not have the recorded digest", Describe()))
                  .WithDetail(ErrorDetail::kDecodeMismatch)
                  .WithTokens(*known, actual)
                  .WithNextStep("build it on another server"));
}

void FragmentBuild::CountSuccess() {
  if (only_digest()) return;
  if (proves()) {
    ++counters_.codings_proved;
  } else if (output_ == BuildRequest::CHUNK) {
    ++counters_.chunks_decoded;
  } else {
    ++(replicas_ ? counters_.fragments_built : counters_.fragments_rebuilt);
  }
}

}  // namespace picket::cs
