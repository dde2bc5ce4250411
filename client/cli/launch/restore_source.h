// Where `cluster restore` and `dev restore` take the metadata from: the options of `picket-master restore-cluster`.
#pragma once

#include <string>
#include <vector>

namespace picket::cli {

struct RestoreSource {
  // All but --dir.
  std::vector<std::string> ToolArguments() const {
    std::vector<std::string> args = {"restore-cluster", "--secret", secret};
    if (!ca.empty()) args.insert(args.end(), {"--ca", ca});
    if (!chunkservers.empty()) args.insert(args.end(), {"--chunkserver", chunkservers});
    if (!backup.empty()) args.insert(args.end(), {"--from", backup});
    if (backup_only) args.emplace_back("--backup-only");
    if (accept_loss) args.emplace_back("--accept-loss");
    return args;
  }

  std::string secret;
  std::string ca;
  std::string chunkservers;
  std::string backup;
  bool backup_only = false;
  bool accept_loss = false;
};

}  // namespace picket::cli
