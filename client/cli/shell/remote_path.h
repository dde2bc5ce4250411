// Paths in the store, as a user writes them: absolute, or relative to /user/<user>; `picket://…/` or `hdfs://…/` in
// front is dropped (Context::Connect checks the cluster it names); "//", "." and ".." are resolved by text alone
// (symbolic links are never followed).
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "client/cli/shell/glob.h"
#include "picket/client.h"

namespace picket::cli {

// Absolute and clean: "/", "/a/b". `..` stops at the root.
std::string ResolvePath(std::string_view text, std::string_view user);
// Neither absolute nor a URI.
bool IsRelative(std::string_view text);
// The absolute `path`, written the way `argument` is: as a URI, as an absolute path, or relative to /user/<user>.
std::string InStyleOf(std::string_view argument, std::string_view path, std::string_view user);
// `argument` is a relative name of /user/<user>, such as ".", and that directory does not exist yet.
bool IsMissingHome(client::Client& client, std::string_view argument);
// "/a" + "b" → "/a/b"
std::string JoinPath(std::string_view directory, std::string_view name);
// "b" of "/a/b"; "" of "/".
std::string_view BaseName(std::string_view path);
std::string ParentPath(std::string_view path);
// `path` is `ancestor` or below it.
bool IsWithin(std::string_view path, std::string_view ancestor);

// What an argument names: the path itself, or with patterns everything that matches, sorted. Never empty: kNotFound
// instead.
client::Result<std::vector<client::FileStatus>> Expand(client::Client& client, std::string_view argument,
                                                       Globbing globbing);
// The same as paths, which need not exist. With kShell, the path itself if it exists or nothing matches.
client::Result<std::vector<std::string>> NameOrMatches(client::Client& client, std::string_view argument,
                                                       Globbing globbing);
// The path of a destination or a new name. Only with kHadoop can that be a pattern, which must have exactly one match.
client::Result<std::string> TargetPath(client::Client& client, std::string_view argument, Globbing globbing);

}  // namespace picket::cli
