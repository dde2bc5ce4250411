#include "client/cli/locks/descendants.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>

namespace picket::cli {
namespace {

std::map<pid_t, std::vector<pid_t>> ChildrenByParent() {
  std::map<pid_t, std::vector<pid_t>> children;
  std::error_code error;
  for (std::filesystem::directory_iterator at("/proc", error), end; at != end; at.increment(error)) {
    const pid_t pid = std::atoi(at->path().filename().c_str());
    std::string stat;  // "PID (NAME) STATE PARENT …", and the name may have any character
    if (pid <= 0 || !std::getline(std::ifstream(at->path() / "stat"), stat, '\0')) continue;
    std::istringstream fields(stat.substr(stat.rfind(')') + 1));
    char state = 0;
    pid_t parent = 0;
    if (fields >> state >> parent && state != 'Z') children[parent].push_back(pid);
  }
  return children;
}

}  // namespace

std::vector<pid_t> Descendants(const std::vector<pid_t>& spared) {
  // The /proc of another namespace has other processes under the same numbers.
  std::error_code error;
  if (std::filesystem::read_symlink("/proc/self", error) != std::to_string(getpid())) return {};
  auto children = ChildrenByParent();
  std::vector<pid_t> found = {getpid()};
  for (size_t i = 0; i < found.size(); ++i) {
    const std::vector<pid_t> below = std::move(children[found[i]]);
    for (const pid_t child : below) {
      if (std::ranges::find(spared, child) == spared.end()) found.push_back(child);
    }
  }
  found.erase(found.begin());
  return found;
}

}  // namespace picket::cli
