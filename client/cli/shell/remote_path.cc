#include "client/cli/shell/remote_path.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/cli/shell/uri.h"

namespace picket::cli {
namespace {

using client::Client;
using client::ErrorKind;
using client::FileStatus;

// Components, split at slashes outside of sets: "[a/b]" is no valid set, so every slash splits.
std::vector<std::string_view> Components(std::string_view path) {
  std::vector<std::string_view> out;
  while (!path.empty()) {
    const size_t slash = std::min(path.find('/'), path.size());
    if (slash > 0) out.push_back(path.substr(0, slash));
    path.remove_prefix(std::min(slash + 1, path.size()));
  }
  return out;
}

bool CannotBeThere(const client::Error& error) {
  return error.kind == ErrorKind::kNotFound || error.kind == ErrorKind::kNotDirectory;
}

// Appends what matches components[at...] below `base`. A directory that is not there matches nothing.
client::Result<> MatchBelow(Client& client, const std::string& base, const std::vector<std::string_view>& components,
                            size_t at, Globbing globbing, std::vector<FileStatus>* out) {
  // Literal components cost no listing.
  std::string directory = base;
  while (at < components.size() && !HasPattern(components[at])) {
    directory = JoinPath(directory, Unescaped(components[at++]));
  }
  if (at == components.size()) {
    auto status = client.Stat(directory);
    if (status) {
      out->push_back(std::move(*status));
    } else if (!CannotBeThere(status.error())) {
      return std::unexpected(status.error());
    }
    return {};
  }
  std::vector<FileStatus> matches;
  auto listed = client.ForEachEntry(directory, [&](FileStatus&& entry) {
    const bool itself = entry.type == client::FileType::kFile && entry.path == directory;
    // A gateway does not list the trash, so `hdfs dfs -rm -r '/*'` spares it.
    const bool unlisted = globbing == Globbing::kHadoop && entry.path == "/.Trash";
    if (itself || unlisted || !MatchesPattern(components[at], BaseName(entry.path), globbing)) return;
    matches.push_back(std::move(entry));
  });
  if (!listed && !CannotBeThere(listed.error())) return listed;
  for (FileStatus& match : matches) {
    if (at + 1 == components.size()) {
      out->push_back(std::move(match));
    } else if (match.type == client::FileType::kDirectory) {
      if (auto below = MatchBelow(client, match.path, components, at + 1, globbing, out); !below) return below;
    }
  }
  return {};
}

std::unexpected<client::Error> BadPattern(std::string message) {
  return std::unexpected(client::Error{.kind = ErrorKind::kInvalidArgument,
                                       .code = "INVALID_ARGUMENT",
                                       .message = std::move(message),
                                       .next_step = "--no-glob takes it as a name"});
}

}  // namespace

std::string ResolvePath(std::string_view text, std::string_view user) {
  if (const auto uri = ParseUri(text); uri && uri->in_store()) text = uri->path;
  std::vector<std::string_view> names;
  if (!text.starts_with('/')) names = {"user", user};
  for (std::string_view name : Components(text)) {
    if (name == "..") {
      if (!names.empty()) names.pop_back();
    } else if (name != ".") {
      names.push_back(name);
    }
  }
  std::string out;
  for (std::string_view name : names) out.append("/").append(name);
  return out.empty() ? "/" : out;
}

bool IsRelative(std::string_view text) { return !text.starts_with('/') && !ParseUri(text); }

std::string InStyleOf(std::string_view argument, std::string_view path, std::string_view user) {
  if (const auto uri = ParseUri(argument)) return fmt::format("{}://{}{}", uri->scheme, uri->authority, path);
  if (!IsRelative(argument)) return std::string(path);
  std::string relative;
  std::string base = ResolvePath(".", user);
  for (; !IsWithin(path, base); base = ParentPath(base)) relative += "../";
  for (const std::string_view name : Components(path.substr(base.size()))) relative.append(name).append("/");
  return relative.empty() ? "." : relative.substr(0, relative.size() - 1);
}

bool IsMissingHome(Client& client, std::string_view argument) {
  const std::string home = ResolvePath(".", client.user());
  if (!IsRelative(argument) || ResolvePath(argument, client.user()) != home) return false;
  const auto status = client.Stat(home);
  return !status && status.error().kind == ErrorKind::kNotFound;
}

std::string JoinPath(std::string_view directory, std::string_view name) {
  std::string out(directory);
  if (!out.ends_with('/')) out += '/';
  return out.append(name);
}

std::string_view BaseName(std::string_view path) { return path.substr(path.rfind('/') + 1); }

std::string ParentPath(std::string_view path) {
  const size_t slash = path.rfind('/');
  return slash == 0 || slash == std::string_view::npos ? "/" : std::string(path.substr(0, slash));
}

bool IsWithin(std::string_view path, std::string_view ancestor) {
  if (ancestor == "/" || path == ancestor) return true;
  return path.starts_with(ancestor) && path[ancestor.size()] == '/';
}

client::Result<std::vector<FileStatus>> Expand(Client& client, std::string_view argument, Globbing globbing) {
  const bool no_glob = globbing == Globbing::kOff;
  if (const auto uri = ParseUri(argument); uri && uri->in_store()) argument = uri->path;
  std::vector<FileStatus> found;
  const bool pattern = !no_glob && HasPattern(argument);
  // A script that passes on a listed name, such as "x[1]", must not get the file "x1".
  const bool may_be_name = !no_glob && globbing != Globbing::kHadoop && argument.find_first_of("*?") == argument.npos;
  if (may_be_name && (pattern || argument.contains('\\'))) {
    const std::string name(argument);
    auto status = client.Stat(ResolvePath(name.starts_with('/') ? name : "./" + name, client.user()));
    if (status) return std::vector{std::move(*status)};
  }
  if (pattern) {
    if (!FitsBraceLimits(argument)) {
      return BadPattern(fmt::format("the pattern is too large; the limit is {} brace groups and {} alternatives",
                                    kMaxBraceGroups, kMaxBraceAlternatives));
    }
    for (const std::string& choice : ExpandBraces(argument)) {
      // "{$UNSET,a}" must not name the home directory.
      if (choice.empty()) return BadPattern("one alternative of the pattern is empty");
      if (ParseUri(choice)) return BadPattern("a URI cannot be inside braces");
      const std::string path = ResolvePath(choice, client.user());
      if (auto matched = MatchBelow(client, "/", Components(path), 0, globbing, &found); !matched) {
        return std::unexpected(matched.error());
      }
    }
    std::sort(found.begin(), found.end(), [](const auto& a, const auto& b) { return a.path < b.path; });
    const auto same = [](const auto& a, const auto& b) { return a.path == b.path; };
    found.erase(std::unique(found.begin(), found.end(), same), found.end());
    if (!found.empty()) return found;
    if (globbing == Globbing::kHadoop) {
      return std::unexpected(
          client::Error{.kind = ErrorKind::kNotFound, .code = "NOT_FOUND", .message = "nothing matches the pattern"});
    }
  }
  const std::string name = pattern || no_glob ? std::string(argument) : Unescaped(argument);
  auto status = client.Stat(ResolvePath(name.starts_with('/') ? name : "./" + name, client.user()));
  if (!status) {
    client::Error error = status.error();
    if (pattern && CannotBeThere(error)) error.message = "nothing matches the pattern";
    return std::unexpected(std::move(error));
  }
  found.push_back(std::move(*status));
  return found;
}

client::Result<std::vector<std::string>> NameOrMatches(Client& client, std::string_view argument, Globbing globbing) {
  std::vector<std::string> paths{ResolvePath(argument, client.user())};
  const bool hadoop = globbing == Globbing::kHadoop;
  if (hadoop && !HasPattern(paths.front())) return std::vector{Unescaped(paths.front())};
  const bool plain = globbing == Globbing::kOff || (!HasPattern(argument) && !argument.contains('\\'));
  if (plain || (!hadoop && client.Stat(paths.front()))) return paths;
  auto found = Expand(client, argument, globbing);
  if (!hadoop && !found && CannotBeThere(found.error())) return paths;
  if (!found) return std::unexpected(found.error());
  paths.clear();
  for (FileStatus& match : *found) paths.push_back(std::move(match.path));
  return paths;
}

client::Result<std::string> TargetPath(Client& client, std::string_view argument, Globbing globbing) {
  const auto paths = NameOrMatches(client, argument, globbing == Globbing::kHadoop ? globbing : Globbing::kOff);
  if (!paths) return std::unexpected(paths.error());
  if (paths->size() > 1) return BadPattern(fmt::format("the pattern has {} matches, and needs one", paths->size()));
  return paths->front();
}

}  // namespace picket::cli
