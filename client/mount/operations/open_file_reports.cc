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

// One user's refusal must not affect the files of the others.
bool IsAboutUser(const Error& error) { return error.code == Code::kPermissionDenied; }

}  // namespace

Task<> OpenFileReports::Run() {
  Nanos period = kShortestPeriod;
  for (Mono idle_until; !stopped_;) {
    Result<size_t> count = co_await SendAll(nullptr);
    if (count == 0U && (env_.Now() >= idle_until || env_.Now() < report_until_)) {
      if (const Status sent = co_await Send(nullptr, {}, nullptr); !sent) count = Fail(sent.error());
      idle_until = env_.Now() + kIdlePeriod;
    }
    if (count) period = std::clamp(kPeriodPerFile * static_cast<int64_t>(*count), kShortestPeriod, kLongestPeriod);
    co_await env_.Sleep(period);
    if (unreported_root_ && !stopped_) co_await SendRoot();
  }
}

Task<> OpenFileReports::KeepRoot(const FileSystem& finder, uint64_t inode) {
  CallContext call = finder.call();
  call.attachment = 0;  // it may end before the master takes changes
  call.deadline.reset();
  unreported_root_.emplace(Root{finder.As(std::move(call)), inode});
  return SendRoot();
}

Task<> OpenFileReports::SendRoot() {
  Root root = *std::exchange(unreported_root_, std::nullopt);
  proto::OpenFileReportRequest report;
  proto::OpenFileReportRequest::File& directory = *report.add_files();
  directory.set_inode(root.inode);
  directory.set_mount_root(true);
  const auto response = co_await root.finder.Ask<proto::OpenFileReportResponse>(proto::OPEN_FILE_REPORT, report);
  if (response) files_expire_ = response->report_opens();
  if (response ? response->repeat_root() : IsTransient(response.error())) unreported_root_.emplace(std::move(root));
}

Task<> OpenFileReports::ReportOpening(UserRef user, NodeRef node) {
  if (!files_expire_ || node->session() != nullptr || PICKET_MUTANT(mount_reports_opening)) co_return;
  (void)co_await Send(std::move(user), std::span(&node, 1), nullptr);  // the lookup would meet the same error
}

Task<Status> OpenFileReports::CatchUp(Mono changed) {
  if (changed <= caught_up_to_) co_return Status();
  const Mono begun = env_.Now();
  Refreshes refreshes;
  PICKET_CO_TRY(co_await SendAll(&refreshes));
  for (Task<Status>& refresh : refreshes) PICKET_CO_TRY(co_await std::move(refresh));
  caught_up_to_ = std::max(caught_up_to_, begun);
  co_return Status();
}

Task<Result<size_t>> OpenFileReports::SendAll(Refreshes* awaited) {
  std::map<std::pair<std::string, bool>, ReportedFiles> by_user;
  Result<size_t> count = 0;
  for (const auto& [id, handle] : handles_.all()) {
    const NodeRef& node = handle->node.ref();
    // A write session protects its file. But a write-only handle may have none, as when it is open only to be locked.
    const bool needed = handle->flags.read || node->session() == nullptr || files_expire_;
    if (!needed || node->failure || node->in_snapshot() || node->kept()) continue;
    ReportedFiles& reported = by_user[{attachment_.NameOf(handle->user), handle->user && handle->user->executes}];
    if (!reported.ids.insert(node->id).second) continue;
    reported.user = handle->user;
    reported.files.push_back(node);
    ++*count;
  }
  for (const auto& [name, reported] : by_user) {
    const std::span<const NodeRef> files = reported.files;
    for (size_t at = 0; at < files.size(); at += kFilesPerReport) {
      const Status sent =
          co_await Send(reported.user, files.subspan(at, std::min(kFilesPerReport, files.size() - at)), awaited);
      if (!sent && !IsAboutUser(sent.error())) count = Fail(sent.error());
    }
  }
  co_return count;
}

Task<Status> OpenFileReports::Send(UserRef user, std::span<const NodeRef> files, Refreshes* awaited) {
  proto::OpenFileReportRequest report;
  for (const NodeRef& node : files) {
    proto::OpenFileReportRequest::File& file = *report.add_files();
    file.set_inode(node->key.first);
    file.set_generation(node->status.generation());
    file.set_length(node->status.length());
  }
  const Client client = attachment_.As(user);
  PICKET_CO_ASSIGN(response, co_await client->Ask<proto::OpenFileReportResponse>(proto::OPEN_FILE_REPORT, report));
  files_expire_ = response.report_opens();
  if (files_expire_ && !files.empty()) report_until_ = env_.Now() + kForgottenWithin;
  const std::set<uint64_t> changed(response.changed().begin(), response.changed().end());
  for (const NodeRef& node : files) {
    if (!node->active || node->active->readers == 0 || IsWrittenHere(*node)) continue;
    // The end of a session need not change the generation or the length.
    const bool written = changed.contains(node->key.first) || node->written_elsewhere();
    // A lookup may have brought the new status already.
    if ((!written && node->PagesAreCurrent()) || node->failure || PICKET_MUTANT(mount_refreshes_open_files)) continue;
    if (awaited != nullptr) {
      awaited->push_back(Refresh(user, NodeTable::Use(nodes_, node), written, response.revision()));
    } else if (!std::exchange(node->active->refreshing, true)) {
      env_.Spawn(RefreshInBackground(user, NodeTable::Use(nodes_, node), written, response.revision()));
    }
  }
  co_return Status();
}

Task<Status> OpenFileReports::Refresh(UserRef user, NodeTable::Use node, bool changed, uint64_t revision) {
  Status fetched;
  if (changed) fetched = co_await revalidation_.Fetch(user, node.ref());
  if (!IsWrittenHere(*node)) co_await revalidation_.Revalidate(user, node.ref(), revision);
  co_return fetched || !IsTransient(fetched.error()) ? Status() : fetched;
}

Task<> OpenFileReports::RefreshInBackground(UserRef user, NodeTable::Use node, bool changed, uint64_t revision) {
  (void)co_await Refresh(std::move(user), NodeTable::Use(nodes_, node.ref()), changed, revision);
  node->active->refreshing = false;
}

}  // namespace picket::mount
