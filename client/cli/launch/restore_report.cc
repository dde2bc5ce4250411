#include "client/cli/launch/restore_report.h"

namespace picket::cli {

void PrintRestoreReport(Context& context, const client::RestoreReport& report) {
  if (!context.options.json) return context.out.Write(report.text);
  context.out.PrintJson({{"source", report.source},
                         {"revision", report.revision},
                         {"revision_ns", report.revision_ns},
                         {"lost_changes", report.lost_changes},
                         {"ended_sessions", report.ended_sessions},
                         {"adopted_chunks", report.adopted_chunks},
                         {"unquarantined_chunks", report.unquarantined_chunks},
                         {"found_files", report.found_files},
                         {"missing_chunks", report.missing_chunks},
                         {"unadopted_replicas", report.unadopted_replicas},
                         {"damaged_files", report.damaged_files},
                         {"reverted_files", report.reverted_files},
                         {"absent_servers", report.absent_servers},
                         {"guards", report.guards},
                         {"guarded_directories", report.guarded_directories},
                         {"warnings", report.warnings}});
}

int RunRestoreReport(Context& context) {
  const auto report = client::GetRestoreReport(context.ClientOptions());
  if (!report) {
    context.Fail("", report.error());
  } else if (!report->finished) {
    context.Fail("", kExitUnavailable, "the restore waits for " + report->waiting_for);
  } else {
    context.Succeed();
    PrintRestoreReport(context, *report);
  }
  return context.Finish();
}

}  // namespace picket::cli
