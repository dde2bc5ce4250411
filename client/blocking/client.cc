#include "picket/client.h"

#include <charconv>

#include "client/blocking/convert.h"
#include "client/blocking/error_map.h"
#include "client/blocking/handles/lock.h"
#include "client/blocking/handles/random_writer.h"
#include "client/blocking/handles/reader.h"
#include "client/blocking/handles/records.h"
#include "client/blocking/handles/writer.h"
#include "client/blocking/inspect.h"
#include "client/blocking/name_calls.h"
#include "client/blocking/security/connect.h"
#include "client/blocking/settings.h"
#include "client/blocking/text_checks.h"
#include "client/blocking/upkeep.h"
#include "client/core/coding_calls.h"
#include "client/core/links.h"
#include "client/core/update.h"
#include "proto/gateways.pb.h"

namespace picket::client {
namespace {

template <class Response>
auto Translated(const picket::Result<Response>& answer) -> Result<decltype(Public(*answer))> {
  if (!answer) return PublicFailure(answer.error());
  return Public(*answer);
}
Result<> Translated(const Status& done) { return done ? Result<>() : PublicFailure(done.error()); }

class BlockingClient final : public NameCalls {
 public:
  explicit BlockingClient(std::shared_ptr<ClientLoop> loop)
      : NameCalls(loop), loop_(std::move(loop)), master_(loop_->thread()->options().master.ToString()),
        user_(loop_->thread()->options().user) {}

  Result<std::unique_ptr<Writer>> Create(std::string_view path, const CreateOptions& options) override {
    if (auto good = CheckWriterId(options.writer_id); !good) return PublicFailure(good.error());
    auto file = Run<std::unique_ptr<FileWriter>>(
        path, [path = std::string(path), create = ToCore(options)](FileSystem& files) { return files.Create(path, create); });
    if (!file) return PublicFailure(file.error());
    return std::make_unique<BlockingWriter>(loop_->thread(), std::move(*file), std::string(path));
  }

  Result<FileStatus> WriteFile(std::string_view path, std::string_view bytes, const CreateOptions& options,
                               std::vector<std::string>* warnings) override {
    if (auto good = CheckWriterId(options.writer_id); !good) return PublicFailure(good.error());
    return StatusFrom(path, [&, copy = loop_->thread()->Copy(bytes), create = ToCore(options)](FileSystem& files) {
      return files.WriteFile(std::string(path), copy, create, warnings);
    });
  }

  Result<std::unique_ptr<Reader>> Open(std::string_view path) override {
    auto file =
        Run<std::unique_ptr<FileReader>>(path, [path = std::string(path)](FileSystem& files) { return files.Open(path); });
    if (!file) return PublicFailure(file.error());
    return std::make_unique<BlockingReader>(loop_->thread(), std::move(*file), std::string(path));
  }

  Result<std::string> ReadFile(std::string_view path, uint64_t max_bytes) override {
    auto bytes = Run<Buffer>(path, [&](FileSystem& files) { return files.ReadFile(std::string(path), max_bytes); });
    if (!bytes) return PublicFailure(bytes.error());
    return std::string(bytes->view());
  }

  Result<std::unique_ptr<Writer>> Append(std::string_view path, const AppendOptions& options) override {
    if (auto good = CheckWriterId(options.writer_id); !good) return PublicFailure(good.error());
    auto file = Run<std::unique_ptr<FileWriter>>(
        path, [path = std::string(path), append = ToCore(options)](FileSystem& files) {
          return files.OpenForAppend(path, append);
        });
    if (!file) return PublicFailure(file.error());
    return std::make_unique<BlockingWriter>(loop_->thread(), std::move(*file), std::string(path));
  }

  Result<std::unique_ptr<client::RandomWriter>> OpenForWrite(std::string_view path,
                                                             const AppendOptions& options) override {
    if (auto good = CheckWriterId(options.writer_id); !good) return PublicFailure(good.error());
    auto file = Run<std::unique_ptr<picket::RandomWriter>>(
        path, [path = std::string(path), append = ToCore(options)](FileSystem& files) {
          return files.OpenForWrite(path, append);
        });
    if (!file) return PublicFailure(file.error());
    return std::make_unique<BlockingRandomWriter>(loop_->thread(), std::move(*file), std::string(path));
  }

