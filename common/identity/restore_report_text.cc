#include "common/identity/restore_report_text.h"

#include <fmt/format.h>

#include "common/base/printable.h"
#include "common/base/utc_time.h"

namespace picket {
namespace {

std::string DescribeRestoredChunks(const proto::RestoreReport& report) {
  std::string text = fmt::format(
      "Open files and locks that were ended: {} of that revision, and all later ones\n"
      "Mounts and holders of volumes that were ended: {} of that revision, and all later ones\n"
      "Chunks that had changed since, and were adopted: {}\nChunks that came back from quarantine: {}\n",
      report.ended_sessions(), report.ended_mounts(), report.adopted_chunks(), report.unquarantined_chunks());
  for (const std::string& path : report.reverted_files()) text += fmt::format("  in {}\n", Printable(path));
  if (!report.reverted_files().empty()) {
    text += "  These files were deleted or changed later, and have their earlier content";
    text += report.found_files() > 0 ? "; the later one may be among the files without a name\n" : "\n";
  }
  text += fmt::format("Files without a name: {}{}\n", report.found_files(),
                      report.found_files() > 0 ? ", in " + Printable(report.found_in()) : "");
  if (report.found_files() > 0) text += "  They can also be left over from writes that failed or were retried\n";
  text += fmt::format("Chunks that are missing or lost: {}\n", report.missing_chunks());
  for (const std::string& path : report.damaged_files()) text += fmt::format("  in {}\n", Printable(path));
  if (report.missing_chunks() > 0) text += "  'picket fsck /' lists all damaged files and snapshots\n";
  if (report.unadopted_replicas() > 0) {
    text += fmt::format("Replicas that could not be adopted: {}; see 'picket admin adopt --dry-run'\n",
                        report.unadopted_replicas());
  }
  for (const std::string& server : report.absent_servers()) {
    text += fmt::format("Chunkserver {} was absent during the restore; once it is back, run 'picket admin adopt'\n",
                        Printable(server));
  }
  return text;
}

std::string DescribeRestoredGuards(const proto::RestoreReport& report) {
  std::string text = fmt::format("Guards: {}; set any later ones again\n", report.guards());
  for (const std::string& path : report.guarded_directories()) text += fmt::format("  on {}\n", Printable(path));
  if (report.guards() > static_cast<uint64_t>(report.guarded_directories_size())) {
    text += "  'picket guard ls' lists all of them\n";
  }
  if (report.guards() > 0) text += "  their locks are suspended: see 'picket cluster status'\n";
  return text;
}

}  // namespace

std::string DescribeRestore(const proto::RestoreReport& report) {
  std::string text =
      fmt::format("Metadata: revision {} of {} UTC, with {} files and directories, from {}\n", report.revision(),
                  FormatUtc(report.revision_ns(), "%F %T"), report.names(), Printable(report.source()));
  text +=
      report.seen_revision() > report.revision()
          ? fmt::format("Lost changes: at least {}, all after that time\n", report.seen_revision() - report.revision())
          : "Lost changes: none that a chunkserver has heard of; any made after that time\n";
  for (const std::string& warning : report.warnings()) text += fmt::format("Warning: {}\n", Printable(warning));
  if (report.phase() == proto::RestoreReport::FINISHED) text += DescribeRestoredGuards(report);
  if (report.phase() == proto::RestoreReport::FINISHED) text += DescribeRestoredChunks(report);
  return text;
}

}  // namespace picket
