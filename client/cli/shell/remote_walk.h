// A change to every name of trees in the store, for the commands with -R.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "client/cli/output/output.h"
#include "client/cli/shell/context.h"
#include "picket/client.h"

namespace picket::cli {

// What an argument names or matches. A failure is reported, and gives nothing.
std::vector<client::FileStatus> MatchesOf(Context& context, client::Client& client, const std::string& argument);

// Runs `visit` on what each argument names and, with `recursive`, on everything below; a directory before what is in
// it. Failures are reported, and the walk goes on. What it returns, unless null, is printed with --json:
// {"entries":[…]}.
void ForEachNamed(Context& context, client::Client& client, const std::vector<std::string>& arguments, bool recursive,
                  const std::function<client::Result<Json>(const client::FileStatus&)>& visit);

// NameOrMatches of every argument, in order. An argument that cannot be expanded is reported and left out.
std::vector<std::string> PathsOf(Context& context, client::Client& client, const std::vector<std::string>& arguments);

}  // namespace picket::cli