  Result<std::unique_ptr<client::RecordAppender>> AppendRecords(std::string_view path,
                                                                const AppendOptions& options) override {
    if (auto good = CheckWriterId(options.writer_id); !good) return PublicFailure(good.error());
    auto appender = Run<std::unique_ptr<picket::RecordAppender>>(
        path, [path = std::string(path), append = ToCore(options)](FileSystem& files) {
          return files.AppendRecords(path, append);
        });
    if (!appender) return PublicFailure(appender.error());
    return std::make_unique<BlockingRecordAppender>(loop_->thread(), std::move(*appender));
  }

  Result<std::unique_ptr<client::RecordReader>> ReadRecords(std::string_view path) override {
    auto reader = Run<std::unique_ptr<picket::RecordReader>>(
        path, [path = std::string(path)](FileSystem& files) { return files.ReadRecords(path); });
    if (!reader) return PublicFailure(reader.error());
    return std::make_unique<BlockingRecordReader>(loop_->thread(), std::move(*reader));
  }

  Result<std::unique_ptr<Lock>> TakeLock(std::string_view path, const client::LockOptions& options) override {
    if (auto good = CheckWriterId(options.writer_id); !good) return PublicFailure(good.error());
    picket::LockOptions lock{.shared = options.shared,
                             .wait = std::chrono::milliseconds(options.wait_ms),
                             .writer_id = options.writer_id,
                             .lock_delay_ms = options.lock_delay_ms,
                             .renew_period = std::chrono::milliseconds(options.renew_ms)};
    lock.limits.set_soft_ms(options.ttl_ms);
    auto taken = Run<std::shared_ptr<LockSession>>(
        path, [path = std::string(path), lock](FileSystem& files) { return files.Lock(path, lock); });
    if (!taken) return PublicFailure(taken.error());
    return std::make_unique<BlockingLock>(loop_->thread(), std::move(*taken), std::string(path));
  }

  Result<std::unique_ptr<Client>> UnderLock(std::string_view sequencer) override {
    auto view = Run<std::unique_ptr<FileSystem>>([&](FileSystem& files) { return files.UnderLock(std::string(sequencer)); });
    if (!view) return PublicFailure(view.error());
    return std::make_unique<BlockingClient>(std::make_shared<ClientLoop>(loop_->thread(), std::move(*view)));
  }

  Result<SequencerState> CheckSequencer(std::string_view text, std::string_view server) override {
    if (auto good = CheckText("sequencer", text); !good) return PublicFailure(good.error());
    if (auto good = CheckText("server", server); !good) return PublicFailure(good.error());
    Endpoint endpoint;
    if (!server.empty()) {
      auto parsed = ParseEndpoint(server);
      if (!parsed) return PublicFailure(parsed.error());
      endpoint = std::move(*parsed);
    }
    auto answer = loop_->Run<picket::Result<proto::CheckSequencerResponse>>(
        [text = std::string(text), endpoint](FileSystem& files) { return files.CheckSequencer(text, endpoint); });
    if (!answer) return PublicFailure(answer.error());
    return ToPublic(*answer);
  }

  Result<FileStatus> Truncate(std::string_view path, uint64_t length, const client::TruncateOptions& options) override {
    if (auto good = CheckWriterId(options.writer_id); !good) return PublicFailure(good.error());
    picket::TruncateOptions truncate{.writer_id = options.writer_id, .conditions = ToProto(options.conditions)};
    return StatusFrom(path, [path = std::string(path), length, truncate, grow = options.may_grow](FileSystem& files) {
      return grow ? links::Resize(&files, path, length, truncate) : files.Truncate(path, length, truncate);
    });
  }

  Result<FileStatus> Concat(std::string_view target, const std::vector<std::string>& sources,
                            const Conditions& conditions) override {
    for (const std::string& source : sources) {
      if (auto good = CheckText("path of a source", source); !good) return PublicFailure(good.error());
    }
    return StatusFrom(target, [target = std::string(target), sources, c = ToProto(conditions)](FileSystem& files) {
      return files.Concat(target, sources, c);
    });
  }

