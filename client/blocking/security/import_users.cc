// Implements ImportUsers of picket/security.h.
#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <span>

#include "client/blocking/error_map.h"
#include "client/blocking/security/connect.h"
#include "client/blocking/security/security_admin.h"
#include "client/blocking/text_checks.h"

namespace picket::client {
namespace {

constexpr int kImportPageUsers = 250;
constexpr int kPrunePageUsers = 25;  // each may take a commit of its own
constexpr size_t kImportPageBytes = 32 << 10;
constexpr size_t kPrunedWithoutForce = 10;

picket::Status CheckAccountText(const Account& account) {
  for (const std::string& group : account.groups) PICKET_TRY(CheckText("group name", group, kMaxPrincipalBytes));
  return CheckText("user name", account.name, kMaxPrincipalBytes);
}

const char* ImportOutcomeName(proto::ImportedUser::Outcome outcome) {
  switch (outcome) {
    case proto::ImportedUser::UNCHANGED:
      return "unchanged";
    case proto::ImportedUser::ADDED:
      return "added";
    case proto::ImportedUser::UPDATED:
      return "updated";
    case proto::ImportedUser::REVOKED:
      return "revoked";
    default:
      return "skipped";
  }
}

Result<std::vector<proto::ImportedUser>> UsersToPrune(const Options& options, const std::set<std::string>& present,
                                                      const ImportOptions& how) {
  std::vector<proto::ImportedUser> gone;
  if (!how.prune) return gone;
  PICKET_ASSIGN(principals, ListPrincipals(options));
  size_t imported = 0;
  for (const Principal& user : principals) {
    if (user.role != "user" || !user.imported || user.revoked) continue;
    ++imported;
    if (present.contains(user.name)) continue;
    gone.emplace_back().set_name(user.name);
    gone.back().set_gone(true);
  }
  // getent succeeds with only the local accounts while a directory service is down.
  if (how.force || how.dry_run || gone.size() <= std::max(kPrunedWithoutForce, imported / 2)) return gone;
  return PublicFailure(Code::kConflict,
                       fmt::format("{} of the {} imported users would be revoked", gone.size(), imported),
                       "check that the list is complete; --dry-run shows them, and --force revokes them");
}

picket::Status SendImports(LoopThread* loop, std::span<const proto::ImportedUser> users, int page_users, bool dry_run,
                           std::vector<ImportResult>* results) {
  while (!users.empty()) {
    proto::SecurityAdminRequest request;
    request.set_action(proto::SecurityAdminRequest::IMPORT);
    request.set_preview_import(dry_run);
    for (size_t bytes = 0; !users.empty() && request.imports_size() < page_users && bytes < kImportPageBytes;) {
      *request.add_imports() = users.front();
      bytes += users.front().ByteSizeLong();
      users = users.subspan(1);
    }
    PICKET_ASSIGN(response, SendAdmin(loop, request));
    for (const proto::ImportedUser& user : response.imports()) {
      results->push_back({user.name(), ImportOutcomeName(user.outcome()), user.reason()});
    }
  }
  return {};
}

}  // namespace

Result<std::vector<ImportResult>> ImportUsers(const Options& options, const std::vector<Account>& accounts,
                                              const ImportOptions& how) {
  std::vector<ImportResult> results;
  std::vector<proto::ImportedUser> users;
  std::set<std::string> present;
  for (const Account& account : accounts) {
    if (!present.insert(account.name).second) continue;
    if (const auto valid = CheckAccountText(account); !valid) {
      results.push_back({account.name, "skipped", valid.error().message});
      continue;
    }
    users.emplace_back().set_name(account.name);
    users.back().mutable_groups()->Assign(account.groups.begin(), account.groups.end());
  }
  PICKET_ASSIGN(gone, UsersToPrune(options, present, how));
  PICKET_ASSIGN(loop, Published(StartClient(options, Contact::kMaster)));
  PICKET_TRY(Published(SendImports(loop.get(), users, kImportPageUsers, how.dry_run, &results)));
  PICKET_TRY(Published(SendImports(loop.get(), gone, kPrunePageUsers, how.dry_run, &results)));
  return results;
}

}  // namespace picket::client
