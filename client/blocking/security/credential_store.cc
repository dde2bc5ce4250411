#include "client/blocking/security/credential_store.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <ranges>

#include "client/blocking/settings.h"
#include "common/base/ascii.h"
#include "common/base/text_input.h"
#include "common/env/posix/process/config_file.h"
#include "common/rpc/known_masters.h"
#include "common/security/credentials.h"

namespace picket::client {
namespace {

// A directory that cannot be searched may hold credentials, and must not be passed over in favour of plaintext.
bool MayHoldCredentials(const std::string& directory) {
  struct stat status{};
  return stat((directory + "/" + std::string(kIdentityPem)).c_str(), &status) == 0 ||
         (errno == EACCES && stat(directory.c_str(), &status) == 0);
}

Endpoint Canonical(Endpoint at) {
  at.host = Lowered(at.host);
  if (at.host.ends_with('.')) at.host.pop_back();
  if (at.host == "localhost" || at.host == "::1" || at.host == "0.0.0.0" || at.host == "::") at.host = "127.0.0.1";
  return at;
}

}  // namespace

std::string CredentialStore() {
  const std::string home = Variable("HOME");
  return home.empty() ? "" : home + "/.config/picket/credentials";
}

std::vector<std::string> StoredCredentials() {
  namespace fs = std::filesystem;
  std::vector<std::pair<fs::file_time_type, std::string>> found;
  std::error_code error;
  for (fs::directory_iterator entry(CredentialStore(), error), end; !error && entry != end; entry.increment(error)) {
    if (!IsClusterId(entry->path().filename().string()) || !MayHoldCredentials(entry->path())) continue;
    std::error_code unknown;
    found.emplace_back(fs::last_write_time(entry->path() / kIdentityPem, unknown), entry->path());
  }
  std::ranges::sort(found, std::greater());
  return std::ranges::to<std::vector>(std::views::values(found));
}

std::vector<Endpoint> MastersAtLogin(const std::string& directory) {
  const std::string text = DecodeText(ReadConfigFile(directory + "/" + std::string(kMastersFile)).value_or(""));
  const auto stored = ParseMasterList(text, kDefaultMasterPort);
  return stored ? stored->all() : std::vector<Endpoint>();
}

bool IsForMasters(const std::string& directory, const MasterList& masters) {
  std::vector<Endpoint> own = MastersAtLogin(directory);
  if (const auto known = MasterSet::Parse(ReadConfigFile(directory + "/" + kKnownMastersFile).value_or(""))) {
    std::ranges::copy(known->AllAddresses(), std::back_inserter(own));
  }
  return std::ranges::any_of(masters.all(), [&own](const Endpoint& at) {
    return std::ranges::find(own, Canonical(at), Canonical) != own.end();
  });
}

CredentialSearch FindCredentials(const Options& options, const MasterList& masters) {
  const std::string named = options.credentials.empty() ? Variable("PICKET_CREDENTIALS") : options.credentials;
  if (!named.empty()) return {.matching = {named}};
  CredentialSearch search;
  if (const std::string file = ConfigFile(options); !file.empty()) {
    const std::string beside = std::filesystem::path(file).replace_filename("credentials");
    if (MayHoldCredentials(beside)) {
      const bool file_in_use =
          options.master.empty() && (!options.config_file.empty() || Variable("PICKET_MASTER").empty());
      if (file_in_use || IsForMasters(beside, masters)) return {.matching = {beside}};
      search.others.push_back(beside);
    }
  }
  for (std::string& directory : StoredCredentials()) {
    (IsForMasters(directory, masters) ? search.matching : search.others).push_back(std::move(directory));
  }
  return search;
}

}  // namespace picket::client
