#include "client/cli/security/user_import.h"

#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <map>

#include "client/cli/engine/copy/local_file.h"
#include "client/cli/security/account_files.h"
#include "common/base/error.h"
#include "common/base/printable.h"
#include "common/base/text_input.h"

namespace picket::cli {
namespace {

constexpr size_t kMaxAccountFileBytes = 64 << 20;

client::Result<std::string> ReadAccountFile(const std::string& path) {
  client::Result<LocalFd> file;
  if (path != "-") file = OpenForReading(path);
  if (!file) return std::unexpected(file.error());
  std::string text;
  for (std::array<char, 16384> piece{}; text.size() <= kMaxAccountFileBytes;) {
    PICKET_ASSIGN(size, ReadLocal(path == "-" ? STDIN_FILENO : file->get(), piece.data(), piece.size()));
    if (size == 0) return DecodeText(text);
    text.append(piece.data(), size);
  }
  return std::unexpected(LocalError(EFBIG, path));
}

void PrintImportResults(Context& context, const std::vector<client::ImportResult>& results, bool dry_run) {
  std::map<std::string, size_t> counts{{"added", 0}, {"updated", 0}, {"revoked", 0}, {"unchanged", 0}, {"skipped", 0}};
  Json users = Json::array();
  for (const auto& [name, outcome, reason] : results) {
    ++counts[outcome];
    if (outcome == "skipped") {
      context.Skip(name, reason);
    } else {
      context.Succeed();
    }
    if (outcome == "unchanged" && reason.empty()) continue;
    users.push_back(
        {{"name", WithValidUtf8(name)}, {"outcome", outcome}, {"reason", reason.empty() ? Json() : Json(reason)}});
    if (context.options.json || outcome == "skipped") continue;
    context.out.Print("{:<9} {}{}\n", outcome, context.out.Name(name), reason.empty() ? "" : " (" + reason + ")");
  }
  if (context.options.json) {
    return context.out.PrintJson({{"dry_run", dry_run}, {"counts", counts}, {"users", std::move(users)}});
  }
  context.out.Print("{} added, {} updated, {} revoked, {} unchanged, {} skipped{}\n", counts["added"],
                    counts["updated"], counts["revoked"], counts["unchanged"], counts["skipped"],
                    dry_run ? " (dry run: nothing was changed)" : "");
}

}  // namespace

int RunUserImport(Context& context, const std::string& passwd_file, const std::string& group_file, uint32_t min_uid,
                  const client::ImportOptions& how) {
  const auto passwd = ReadAccountFile(passwd_file);
  if (!passwd) return context.FinishWith("", passwd.error());
  const auto group = ReadAccountFile(group_file);
  if (!group) return context.FinishWith("", group.error());
  const auto accounts = ParseAccountFiles(*passwd, *group, min_uid);
  if (!accounts) return context.UsageError("import: " + accounts.error());
  const auto results = client::ImportUsers(context.ClientOptions(), *accounts, how);
  if (!results) return context.FinishWith("", results.error());
  PrintImportResults(context, *results, how.dry_run);
  return context.Finish();
}

}  // namespace picket::cli
