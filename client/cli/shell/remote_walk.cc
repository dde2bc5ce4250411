#include "client/cli/shell/remote_walk.h"

#include <algorithm>
#include <utility>

#include "client/cli/shell/remote_path.h"

namespace picket::cli {

std::vector<client::FileStatus> MatchesOf(Context& context, client::Client& client, const std::string& argument) {
  auto found = Expand(client, argument, context.options.globbing());
  if (!found) context.Fail(argument, found.error());
  return std::move(found).value_or(std::vector<client::FileStatus>());
}

void ForEachNamed(Context& context, client::Client& client, const std::vector<std::string>& arguments, bool recursive,
                  const std::function<client::Result<Json>(const client::FileStatus&)>& visit) {
  Json entries = Json::array();
  for (const std::string& argument : arguments) {
    std::vector<client::FileStatus> waiting = MatchesOf(context, client, argument);
    std::ranges::reverse(waiting);
    while (!waiting.empty()) {
      const client::FileStatus entry = std::move(waiting.back());
      waiting.pop_back();
      if (auto facts = visit(entry); !facts) {
        context.Fail(entry.path, facts.error());
      } else {
        context.Succeed();
        if (context.options.json && !facts->is_null()) entries.push_back(std::move(*facts));
      }
      if (!recursive || entry.type != client::FileType::kDirectory) continue;
      const size_t first = waiting.size();
      auto listed =
          client.ForEachEntry(entry.path, [&](client::FileStatus&& below) { waiting.push_back(std::move(below)); });
      if (!listed) context.Fail(entry.path, listed.error());
      std::reverse(waiting.begin() + static_cast<ptrdiff_t>(first), waiting.end());
    }
  }
  if (context.options.json) context.out.PrintJson({{"entries", std::move(entries)}});
}

std::vector<std::string> PathsOf(Context& context, client::Client& client, const std::vector<std::string>& arguments) {
  std::vector<std::string> paths;
  for (const std::string& argument : arguments) {
    const auto found = NameOrMatches(client, argument, context.options.globbing());
    if (found) {
      paths.insert(paths.end(), found->begin(), found->end());
    } else {
      context.Fail(argument, found.error());
    }
  }
  return paths;
}

}  // namespace picket::cli