  Result<FileStatus> Update(std::string_view path, const client::UpdateFunction& change,
                            const client::UpdateOptions& options) override {
    if (auto good = CheckWriterId(options.create.writer_id); !good) return PublicFailure(good.error());
    picket::UpdateOptions core{.create = ToCore(options.create),
                               .max_attempts = options.max_attempts,
                               .max_bytes = options.max_bytes};
    std::shared_ptr<Updater> updater;
    while (true) {
      auto read = Run<picket::FileContent>(path, [&, path = std::string(path)](FileSystem& files) {
        if (!updater) updater = std::make_shared<Updater>(&files, path, std::move(core));
        return updater->Read();
      });
      if (!read) return PublicFailure(read.error());
      client::FileContent content{read->exists, std::move(read->bytes), Public(read->status, std::string(path))};
      auto bytes = change(content);
      if (!bytes) return std::unexpected(bytes.error());
      if (!*bytes) return content.status;
      read->bytes.clear();
      auto replaced = Run<std::optional<proto::FileStatus>>(path, [&](FileSystem&) {
        return updater->Replace(std::move(*read), std::move(**bytes));
      });
      if (!replaced) return PublicFailure(replaced.error());
      if (*replaced) return Public(**replaced, std::string(path));
    }
  }

  Result<FileStatus> Stat(std::string_view path) override {
    auto answer =
        Run<std::string>(path, [path = std::string(path)](FileSystem& files) { return files.StatBytes(path); });
    if (!answer) return PublicFailure(answer.error());
    proto::StatResponse response;
    if (!response.ParseFromString(*answer)) return DoesNotParse();
    return Public(response.status(), std::string(path));
  }

  Result<> Access(std::string_view path, uint32_t rights) override {
    return Translated(Run<void>(path, [&](FileSystem& files) { return files.Access(std::string(path), rights); }));
  }

  Result<FileStatus> Mkdir(std::string_view path, bool parents, std::optional<uint32_t> mode,
                           const Conditions& conditions) override {
    return StatusFrom(path, [path = std::string(path), parents, mode = CreationMode(mode, 0777),
                             c = ToProto(conditions)](FileSystem& files) {
      return files.Mkdir(path, parents, mode.bits, c, mode.umasked_bits);
    });
  }

  Result<> Rename(std::string_view from, std::string_view to, bool overwrite, const Conditions& conditions) override {
    if (auto good = CheckText("new path", to); !good) return PublicFailure(good.error());
    return Translated(Run<void>(from, [from = std::string(from), to = std::string(to), overwrite,
                                 c = ToProto(conditions)](FileSystem& files) {
      return files.Rename(from, to, overwrite, c);
    }));
  }

  Result<> RestoreFromTrash(std::string_view trash_path, std::string_view path) override {
    if (auto good = CheckText("new path", path); !good) return PublicFailure(good.error());
    return Translated(Run<void>(trash_path, [from = std::string(trash_path), to = std::string(path)](FileSystem& files) {
      return files.Rename(from, to, /*overwrite=*/false, {}, /*restore_parents=*/true);
    }));
  }

  Result<std::string> Remove(std::string_view path, const client::RemoveOptions& options) override {
    picket::RemoveOptions remove{.recursive = options.recursive,
                                 .skip_trash = options.skip_trash,
                                 .only_inode = {},
                                 .conditions = ToProto(options.conditions)};
    auto where = Run<std::string>(
        path, [path = std::string(path), remove](FileSystem& files) { return files.Remove(path, remove); });
    if (!where) return PublicFailure(where.error());
    return std::move(*where);
  }

