#include "client/blocking/name_calls.h"

#include <utility>

#include "client/blocking/batch.h"
#include "client/blocking/convert.h"
#include "client/blocking/error_map.h"
#include "client/blocking/handles/listing.h"
#include "client/blocking/settings.h"
#include "client/blocking/text_checks.h"
#include "client/blocking/watch.h"
#include "client/core/read_ranges.h"

namespace picket::client {
namespace {

// `call` asks for all of them.
template <class Call>
std::vector<Result<FileStatus>> OfEach(ClientLoop& loop, const std::vector<std::string>& paths, Call call) {
  static_assert(Client::kManyInFlight == FileSystem::kManyInFlight);
  std::vector<Result<FileStatus>> results(paths.size());
  const auto take = [&](size_t i, const picket::Result<proto::FileStatus>& status) {
    results[i] = status ? Result<FileStatus>(Public(*status, paths[i])) : PublicFailure(status.error());
  };
  const BatchCall batch(paths.size());
  const auto owned = std::make_shared<std::vector<std::string>>(paths);
  batch.Run(loop, [&](FileSystem& files) { return KeepingAlive(owned, call(files, *owned, batch.Taking(take))); }, &results);
  return results;
}

// A copy without a given mode has no right for the group or others that its source lacks.
std::vector<uint32_t> ModesAllowedBySources(Client& client, const std::vector<Reflink>& copies) {
  std::vector<uint32_t> allowed(copies.size(), UINT32_MAX);
  std::vector<std::string> sources;
  for (const Reflink& copy : copies) {
    if (!copy.options.mode) sources.push_back(copy.source);
  }
  if (sources.empty()) return allowed;
  const auto statuses = client.StatMany(sources);
  for (size_t i = 0, next = 0; i < copies.size(); ++i) {
    if (copies[i].options.mode) continue;
    const Result<FileStatus>& source = statuses[next++];
    allowed[i] = source && !source->has_acl ? source->mode | 0700 : 0700;  // the copy does not get the ACL
  }
  return allowed;
}

}  // namespace

Result<ListPage> NameCalls::List(std::string_view path, std::string_view start_after, uint32_t limit) {
  if (auto good = CheckText("path", path); !good) return PublicFailure(good.error());
  if (auto good = CheckText("name to start after", start_after); !good) return PublicFailure(good.error());
  const auto loop = loop_->InThisProcess();
  if (!loop) return PublicFailure(loop.error());
  return ListOnePage(*(*loop)->thread(), std::string(path), std::string(start_after), limit);
}

Result<> NameCalls::ForEachEntry(std::string_view path, const std::function<void(FileStatus&&)>& visit) {
  if (auto good = CheckText("path", path); !good) return PublicFailure(good.error());
  const auto loop = loop_->InThisProcess();
  if (!loop) return PublicFailure(loop.error());
  return ListAllPages(*(*loop)->thread(), std::string(path), visit);
}

std::vector<Result<FileStatus>> NameCalls::StatMany(const std::vector<std::string>& paths) {
  return OfEach(*loop_, paths, [](FileSystem& files, auto& names, auto take) { return files.StatMany(names, take); });
}

std::vector<Result<FileStatus>> NameCalls::MkdirMany(const std::vector<std::string>& paths, bool parents,
                                                     std::optional<uint32_t> mode) {
  return OfEach(*loop_, paths, [&, mode = CreationMode(mode, 0777)](FileSystem& files, auto& names, auto take) {
    return files.MkdirMany(names, parents, mode.bits, take, mode.umasked_bits);
  });
}

std::vector<WrittenFile> NameCalls::WriteFiles(const std::vector<NewFile>& files) {
  static_assert(Client::kFilesInFlight == FileSystem::kFilesInFlight);
  std::vector<WrittenFile> results(files.size());
  const uint32_t umask = OsUmask();
  const auto give = [&](size_t i) -> picket::Result<WholeFile> {
    PICKET_TRY(CheckWriterId(files[i].options.writer_id));
    PICKET_TRY(CheckText("path", files[i].path));
    return WholeFile{files[i].path, loop_->latest().thread()->Copy(files[i].bytes), ToCore(files[i].options, umask)};
  };
  const auto take = [&](size_t i, const picket::Result<proto::FileStatus>& status, std::vector<std::string> warnings) {
    results[i].status = status ? Result<FileStatus>(Public(*status, files[i].path)) : PublicFailure(status.error());
    results[i].warnings = std::move(warnings);
  };
  const BatchCall batch(results.size());
  const auto start = [&](FileSystem& system) {
    return system.WriteFiles(files.size(), batch.Giving(give), batch.Taking(take));
  };
  batch.Run(*loop_, start, &results, &WrittenFile::status);
  return results;
}

std::vector<Result<FileContent>> NameCalls::ReadFiles(const std::vector<std::string>& paths, uint64_t max_bytes_each) {
  std::vector<Result<FileContent>> results(paths.size());
  const auto give = [&](size_t i) -> picket::Result<std::string> {
    PICKET_TRY(CheckText("path", paths[i]));
    return paths[i];
  };
  const auto take = [&](size_t i, const proto::FileStatus& opened, const picket::Result<Buffer>& bytes) {
    if (bytes) {
      results[i] = FileContent{true, std::string(bytes->view()), Public(opened, paths[i])};
    } else {
      results[i] = PublicFailure(bytes.error());
    }
  };
  const BatchCall batch(results.size());
  const auto start = [&](FileSystem& files) {
    return files.ReadFiles(paths.size(), batch.Giving(give), max_bytes_each, batch.Taking(take));
  };
  batch.Run(*loop_, start, &results);
  return results;
}

std::vector<Result<std::string>> NameCalls::ReadRanges(const std::vector<FileRange>& ranges) {
  std::vector<Result<std::string>> results(ranges.size());
  RangesByPath by_path;
  for (size_t i = 0; i < ranges.size(); ++i) {
    if (const Status valid = CheckText("path", ranges[i].path); !valid) {
      results[i] = PublicFailure(valid.error());
    } else {
      by_path[ranges[i].path].push_back({i, ranges[i].begin, ranges[i].end});
    }
  }
  const auto take = [&](size_t i, const picket::Result<Buffer>& bytes) {
    results[i] = bytes ? Result<std::string>(std::string(bytes->view())) : PublicFailure(bytes.error());
  };
  const BatchCall batch(results.size());
  const auto start = [&](FileSystem& files) {
    return ReadFileRanges(&files, std::move(by_path), batch.Taking(take));
  };
  batch.Run(*loop_, start, &results);
  return results;
}

std::vector<Result<std::optional<FileStatus>>> NameCalls::ReflinkFiles(const std::vector<Reflink>& copies) {
  std::vector<Result<std::optional<FileStatus>>> results(copies.size());
  const uint32_t umask = OsUmask();
  const std::vector<uint32_t> allowed = ModesAllowedBySources(*this, copies);
  const auto give = [&](size_t i) -> picket::Result<FileReflink> {
    PICKET_TRY(CheckWriterId(copies[i].options.writer_id));
    PICKET_TRY(CheckText("path", copies[i].source));
    PICKET_TRY(CheckText("path", copies[i].target));
    CreateFileOptions options = ToCore(copies[i].options, umask);
    options.mode &= allowed[i];
    options.umasked_bits &= allowed[i];
    return FileReflink{copies[i].source, copies[i].target, std::move(options)};
  };
  const auto take = [&](size_t i, const FileSystem::Reflinked& status) {
    if (!status) {
      results[i] = PublicFailure(status.error());
    } else if (*status) {
      results[i] = Public(**status, copies[i].target);
    }
  };
  const BatchCall batch(results.size());
  const auto start = [&](FileSystem& files) {
    return files.ReflinkFiles(copies.size(), batch.Giving(give), batch.Taking(take));
  };
  batch.Run(*loop_, start, &results);
  return results;
}

Result<FileStatus> NameCalls::SetReplication(std::string_view path, uint32_t replication,
                                             const Conditions& conditions) {
  return StatusFrom(path, [&](FileSystem& files) {
    return files.SetReplication(std::string(path), replication, ToProto(conditions));
  });
}

// ---- quotas ----------------------------------------------------------------------------------------

Result<std::vector<Quota>> NameCalls::CallQuota(std::string_view path, std::optional<QuotaChange> change) {
  auto answer = Run<proto::QuotaResponse>(path, [path = std::string(path), change](FileSystem& files) {
    if (!change) return files.ListQuotas(path);
    return files.SetQuota(path, {change->max_names, change->clear_names}, {change->max_bytes, change->clear_bytes});
  });
  if (!answer) return PublicFailure(answer.error());
  std::vector<Quota> quotas;
  for (const proto::QuotaInfo& info : answer->quotas()) {
    Quota& quota = quotas.emplace_back();
    quota.path = info.path();
    if (info.has_max_names()) quota.max_names = info.max_names();
    if (info.has_max_bytes()) quota.max_bytes = info.max_bytes();
    quota.names = info.names();
    quota.bytes = info.bytes();
    quota.default_replication = answer->default_replication();
    quota.in_snapshots = {info.in_snapshots().names(), info.in_snapshots().bytes()};
    quota.in_overwrites = {info.in_overwrites().names(), info.in_overwrites().bytes()};
    quota.in_trash = {info.in_trash().names(), info.in_trash().bytes()};
  }
  return quotas;
}

Result<std::vector<Quota>> NameCalls::Quotas(std::string_view path) { return CallQuota(path, std::nullopt); }

Result<Quota> NameCalls::SetQuota(std::string_view path, const QuotaChange& change) {
  auto set = CallQuota(path, change);
  if (!set) return std::unexpected(set.error());
  if (set->empty()) return PublicFailure(picket::Error(Code::kInternal, "the master's response has no quota"));
  return std::move(set->front());
}

// ---- extended attributes ---------------------------------------------------------------------------

Result<std::vector<Xattr>> NameCalls::CallXattr(std::string_view path, proto::XattrRequest request) {
  if (auto good = CheckText("path", path); !good) return PublicFailure(good.error());
  if (auto good = CheckText("attribute name", request.xattr().name()); !good) return PublicFailure(good.error());
  request.set_path(std::string(path));
  auto answer = loop_->Run<picket::Result<proto::XattrResponse>>(
      [request = std::move(request)](FileSystem& files) { return files.Xattr(request); });
  if (!answer) return PublicFailure(answer.error());
  std::vector<Xattr> xattrs;
  for (const proto::Xattr& xattr : answer->xattrs()) xattrs.push_back({xattr.name(), xattr.value()});
  return xattrs;
}

Result<std::vector<Xattr>> NameCalls::Xattrs(std::string_view path, std::string_view name) {
  proto::XattrRequest request;
  request.mutable_xattr()->set_name(std::string(name));
  return CallXattr(path, std::move(request));
}

Result<> NameCalls::SetXattr(std::string_view path, const Xattr& xattr) {
  proto::XattrRequest request;
  request.set_action(proto::XattrRequest::SET);
  request.mutable_xattr()->set_name(xattr.name);
  request.mutable_xattr()->set_value(xattr.value);
  return OutcomeOf(CallXattr(path, std::move(request)));
}

Result<> NameCalls::RemoveXattr(std::string_view path, std::string_view name) {
  proto::XattrRequest request;
  request.set_action(proto::XattrRequest::REMOVE);
  request.mutable_xattr()->set_name(std::string(name));
  return OutcomeOf(CallXattr(path, std::move(request)));
}

Result<WatchPage> NameCalls::Watch(std::string_view path, const WatchOptions& options) {
  const auto loop = loop_->InThisProcess();
  if (!loop) return PublicFailure(loop.error());
  return WatchPath(*(*loop)->thread(), path, options);
}

}  // namespace picket::client
