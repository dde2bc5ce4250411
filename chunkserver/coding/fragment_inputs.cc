#include "chunkserver/coding/fragment_inputs.h"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>
#include <string>
#include <tuple>
#include <utility>

#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket::cs {

FragmentInputs::FragmentInputs(ReplicaReader& reader, CodedChunk of, std::vector<proto::FragmentSource> sources)
    : reader_(reader), of_(std::move(of)) {
  for (proto::FragmentSource& source : sources) {
    if (source.index() >= of_.fragments.size()) continue;
    sources_.push_back({.index = source.index(), .server = std::move(*source.mutable_server())});
  }
}

ReplicaAddress FragmentInputs::AddressOf(size_t source) const {
  return {.server = sources_[source].server,
          .chunk = of_.fragments[IndexOf(source)].id,
          .version = of_.fragment_version,
          .fragment = true};
}

std::vector<size_t> FragmentInputs::Ranked(const InputOptions& options) const {
  std::vector<size_t> ranked(sources_.size());
  std::iota(ranked.begin(), ranked.end(), 0);
  std::ranges::sort(ranked, {}, [&](size_t source) {
    return std::tuple(IsSuspect(source, options), !reader_.IsLocal(sources_[source].server), source);
  });
  return ranked;
}

bool FragmentInputs::IsSuspect(size_t source, const InputOptions& options) const {
  return sources_[source].failed || reader_.WasSlow(sources_[source].server) ||
         std::ranges::find(options.avoid, sources_[source].server.server()) != options.avoid.end();
}

void FragmentInputs::NoteFailure(size_t source, const Error& error) {
  ++reader_.counters().failed_inputs;
  reader_.env().Reached("coding_input_failed");
  if (error.code == Code::kUnavailable || error.code == Code::kDeadlineExceeded) {
    reader_.NoteSlow(sources_[source].server);
  }
  if (std::exchange(sources_[source].failed, true) || error.code != Code::kCorrupt) return;
  PICKET_LOG(reader_.env(), kWarning, "chunk {}: fragment {} cannot be used: {}", ToString(of_.chunk), IndexOf(source),
             error.ToString());
}

Error FragmentInputs::TooFew(size_t readable, const std::vector<Error>& failures) const {
  std::string message = fmt::format("chunk {}: {} of its {} fragments can be read, but {} are needed",
                                    ToString(of_.chunk), readable, of_.code.fragments(), of_.code.data);
  for (const Error& failure : failures) message += "; " + failure.message;
  Error error(Code::kUnavailable, std::move(message));
  if (!failures.empty()) error.server = failures.front().server;
  return std::move(error)
      .WithDetail(ErrorDetail::kTooFewFragments)
      .WithNextStep("bring back the servers of the other fragments; 'picket chunk show' lists them");
}

Task<Result<FragmentHeader>> FragmentInputs::ReadHeader(size_t source, bool with_table, InputOptions options) {
  const uint64_t size = with_table ? of_.layout().HeaderLength() : FragmentLayout::kHeaderFixedBytes;
  PICKET_CO_ASSIGN(blocks, co_await reader_.Read(AddressOf(source), 0, size, std::move(options)));
  const std::string_view bytes = blocks.bytes.view();
  auto header = FragmentHeader::ParseFixed(bytes);
  if (header) {
    if (Status same = header->CheckIs(of_, IndexOf(source)); !same) header = Fail(std::move(same).error());
  }
  if (header && with_table) header = FragmentHeader::Parse(bytes);
  if (!header) co_return Fail(BlameSource(std::move(header).error(), sources_[source].server));
  sources_[source].header_checked = true;
  co_return header;
}

Task<Result<HeaderPtr>> FragmentInputs::Header(InputOptions options) {
  if (header_) co_return header_;
  std::vector<Error> failures;
  for (const size_t source : Ranked(options)) {
    auto header = co_await ReadHeader(source, true, options);
    if (header && !header_) header_ = std::make_shared<const FragmentHeader>(std::move(*header));
    if (header_) co_return header_;
    NoteFailure(source, header.error());
    failures.push_back(std::move(header).error());
  }
  co_return Fail(TooFew(0, failures));
}

Task<Status> FragmentInputs::CheckHeader(size_t source, InputOptions options) {
  if (!sources_[source].header_checked) PICKET_CO_TRY(co_await ReadHeader(source, false, std::move(options)));
  co_return Status();
}

Task<Status> FragmentInputs::ReadContent(size_t source, Stripe stripe, InputOptions options, Blocks* into) {
  const uint32_t index = IndexOf(source);
  const FragmentLayout layout = of_.layout();
  PICKET_CO_ASSIGN(blocks, co_await reader_.Read(AddressOf(source), layout.HeaderLength() + stripe.offset,
                                                 stripe.SizeIn(of_, index), std::move(options)));
  if (index < of_.code.data && !MatchesTable(*header_, layout.Begin(index) + stripe.offset, blocks.crcs) &&
      !PICKET_MUTANT(fragment_input_checked)) {
    Error error(Code::kCorrupt,
                fmt::format("chunk {}: the bytes at {} of fragment {} do not match the chunk's checksums",
                            ToString(of_.chunk), stripe.offset, index));
    co_return Fail(BlameSource(std::move(error), sources_[source].server));
  }
  *into = std::move(blocks);
  co_return Status();
}

Task<Result<Blocks>> FragmentInputs::Read(size_t source, Stripe stripe, InputOptions options) {
  Blocks blocks;
  Status read;
  if (sources_[source].header_checked) {
    read = co_await ReadContent(source, stripe, options, &blocks);
  } else {
    std::vector<Task<Status>> both;
    both.push_back(CheckHeader(source, options));
    both.push_back(ReadContent(source, stripe, options, &blocks));
    read = co_await AllSucceed(&reader_.env(), std::move(both));
  }
  if (!read) {
    NoteFailure(source, read.error());
    co_return Fail(std::move(read).error());
  }
  sources_[source].failed = false;
  co_return blocks;
}

}  // namespace picket::cs