  Result<FileStatus> SetTimes(std::string_view path, int64_t mtime_ns, const Conditions& conditions) override {
    return StatusFrom(path, [path = std::string(path), mtime_ns, c = ToProto(conditions)](FileSystem& files) {
      return files.SetTime(path, mtime_ns, c);
    });
  }
  Result<FileStatus> SetMode(std::string_view path, uint32_t mode, const Conditions& conditions) override {
    return StatusFrom(path, [path = std::string(path), mode, c = ToProto(conditions)](FileSystem& files) {
      return files.SetMode(path, mode, c);
    });
  }
  Result<FileStatus> SetOwner(std::string_view path, std::string_view owner, std::string_view group,
                              const Conditions& conditions) override {
    if (auto good = CheckText("owner", owner); !good) return PublicFailure(good.error());
    if (auto good = CheckText("group", group); !good) return PublicFailure(good.error());
    return StatusFrom(path, [path = std::string(path), owner = std::string(owner), group = std::string(group),
                             c = ToProto(conditions)](FileSystem& files) {
      return files.SetOwner(path, owner, group, c);
    });
  }

  Result<client::Summary> Summarize(std::string_view path) override {
    auto answer = Run<proto::SummaryResponse>(
        path, [path = std::string(path)](FileSystem& files) { return SummaryWithCoding(&files, path); });
    if (!answer) return PublicFailure(answer.error());
    return Public(*answer);
  }

  Result<std::vector<ChunkInfo>> Chunks(std::string_view path) override {
    auto answer = Run<std::vector<proto::ChunkLocation>>(
        path, [path = std::string(path)](FileSystem& files) { return files.Chunks(path); });
    if (!answer) return PublicFailure(answer.error());
    std::vector<ChunkInfo> chunks;
    for (const auto& chunk : *answer) chunks.push_back(Public(chunk, std::string(path)));
    return chunks;
  }

  Result<ChunkInfo> DescribeChunk(uint64_t id) override {
    auto answer =
        Run<proto::DescribeChunkResponse>([id](FileSystem& files) { return files.DescribeChunk(ChunkId(id)); });
    if (!answer) return PublicFailure(answer.error());
    return Public(answer->chunk(), answer->path());
  }

  Result<ClusterInfo> Report() override { return ReportBy(&FileSystem::Report); }
  Result<ClusterInfo> ReportServers() override { return ReportBy(&FileSystem::ReportServers); }
  Result<ClusterInfo> ReportBy(decltype(&FileSystem::Report) ask) {
    auto answer = Run<proto::ClusterReportResponse>([ask](FileSystem& files) { return (files.*ask)(); });
    if (!answer) return PublicFailure(answer.error());
    return Public(*answer, master_);
  }

  Result<std::vector<client::LeaseInfo>> Leases(std::string_view under) override {
    auto answer = Run<std::vector<proto::LeaseInfo>>(
        under, [under = std::string(under)](FileSystem& files) { return files.ListLeases(under); });
    if (!answer) return PublicFailure(answer.error());
    std::vector<client::LeaseInfo> leases;
    for (const auto& lease : *answer) leases.push_back(Public(lease));
    return leases;
  }

  Result<LeaseState> ShowLease(std::string_view path) override {
    auto answer = Run<proto::ShowLeaseResponse>(
        path, [path = std::string(path)](FileSystem& files) { return files.ShowLease(path); });
    if (!answer) return PublicFailure(answer.error());
    return LeaseState{.open = answer->open(),
                      .lease = Public(answer->lease()),
                      .status = Public(answer->status(), std::string(path)),
                      .lock_delay_left_ms = answer->lock_delay_left_ms()};
  }

  Result<Recovered> RecoverLease(std::string_view path, bool wait) override {
    auto answer = Run<proto::RecoverLeaseResponse>(
        path, [path = std::string(path), wait](FileSystem& files) { return files.RecoverLease(path, wait); });
    if (!answer) return PublicFailure(answer.error());
    return Recovered{.closed = answer->closed(),
                     .generation = answer->generation(),
                     .status = Public(answer->status(), std::string(path))};
  }

  Result<SafeModeInfo> SafeMode(SafeModeAction action) override {
    static constexpr proto::SafeModeRequest::Action kActions[] = {
        proto::SafeModeRequest::GET, proto::SafeModeRequest::ENTER, proto::SafeModeRequest::LEAVE,
        proto::SafeModeRequest::FORCE_EXIT};
    proto::SafeModeRequest request;
    request.set_action(kActions[static_cast<size_t>(action)]);
    return Translated(Run<proto::SafeModeResponse>([request](FileSystem& files) { return files.admin().SafeMode(request); }));
  }

