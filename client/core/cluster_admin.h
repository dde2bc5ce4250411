// The calls of an operator. They run in the context of a FileSystem, which must outlive them; this object need not.
#pragma once

#include <string>

#include "common/base/error.h"
#include "common/env/task.h"
#include "proto/archive.pb.h"
#include "proto/operations.pb.h"
#include "proto/quarantine.pb.h"
#include "proto/repair.pb.h"

namespace picket {
namespace proto {
class ActivityResponse;
class ClusterStatusResponse;
class DisksResponse;
class EventsResponse;
class ExplainResponse;
class ForgetGatewayResponse;
class FsckRequest;
class FsckResponse;
class GroupStatusResponse;
class ScrubRequest;
class ScrubResponse;
class SummaryResponse;
}  // namespace proto

class FileSystem;

struct ActivityQuery {  // see ActivityRequest
  bool all_servers = false;
  bool samples = false;
  bool endangered = false;
};

struct EventsQuery {  // see EventsRequest
  uint32_t epoch = 0;
  uint64_t after = 0;
  uint32_t newest = 0;
  bool without_grants = false;
  std::string under = {};
};

struct DiskCommand {  // see DisksRequest
  enum class Action : uint8_t { kList, kAdd, kRemove };
  uint64_t server = 0;
  Action action = Action::kList;
  std::string path = {};
  bool force = false;
};

class ClusterAdmin {
 public:
  explicit ClusterAdmin(FileSystem* fs) : fs_(fs) {}

  Task<Result<proto::RepairStatusResponse>> RepairStatus();
  Task<Result<proto::SafeModeResponse>> SafeMode(const proto::SafeModeRequest& request);
  Task<Result<proto::SafeModeResponse>> SetSafeMode(proto::SafeModeRequest::Action action);
  Task<Result<proto::ServerAdminResponse>> ServerAdmin(const proto::ServerAdminRequest& request);
  Task<Result<proto::BalanceResponse>> Balance(const proto::BalanceRequest& request);
  Task<Result<proto::QuarantineResponse>> Quarantine(proto::QuarantineRequest request);
  Task<Result<proto::ScrubResponse>> Scrub(const proto::ScrubRequest& request);
  Task<Result<proto::DisksResponse>> Disks(const DiskCommand& command);
  Task<Result<proto::ActivityResponse>> Activity(const ActivityQuery& query);
  Task<Result<proto::EventsResponse>> Events(const EventsQuery& query);
  Task<Result<proto::GroupStatusResponse>> GroupStatus();
  Task<Result<proto::ClusterStatusResponse>> ClusterStatus(bool with_gateways);
  Task<Result<proto::ForgetGatewayResponse>> ForgetGateway(std::string address);
  // See SummaryRequest.max_entries.
  Task<Result<proto::SummaryResponse>> BoundedSummary(std::string path, uint64_t max_entries);
  Task<Result<proto::AdoptResponse>> Adopt(proto::AdoptRequest request);
  // `source` 0: only asks whether it is needed.
  Task<Result<proto::MendChunkResponse>> MendChunk(uint64_t chunk, uint64_t source, bool recover = false);
  Task<Result<proto::RestoreReport>> RestoreStatus();
  Task<Result<proto::FsckResponse>> Fsck(proto::FsckRequest request);
  // The files of a tree that are not healthy. `cursor`: that of the previous page, or "".
  Task<Result<proto::FsckResponse>> FsckPage(std::string path, std::string cursor);
  Task<Result<proto::ExplainResponse>> Explain(std::string subject);

 private:
  FileSystem* fs_;
};

}  // namespace picket
