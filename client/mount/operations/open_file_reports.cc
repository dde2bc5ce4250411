#include "client/mount/operations/open_file_reports.h"

#include <algorithm>
#include <map>
#include <set>

#include "common/base/mutation.h"
#include "proto/attachments.pb.h"

namespace picket::mount {
namespace {

struct ReportedFiles {
  UserRef user;
  std::vector<NodeRef> files;
  std::set<NodeId> ids;
};

// The mount's own session, also one that is being opened, keeps all other writers out.
bool IsWrittenHere(const Node& node) { return node.session() != nullptr || node.active->session_turn.waiting() > 0; }

}  // namespace

Task<> OpenFileReports::Run() {
  for (Mono idle_until; !stopped_;) {
    std::map<std::string, ReportedFiles> by_user;
    size_t count = 0;
    for (const auto& [id, handle] : handles_.all()) {
      const NodeRef& node = handle->node.ref();
      const bool needed = handle->flags.read || node->session() == nullptr;  // it may be open only to be locked
      if (!needed || node->failure || node->in_snapshot() || node->kept()) continue;
      ReportedFiles& reported = by_user[attachment_.NameOf(handle->user)];
      if (!reported.ids.insert(node->id).second) continue;
      reported.user = handle->user;
      reported.files.push_back(node);
      ++count;
    }
    Status sent;
    if (count == 0 && env_.Now() >= idle_until) {
      sent = co_await Send(nullptr, {});
      idle_until = env_.Now() + kIdlePeriod;
    }
    for (const auto& [name, reported] : by_user) {
      const std::span<const NodeRef> files = reported.files;
      for (size_t at = 0; at < files.size(); at += kFilesPerReport) {
        sent = co_await Send(reported.user, files.subspan(at, std::min(kFilesPerReport, files.size() - at)));
      }
    }
    const bool old_master = !sent && sent.error().code == Code::kUnsupported;
    const Nanos period = std::clamp(kPeriodPerFile * static_cast<int64_t>(count), kShortestPeriod, kLongestPeriod);
    by_user.clear();
    co_await env_.Sleep(old_master ? kIdlePeriod : period);
  }
}

Task<Status> OpenFileReports::Send(UserRef user, std::span<const NodeRef> files) {
  proto::OpenFileReport report;
  for (const NodeRef& node : files) {
    proto::OpenFileReport::File& file = *report.add_files();
    file.set_inode(node->key.first);
    file.set_generation(node->status.generation());
    file.set_length(node->status.length());
  }
  const Client client = attachment_.As(user);
  const auto response = co_await client->Ask<proto::OpenFileReportResponse>(proto::OPEN_FILE_REPORT, report);
  if (!response) co_return Fail(response.error());
  const std::set<uint64_t> changed(response->changed().begin(), response->changed().end());
  for (const NodeRef& node : files) {
    if (!node->active || node->active->readers == 0 || node->active->refreshing || IsWrittenHere(*node)) continue;
    // The end of a session need not change the generation or the length.
    const bool written = changed.contains(node->key.first) || node->written_elsewhere();
    // A lookup may have brought the new status already.
    if ((!written && node->PagesAreCurrent()) || node->failure || PICKET_MUTANT(mount_refreshes_open_files)) continue;
    node->active->refreshing = true;
    env_.Spawn(Refresh(user, NodeTable::Use(nodes_, node), written, response->revision()));
  }
  co_return Status();
}

Task<> OpenFileReports::Refresh(UserRef user, NodeTable::Use node, bool changed, uint64_t revision) {
  if (changed) (void)co_await revalidation_.Fetch(user, node.ref());
  if (!IsWrittenHere(*node)) co_await revalidation_.Revalidate(user, node.ref(), revision);
  node->active->refreshing = false;
}

}  // namespace picket::mount