  Result<RepairInfo> Repair() override {
    return Translated(Run<proto::RepairStatusResponse>([](FileSystem& files) { return files.admin().RepairStatus(); }));
  }

  Result<std::vector<ServerDutyInfo>> Duties(std::string_view server) override {
    if (auto good = CheckText("server", server); !good) return PublicFailure(good.error());
    proto::ServerAdminRequest request;
    request.set_server(std::string(server));
    auto answer = Run<proto::ServerAdminResponse>([request](FileSystem& files) { return files.admin().ServerAdmin(request); });
    if (!answer) return PublicFailure(answer.error());
    std::vector<ServerDutyInfo> servers;
    for (const auto& state : answer->servers()) servers.push_back(Public(state));
    return servers;
  }

  Result<ServerDutyInfo> SetDuty(std::string_view server, ServerAction action, uint64_t maintenance_ms) override {
    if (auto good = CheckText("server", server); !good) return PublicFailure(good.error());
    static constexpr proto::ServerAdminRequest::Action kActions[] = {
        proto::ServerAdminRequest::DECOMMISSION, proto::ServerAdminRequest::MAINTAIN,
        proto::ServerAdminRequest::RECOMMISSION, proto::ServerAdminRequest::FORGET};
    proto::ServerAdminRequest request;
    request.set_action(kActions[static_cast<size_t>(action)]);
    request.set_server(std::string(server));
    request.set_maintenance_ms(maintenance_ms);
    auto answer = Run<proto::ServerAdminResponse>([request](FileSystem& files) { return files.admin().ServerAdmin(request); });
    if (!answer) return PublicFailure(answer.error());
    return answer->servers().empty() ? ServerDutyInfo() : Public(answer->servers(0));
  }

  Result<BalanceInfo> Balance(BalanceAction action, double threshold, uint64_t bytes_per_second) override {
    static constexpr proto::BalanceRequest::Action kActions[] = {proto::BalanceRequest::PLAN, proto::BalanceRequest::RUN,
                                                                 proto::BalanceRequest::STOP};
    proto::BalanceRequest request;
    request.set_action(kActions[static_cast<size_t>(action)]);
    request.set_threshold(threshold);
    request.set_bytes_per_second(bytes_per_second);
    return Translated(Run<proto::BalanceResponse>([request](FileSystem& files) { return files.admin().Balance(request); }));
  }

  Result<std::vector<client::QuarantineEntry>> ListQuarantine(std::string_view server) override {
    return Quarantine(proto::QuarantineRequest::LIST, server, {}, false);
  }
  Result<std::vector<client::QuarantineEntry>> RestoreQuarantine(std::string_view server,
                                                                 const std::vector<std::string>& names) override {
    return Quarantine(proto::QuarantineRequest::RESTORE, server, names, false);
  }
  Result<std::vector<client::QuarantineEntry>> PurgeQuarantine(std::string_view server,
                                                               const std::vector<std::string>& names,
                                                               bool force) override {
    return Quarantine(proto::QuarantineRequest::PURGE, server, names, force);
  }

  Result<std::vector<ScrubInfo>> Scrub(std::string_view server, bool now) override {
    proto::ScrubRequest request;
    request.set_now(now);
    if (!server.empty()) {
      auto id = ParseServer(server);
      if (!id) return PublicFailure(id.error());
      request.set_server(*id);
    }
    return Translated(Run<proto::ScrubResponse>([request](FileSystem& files) { return files.admin().Scrub(request); }));
  }

  Result<std::vector<DiskInfo>> Disks(std::string_view server, DiskAction action, std::string_view path,
                                      bool force) override {
    using Action = DiskCommand::Action;
    static constexpr Action kActions[] = {Action::kList, Action::kAdd, Action::kRemove};
    auto id = ParseServer(server);
    if (!id) return PublicFailure(id.error());
    const DiskCommand request{*id, kActions[static_cast<size_t>(action)], std::string(path), force};
    return Translated(Run<proto::DisksResponse>(path, [request](FileSystem& files) { return files.admin().Disks(request); }));
  }

