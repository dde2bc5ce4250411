// Grants of open chunks, at the seam: no client of the library asks for them one after the other, but all ask at once
// when a server dies that had many open chunks. A grant raises the durable version of every replica, commits the new
// set in the master, and gives the lease.
#include <optional>

#include "bench/load/workload.h"
#include "client/core/session/master_client.h"
#include "client/core/session/session_requests.h"
#include "common/env/posix/posix_env.h"
#include "common/env/posix/process/os_user.h"
#include "common/env/sync.h"

namespace picket::bench {
namespace {

constexpr Nanos kPatience = 60s;

std::string UserOf(const WorkloadOptions& options) { return options.user.empty() ? OsUser() : options.user; }

// One open file with one open chunk, and its writer's place in it.
struct Writer {
  std::string path;
  std::string owner;
  proto::AddChunkRequest session;  // who writes: inode, generation, holder
  proto::WriteGrant grant;
  std::vector<double> latencies_us;
};

Task<Status> Open(Env* env, MasterClient* master, uint32_t replication, Writer* writer) {
  const Mono deadline = env->Now() + kPatience;
  proto::CreateRequest create;
  create.set_path(writer->path);
  create.set_overwrite(true);
  create.set_parents(true);
  create.set_mode(0644);
  create.set_owner(writer->owner);
  create.set_replication(replication);
  create.set_holder(master->client().value);
  auto created = co_await master->Mutate<proto::CreateResponse>(proto::CREATE, std::move(create), deadline);
  if (!created) co_return Fail(created.error());
  writer->session.set_inode(created->status().inode());
  writer->session.set_generation(created->generation());
  writer->session.set_holder(master->client().value);
  auto grant = co_await master->Mutate<proto::WriteGrant>(proto::ADD_CHUNK, writer->session, deadline);
  if (!grant) co_return Fail(grant.error());
  writer->grant = std::move(*grant);
  co_return Status();
}

Task<Status> AskAgain(Env* env, MasterClient* master, uint32_t times, Writer* writer) {
  for (uint32_t i = 0; i < times; ++i) {
    proto::GrantRequest request = GoOnRequest(writer->grant, {}, Error(Code::kConnectionLost, "picket-load"));
    request.set_inode(writer->session.inode());
    request.set_generation(writer->session.generation());
    request.set_holder(writer->session.holder());
    const Mono begun = env->Now();
    auto grant = co_await master->Mutate<proto::WriteGrant>(proto::GRANT, std::move(request), begun + kPatience);
    if (!grant) co_return Fail(grant.error());
    writer->latencies_us.push_back(std::chrono::duration<double, std::micro>(env->Now() - begun).count());
    writer->grant = std::move(*grant);
  }
  co_return Status();
}

Task<Status> GiveUp(Env* env, MasterClient* master, const Writer* writer) {
  proto::AbandonRequest request;
  request.set_inode(writer->session.inode());
  request.set_generation(writer->session.generation());
  request.set_holder(writer->session.holder());
  auto gone =
      co_await master->Mutate<proto::AbandonResponse>(proto::ABANDON, std::move(request), env->Now() + kPatience);
  if (!gone) co_return Fail(gone.error());
  co_return Status();
}

// All at once; the first error.
template <class Step>
Task<Status> ForEach(Env* env, std::vector<Writer>* writers, Step step) {
  std::vector<Task<Status>> tasks;
  for (Writer& writer : *writers) tasks.push_back(step(&writer));
  const std::vector<Status> ends = co_await WhenAll(env, std::move(tasks));
  const auto failed = std::ranges::find_if(ends, [](const Status& end) { return !end.has_value(); });
  co_return failed == ends.end() ? Status() : *failed;
}

Task<Result<Measured>> Run(Env* env, MasterClient* master, const WorkloadOptions* options) {
  std::vector<Writer> writers(options->clients);
  for (size_t i = 0; i < writers.size(); ++i) {
    writers[i].path = options->path + "/" + std::to_string(i);
    writers[i].owner = UserOf(*options);
  }
  PICKET_CO_TRY(co_await ForEach(env, &writers, [=](Writer* w) { return Open(env, master, options->replication, w); }));
  const Meter meter(options->servers);
  const uint32_t times = std::max(1u, options->operations / options->clients);
  PICKET_CO_TRY(co_await ForEach(env, &writers, [=](Writer* w) { return AskAgain(env, master, times, w); }));
  Measured measured = meter.Stop();
  for (const Writer& writer : writers) {
    measured.latencies_us.insert(measured.latencies_us.end(), writer.latencies_us.begin(), writer.latencies_us.end());
  }
  measured.operations = measured.latencies_us.size();
  PICKET_CO_TRY(co_await ForEach(env, &writers, [=](Writer* w) { return GiveUp(env, master, w); }));
  co_return measured;
}

Task<> Finish(PosixEnv* env, Task<Result<Measured>> run, std::optional<Result<Measured>>* into) {
  *into = co_await std::move(run);
  env->RequestStop();
}

Outcome Grants(const WorkloadOptions& options) {
  const auto address = ParseMasterList(options.master);
  if (!address) return std::unexpected(address.error().ToString());
  PosixEnv env(PosixOptions{.name = "picket-load", .log_level = LogLevel::kError});
  proto::Caller caller;
  caller.set_user(UserOf(options));
  MasterClient master(env, *address, ClientId(env.Random()), 4s, caller);
  std::optional<Result<Measured>> result;
  env.Spawn(Finish(&env, Run(&env, &master, &options), &result));
  env.Run();
  if (!result) return std::unexpected("it was interrupted");
  if (!*result) return std::unexpected(result->error().ToString());
  return std::move(**result);
}

}  // namespace

std::map<std::string, Workload> GrantWorkloads() { return {{"grant", Grants}}; }

}  // namespace picket::bench
