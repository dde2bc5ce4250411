#include "chunkserver/coding/fragment_locator.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/identity/server_proof.h"

namespace picket::cs {
namespace {

// A master that has just started may not have heard from all servers yet.
void KeepKnownSources(const proto::LocateFragmentsResponse& known, proto::LocateFragmentsResponse* answer) {
  for (const proto::FragmentSource& source : known.fragments()) {
    const auto same_index = [&](const auto& other) { return other.index() == source.index(); };
    if (std::ranges::any_of(answer->fragments(), same_index)) continue;
    *answer->add_fragments() = source;
    auto& absent = *answer->mutable_absent();
    absent.erase(std::remove_if(absent.begin(), absent.end(), same_index), absent.end());
  }
}

}  // namespace

Task<Result<RpcReply>> AskForLocations(MasterChannel* master, ServerId self, const ClusterSecret* secret,
                                       proto::LocateFragmentsRequest request) {
  constexpr Nanos kTimeout = 5s;
  request.set_server(self.value);
  std::string body = request.SerializeAsString();
  Payload proof(Buffer::Copy(ServerProof(*secret, proto::LOCATE_FRAGMENTS, body)));
  co_return co_await master->Call(proto::LOCATE_FRAGMENTS, std::move(body), std::move(proof), kTimeout);
}

FragmentLocations::FragmentLocations(ReplicaReader& reader, CodedChunk of, proto::LocateFragmentsResponse from_master)
    : answer(std::move(from_master)),
      decoder(reader, std::move(of), {answer.fragments().begin(), answer.fragments().end()}) {}

FragmentLocator::EntryPtr FragmentLocator::EntryFor(ChunkId chunk, Version version) {
  if (const EntryPtr* known = entries_.Find({chunk, version})) return *known;
  return entries_.Put({chunk, version}, std::make_shared<Entry>(env_, chunk, version));
}

void FragmentLocator::AskIfOlder(const EntryPtr& entry, Nanos age) {
  const Mono now = env_.Now();
  if (entry->asking || lookups_ >= kMaxLookups) return;
  if (entry->asked_at && now - *entry->asked_at < age && !PICKET_MUTANT(locate_fragments_paced)) return;
  entry->asking = true;
  entry->asked_at = now;
  ++lookups_;
  env_.Spawn(Ask(entry));
}

Task<> FragmentLocator::Ask(EntryPtr entry) {
  proto::LocateFragmentsRequest request;
  request.set_chunk(entry->chunk.value);
  request.set_version(entry->version.value);
  const auto reply = co_await AskForLocations(&master_, self_.server, &secret_, std::move(request));
  --lookups_;
  entry->asking = false;
  entry->error.reset();
  if (Status learned = Learn(entry.get(), reply); !learned) entry->error = std::move(learned).error();
  entry->answered.NotifyAll();
}

Status FragmentLocator::Learn(Entry* entry, const Result<RpcReply>& reply) {
  master_silent_ = !reply && reply.error().code != Code::kNotFound;
  if (!reply) {
    if (reply.error().code == Code::kNotFound) entry->locations.reset();
    return Fail(reply.error());
  }
  proto::LocateFragmentsResponse answer;
  if (!answer.ParseFromString(reply->body)) return Fail(Code::kCorrupt, "the master's response does not parse");
  PICKET_ASSIGN(of, CodedChunk::From(answer.of()));
  if (of.chunk != entry->chunk || of.version != entry->version) {
    return Fail(Code::kCorrupt, "the master's response is about another chunk");
  }
  if (entry->locations) {
    if (std::cmp_less(answer.fragments_size(), of.code.data)) KeepKnownSources(entry->locations->answer, &answer);
    // The decoder knows the CRC table, and which sources have failed.
    if (entry->locations->answer.SerializeAsString() == answer.SerializeAsString()) return {};
  }
  entry->locations = std::make_shared<FragmentLocations>(reader_, std::move(of), std::move(answer));
  return {};
}

Task<> FragmentLocator::AwaitBriefly(EntryPtr entry) {
  if (!entry->asking || master_silent_) co_return;
  const bool answered = co_await entry->answered.WaitFor(kShortWait);
  if (!answered && entry->asking) master_silent_ = true;
}

Task<Result<FragmentLocationsPtr>> FragmentLocator::Find(ChunkId chunk, Version version) {
  const EntryPtr entry = EntryFor(chunk, version);
  AskIfOlder(entry, entry->locations ? kFreshFor : kAskEvery);
  if (!entry->locations && entry->asking) co_await entry->answered.Wait();
  if (entry->locations) co_return entry->locations;
  if (entry->error && entry->error->code == Code::kNotFound) co_return Fail(*entry->error);
  co_return Fail(
      Error(Code::kWaitingFor, fmt::format("chunk {}: the master has not said where its fragments are: {}",
                                           ToString(chunk), entry->error ? entry->error->message : "too many lookups"))
          .WithNextStep("try again"));
}

Task<FragmentLocationsPtr> FragmentLocator::Probe(ChunkId chunk, Version version) {
  const EntryPtr entry = EntryFor(chunk, version);
  AskIfOlder(entry, entry->locations ? kFreshFor : kAskEvery);
  if (!entry->locations) co_await AwaitBriefly(entry);
  co_return entry->locations;
}

void FragmentLocator::Doubt(const FragmentLocations& used) {
  AskIfOlder(EntryFor(used.of().chunk, used.of().version), kAskEvery);
}

Task<FragmentLocationsPtr> FragmentLocator::Newer(FragmentLocationsPtr used) {
  const EntryPtr entry = EntryFor(used->of().chunk, used->of().version);
  if (entry->locations == used || !entry->locations) {
    AskIfOlder(entry, kAskEvery);
    co_await AwaitBriefly(entry);
  }
  co_return entry->locations == used ? nullptr : entry->locations;
}

}  // namespace picket::cs