  Result<std::vector<GatewayInfo>> Gateways() override {
    auto answer = Run<proto::GatewaysResponse>([](FileSystem& files) { return files.Gateways(); });
    if (!answer && answer.error().code == Code::kUnsupported) {
      return PublicFailure(picket::Error(Code::kUnsupported, "this master does not support gateways; upgrade it"));
    }
    if (!answer) return PublicFailure(answer.error());
    std::vector<GatewayInfo> gateways;
    for (const proto::GatewayInfo& from : answer->gateways()) {
      const auto address = [&from](uint32_t port) { return Endpoint(from.host(), static_cast<uint16_t>(port)).ToString(); };
      gateways.push_back({address(from.rpc_port()), address(from.data_port()), address(from.http_port()), from.rack(),
                          from.tls(), !from.hadoop_off() || from.sasl(), from.ip(), !from.hadoop_off(),
                          from.sasl(), from.kerberos_principal()});
    }
    return gateways;
  }

  Result<AdoptReport> Adopt(bool discard, bool dry_run, const std::vector<uint64_t>& chunks) override {
    proto::AdoptRequest request;
    request.set_discard(discard);
    request.set_dry_run(dry_run);
    for (const uint64_t chunk : chunks) request.add_chunks(chunk);
    return Translated(Run<proto::AdoptResponse>([request](FileSystem& files) { return files.admin().Adopt(request); }));
  }

  Result<FsckPage> Fsck(std::string_view path, const FsckOptions& options, std::string_view cursor) override {
    auto request = client::ToProto(path, options);
    if (!request) return PublicFailure(request.error());
    request->set_cursor(std::string(cursor));
    return Translated(Run<proto::FsckResponse>(path, [request = *request](FileSystem& files) { return files.admin().Fsck(request); }));
  }
  Result<SetAsideReplicas> FindSetAside(const std::vector<uint64_t>& chunks) override {
    proto::FsckRequest request;
    for (const uint64_t chunk : chunks) request.add_find(chunk);
    if (chunks.empty()) return SetAsideReplicas();
    auto answer = Run<proto::FsckResponse>([request](FileSystem& files) { return files.admin().Fsck(request); });
    if (!answer) return PublicFailure(answer.error());
    return SetAsideOf(*answer);
  }
  Result<std::string> GiveUp(std::string_view path, uint64_t inode, uint64_t chunk,
                             const std::vector<std::string>& gone) override {
    auto request = client::ToProto(path, FsckOptions{.gone = gone});
    if (!request) return PublicFailure(request.error());
    request->mutable_give_up()->set_inode(inode);
    request->mutable_give_up()->set_chunk(chunk);
    auto answer = Run<proto::FsckResponse>(path, [request = *request](FileSystem& files) { return files.admin().Fsck(request); });
    if (!answer) return PublicFailure(answer.error());
    return answer->trash_path();
  }
  Result<Explanation> Explain(std::string_view subject) override {
    return Translated(Run<proto::ExplainResponse>(
        subject, [subject = std::string(subject)](FileSystem& files) { return files.admin().Explain(subject); }));
  }

  const std::string& master() const override { return master_; }
  const std::string& user() const override { return user_; }

 private:
  static picket::Result<uint64_t> ParseServer(std::string_view server) {
    PICKET_TRY(CheckText("server id", server, 256));
    uint64_t id = 0;
    const auto [end, bad] = std::from_chars(server.data(), server.data() + server.size(), id, 16);
    if (server.size() == 16 && bad == std::errc() && end == server.data() + server.size()) return id;
    return Fail(picket::Error(Code::kInvalidArgument, std::string(server) + ": not the id of a server")
                    .WithNextStep("16 hex digits, as in: picket admin report"));
  }

