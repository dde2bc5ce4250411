#include "client/cli/admin/backup.h"

#include "client/blocking/metadata_backup.h"
#include "client/cli/output/text.h"

namespace picket::cli {

int RunBackup(Context& context, const std::string& directory, bool force) {
  const client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  const auto backup = client::BackupMetadata(context.ClientOptions(), directory, force);
  if (!backup) return context.FinishWith(directory, backup.error());
  context.Succeed();
  if (context.options.json) {
    context.out.PrintJson({{"directory", directory},
                           {"cluster", backup->cluster},
                           {"epoch", backup->epoch},
                           {"revision", backup->revision},
                           {"bytes", backup->bytes}});
  } else {
    context.out.Print("{}: the metadata of cluster {} as of revision {} in epoch {}, {}\n", context.out.Name(directory),
                      backup->cluster, backup->revision, backup->epoch, HumanBytes(backup->bytes));
  }
  return context.Finish();
}

}  // namespace picket::cli
