// What a command line of `hdfs dfs` or `hadoop fs` has before its command.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "client/cli/shell/context.h"

namespace picket::cli {

// Reads the word "dfs" or "fs" and Hadoop's generic options (-fs URI, -D KEY=VALUE) into the global options.
class HdfsPrefix {
 public:
  explicit HdfsPrefix(GlobalOptions& options) : options_(options) {}

  // Removes them from the front of `args`, and from behind "dfsadmin" and "fsck", where hdfs has them. Replaces the
  // deprecated commands -lsr, -dus and -rmr by their successors. Returns the mistake, or "" if there is none.
  // The key fs.permissions.umask-mode sets the umask of this process.
  std::string Take(std::vector<std::string>& args);
  // After the last Take: applies Hadoop's environment to one of its command lines. Returns the mistake, or "".
  std::string TakeEnvironment();
  // The keys of -D that were accepted and have no effect.
  const std::vector<std::string>& ignored_keys() const { return ignored_keys_; }

 private:
  std::string TakeGenericOptions(std::vector<std::string>& args, size_t at);
  std::string SetFileSystem(const std::string& text);
  std::string Define(const std::string& definition);

  GlobalOptions& options_;
  std::vector<std::string> ignored_keys_;
  bool has_umask_ = false;  // from -D
};

// For a command of hdfs that is not supported, a message that names its equivalent. Otherwise "".
std::string HdfsCommandRefusal(std::string_view word);

}  // namespace picket::cli