  Result<std::vector<client::QuarantineEntry>> Quarantine(proto::QuarantineRequest::Action action,
                                                          std::string_view server,
                                                          const std::vector<std::string>& names, bool force) {
    auto id = ParseServer(server);
    if (!id) return PublicFailure(id.error());
    proto::QuarantineRequest request;
    request.set_server(*id);
    request.set_action(action);
    for (const std::string& name : names) {
      if (auto good = CheckText("replica name", name); !good) return PublicFailure(good.error());
      request.add_entries(name);
    }
    request.set_force(force);
    return Translated(Run<proto::QuarantineResponse>([request](FileSystem& files) { return files.admin().Quarantine(request); }));
  }

  std::unexpected<client::Error> DoesNotParse() const {
    return PublicFailure(picket::Error(Code::kCorrupt, "the answer of the master at " + master_ + " does not parse"));
  }

  template <class T, class Make>
  picket::Result<T> Run(Make make) {
    return loop_->Run<picket::Result<T>>(std::move(make));
  }
  // A path that is not UTF-8 is refused here: no message can carry it.
  template <class T, class Make>
  picket::Result<T> Run(std::string_view path, Make make) {
    PICKET_TRY(CheckText("path", path));
    return Run<T>(std::move(make));
  }
  template <class Make>
  Result<FileStatus> StatusFrom(std::string_view path, Make make) {
    auto status = Run<proto::FileStatus>(path, std::move(make));
    if (!status) return PublicFailure(status.error());
    return Public(*status, std::string(path));
  }

  const std::shared_ptr<ClientLoop> loop_;
  const std::string master_;
  const std::string user_;
};

}  // namespace

Result<std::unique_ptr<Client>> Client::Connect(const Options& options) {
  auto loop = StartClient(options, Contact::kMaster);
  if (!loop) return PublicFailure(loop.error());
  return std::make_unique<BlockingClient>(std::make_shared<ClientLoop>(std::move(*loop)));
}

std::vector<WrittenFile> Client::WriteFiles(const std::vector<NewFile>& files) {
  std::vector<WrittenFile> results(files.size());
  for (size_t i = 0; i < files.size(); ++i) {
    results[i].status = WriteFile(files[i].path, files[i].bytes, files[i].options, &results[i].warnings);
  }
  return results;
}

std::vector<Result<FileContent>> Client::ReadFiles(const std::vector<std::string>& paths, uint64_t max_bytes_each) {
  const auto read = [&](const std::string& path) -> Result<FileContent> {
    auto status = Stat(path);
    if (!status) return std::unexpected(status.error());
    auto bytes = ReadFile(path, max_bytes_each);
    if (!bytes) return std::unexpected(bytes.error());
    return FileContent{true, std::move(*bytes), std::move(*status)};
  };
  std::vector<Result<FileContent>> results;
  for (const std::string& path : paths) results.push_back(read(path));
  return results;
}

std::vector<Result<std::optional<FileStatus>>> Client::ReflinkFiles(const std::vector<Reflink>& copies) {
  return std::vector<Result<std::optional<FileStatus>>>(copies.size());
}

Result<> Client::Access(std::string_view, uint32_t) {
  return PublicFailure(picket::Error(Code::kUnsupported, "this subclass of Client does not check access"));
}

Result<> Client::RenameSnapshot(std::string_view, std::string_view, std::string_view) {
  return PublicFailure(picket::Error(Code::kUnsupported, "this subclass of Client does not rename snapshots"));
}

Result<> Client::MarkSnapshottable(std::string_view, bool) {
  return PublicFailure(picket::Error(Code::kUnsupported, "this subclass of Client does not mark directories"));
}

Result<SnapshotDiffPage> Client::SnapshotDiff(std::string_view, std::string_view, std::string_view, std::string_view) {
  return PublicFailure(picket::Error(Code::kUnsupported, "this subclass of Client does not compare snapshots"));
}

Result<std::unique_ptr<Client>> Client::UnderLock(std::string_view) {
  return PublicFailure(picket::Error(Code::kUnsupported, "this subclass of Client does not fence changes by a lock"));
}

Result<std::vector<GatewayInfo>> Client::Gateways() {
  return PublicFailure(picket::Error(Code::kUnsupported, "this subclass of Client does not list gateways"));
}

}  // namespace picket::client
