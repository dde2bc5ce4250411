#include "client/gateway/console/queries.h"

#include <fmt/format.h>

#include "client/core/bucket.h"
#include "client/core/snapshot_calls.h"
#include "client/core/user_load_calls.h"
#include "client/core/volumes.h"
#include "client/gateway/console/message_json.h"
#include "client/gateway/hadoop/rules.h"
#include "common/base/printable.h"
#include "proto/cluster_status.pb.h"
#include "proto/disks.pb.h"
#include "proto/events.pb.h"
#include "proto/gateways.pb.h"
#include "proto/group.pb.h"

namespace picket::gateway {
namespace {

constexpr int64_t kMaxConsoleRows = 500;
constexpr int64_t kMaxSizedEntries = 100'000;

// Reads the parameters of a query, and starts its request.
class QueryBuilder {
 public:
  QueryBuilder(FileSystem* fs, Url* url) : fs_(fs), url_(url) {}

  Task<Result<std::string>> Build(const std::string& name) {
    if (name == "activity") {
      return Run(fs_->admin().Activity({.all_servers = url_->Boolean("all_servers", false),
                                        .samples = url_->Boolean("samples", false),
                                        .endangered = url_->Boolean("endangered", false)}));
    }
    if (name == "events") {
      return Run(fs_->admin().Events({.epoch = static_cast<uint32_t>(url_->Number("epoch", 0, 0, UINT32_MAX)),
                                      .after = static_cast<uint64_t>(url_->Number("after", 0, 0)),
                                      .newest = static_cast<uint32_t>(url_->Number("newest", 0, 0, UINT32_MAX)),
                                      .without_grants = url_->Boolean("without_grants", false),
                                      .under = Text("path")}));
    }
    if (name == "leases") return Run(fs_->LeasePage(Text("path"), Id("after"), Limit()));
    if (name == "disks") return Run(fs_->admin().Disks(DiskCommand{.server = Id("server")}));
    if (name == "masters") return Run(fs_->admin().GroupStatus());
    if (name == "status") return Run(fs_->admin().ClusterStatus(url_->Boolean("gateways", false)));
    if (name == "top") return Run(CallTopUsers(fs_));
    if (name == "quotas") return Run(fs_->ListQuotas(Text("path")));
    if (name == "buckets") return Buckets();
    if (name == "gateways")
      return Run(fs_->Ask<proto::GatewaysResponse>(proto::GATEWAYS, proto::GatewaysRequest::default_instance()));
    if (name == "volumes") return Volumes();
    if (name == "guards") return Guards(proto::GuardRequest::LIST);
    if (name == "guard") return Guards(proto::GuardRequest::GET);
    if (name == "snapshots") return Run(snapshots::List(*fs_, Text("path")));
    if (name == "size") {
      const int64_t entries = url_->Number("entries", kMaxSizedEntries, 1, kMaxSizedEntries);
      return Run(fs_->admin().BoundedSummary(Text("path"), static_cast<uint64_t>(entries)));
    }
    if (name == "duties") return Run(fs_->admin().ServerAdmin({}));
    if (name == "repair") return Run(fs_->admin().RepairStatus());
    if (name == "stat") return Run(Stat(Text("path")));
    if (name == "list") return Run(fs_->List(Text("path"), Text("after"), Limit()));
    if (name == "chunks") {
      return Run(fs_->ChunkPage(Text("path"), static_cast<uint64_t>(url_->Number("first", 0, 0)), Limit()));
    }
    if (name == "attributes") return Run(fs_->GetXattrs(Text("path")));
    return Unknown(name);
  }

 private:
  // The whole response, because the route also shows its revision.
  Task<Result<proto::StatResponse>> Stat(std::string path) {
    proto::StatRequest request;
    request.set_path(std::move(path));
    co_return co_await fs_->Ask<proto::StatResponse>(proto::STAT, request);
  }
  Task<Result<std::string>> Guards(proto::GuardRequest::Action action) {
    proto::GuardRequest request;
    request.set_action(action);
    request.set_path(Text("path"));
    request.set_start_after(Id("after"));
    request.set_limit(Limit());
    return Run(fs_->Guard(std::move(request)));
  }
  Task<Result<std::string>> Volumes() {
    proto::VolumeRequest request;
    request.set_name(Text("after"));
    return Run(volumes::Call(fs_, std::move(request)));
  }
  Task<Result<std::string>> Buckets() {
    proto::BucketRequest request;
    request.set_action(proto::BucketRequest::LIST);
    request.set_path(Text("path"));
    request.set_start_after(Text("after"));
    return Run(CallBucket(fs_, std::move(request)));
  }
  static Task<Result<std::string>> Unknown(std::string name) {
    co_return Fail(Code::kNotFound, fmt::format("the console has no query '{}'", Printable(Abbreviated(name))));
  }

  std::string Text(std::string_view name) {
    std::string text = url_->Text(name);
    if (problem_) problem_ = CheckText(fmt::format("the parameter {}", name), text);
    return problem_ ? text : "";
  }
  uint64_t Id(std::string_view name) {
    uint64_t id = 0;
    if (!FromHex(url_->Text(name, "0"), &id)) {
      problem_ = Fail(Code::kInvalidArgument, fmt::format("the parameter {} must be an id of 16 hex digits", name));
    }
    return id;
  }
  uint32_t Limit() { return static_cast<uint32_t>(url_->Number("limit", kMaxConsoleRows, 1, kMaxConsoleRows)); }

  // Sends the request only if all parameters were valid.
  template <class Response>
  Task<Result<std::string>> Run(Task<Result<Response>> call) {
    PICKET_CO_TRY(problem_);
    PICKET_CO_TRY(url_->problem());
    PICKET_CO_ASSIGN(response, co_await std::move(call));
    co_return JsonText(MessageJson(response));
  }

  FileSystem* const fs_;
  Url* const url_;
  Status problem_;
};

}  // namespace

Task<Result<std::string>> RunConsoleQuery(FileSystem* fs, std::string name, Url url) {
  CallContext call = fs->call();
  call.deadline = fs->env().Now() + kConsoleQueryTimeout;
  FileSystem timed = fs->As(std::move(call));
  QueryBuilder query(&timed, &url);
  co_return co_await query.Build(name);
}

}  // namespace picket::gateway
