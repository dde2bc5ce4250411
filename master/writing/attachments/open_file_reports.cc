#include "master/writing/attachments/open_file_reports.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/mutation.h"
#include "common/env/step_pacer.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/guards/volume_check.h"

namespace picket {

void OpenFileReports::Register(RpcServer* server) {
  server->Handle<proto::OPEN_FILE_REPORT>([this](auto report, Mono) { return Take(std::move(report)); });
}

Status OpenFileReports::Prolong(Entry holder, Nanos period) {
  const int64_t now = ReadGrace(names_).NowNs();
  if (holder.inode.readable_until_ns() >= now + (period * 3 / 4).count() || PICKET_MUTANT(grace_prolonged)) return {};
  // The Reclaimer waits for another report before it goes on.
  if (!TakesChanges()) return {};
  holder.inode.set_readable_until_ns(now + period.count());
  Batch batch;
  names_.PutUnchanged(&batch, holder);
  PICKET_TRY(duty_.Stage(std::move(batch)));
  return {};
}

void OpenFileReports::NoteInUse(const proto::Caller& caller, const Entry& file) {
  if (!in_use_.tracking() && !file.inode.trash_yields()) return;
  if (!in_use_.IsHeldBy(file.id, caller.attachment()) && !PICKET_MUTANT(expiry_report_rights)) {
    const bool writable = Allows(file.inode, caller, kMayWrite);
    if (!(writable ? CheckReachable(names_, caller, file) : CheckReadable(names_, caller, file))) return;
  }
  in_use_.Note(file.id, caller.attachment());
}

Result<bool> OpenFileReports::KeepRoot(const proto::Caller& caller, Entry directory) {
  const bool needed = directory.is_directory() && Namespace::IsLinked(directory.inode) && !directory.inode.relied_on();
  if (!needed || !CheckReachable(names_, caller, directory) || PICKET_MUTANT(s3_prune_mounted)) return true;
  if (!TakesChanges()) return false;
  directory.inode.set_relied_on(true);
  Batch batch;
  names_.PutUnchanged(&batch, directory);
  PICKET_TRY(duty_.Stage(std::move(batch)));
  return true;
}

Task<Result<proto::OpenFileReportResponse>> OpenFileReports::Take(proto::OpenFileReportRequest report) {
  if (report.files_size() > kMaxFiles) {
    co_return Fail(Code::kInvalidArgument,
                   fmt::format("the report names {} files; the limit is {}", report.files_size(), kMaxFiles));
  }
  if (!report.from_reader()) purge_.NoteMount();
  in_use_.NoteReport(report.caller().attachment());
  const Nanos period = report.from_reader() ? std::max(purge_.read_grace(), kMinReaderGrace) : ReadGrace::kProlongedTo;
  const ReadGrace grace(names_);
  std::set<InodeId> ordinary;
  proto::OpenFileReportResponse response;
  StepPacer pacer(env_, [&ordinary] { ordinary.clear(); });  // they may have been deleted meanwhile
  for (const proto::OpenFileReportRequest::File& known : report.files()) {
    if (pacer.Spend()) co_await pacer.Yield();
    PICKET_CO_ASSIGN(file, names_.Find(InodeId(known.inode())));
    if (file && !CheckVolumeReader(names_, report.caller(), *file)) continue;
    if (file && known.mount_root() && !report.from_reader()) {
      PICKET_CO_ASSIGN(kept, KeepRoot(report.caller(), *file));
      response.set_repeat_root(!kept);
    }
    if (!file || !file->is_file()) continue;
    if (!report.from_reader() || known.held()) NoteInUse(report.caller(), *file);
    auto holder = grace.HolderOf(*file, &ordinary);
    const bool in_grace = holder && grace.MayRead(report.caller(), *file);
    if (in_grace) PICKET_CO_TRY(Prolong(std::move(*holder), period));
    if (report.from_reader()) continue;
    const bool changed = file->inode.generation() != known.generation() || file->inode.length() != known.length() ||
                         sessions_.IsOpen(file->id);
    if (changed && (in_grace || CheckReadable(names_, report.caller(), *file))) response.add_changed(known.inode());
  }
  response.set_revision(store_.revision());
  response.set_report_opens(in_use_.tracking());
  response.set_read_grace_ms(static_cast<uint32_t>(purge_.configured_grace() / 1ms));
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return response;
}

}  // namespace picket
