// The machine that is being set up: its directories, its accounts, and programs that run under them.
#pragma once

#include <sys/types.h>

#include <functional>
#include <string>
#include <vector>

#include "client/cli/cluster/result.h"
#include "client/cli/engine/copy/local_file.h"

namespace picket::cli::setup {

struct Account {
  std::string name;
  uid_t uid = 0;
  gid_t gid = 0;
  std::string home;
};

struct Host {
  // With a `root`, all paths are below it, all accounts are the caller's, and systemd is not used.
  static DevResult<Host> Find(const std::string& root);
  // Keeps other commands from changing the machine, while the descriptor is open.
  DevResult<LocalFd> Lock() const;

  bool has_systemd() const { return root.empty(); }
  std::string Path(const std::string& absolute) const { return root == "/" ? absolute : root + absolute; }
  std::string ConfigPath(const std::string& name) const { return Path("/etc/picket/" + name); }
  std::string ConfigOf(const std::string& role) const {
    return ConfigPath(role + (role == "chunkserver" ? "-disk1.toml" : ".toml"));
  }
  std::string StatePath(const std::string& name) const { return Path("/var/lib/picket/" + name); }

  std::string root;
  std::string cli;  // this program
  Account self;
  Account server;  // runs the servers
  Account user;    // typed the command, possibly through sudo
};

// Returns the last line of a program's standard error so far. Any thread may call it.
using LastMessage = std::function<std::string()>;

// Runs a program and returns its standard output, or fails with its standard error. Secrets belong in `input`, which
// no other user can see. The program does not outlive the caller. `watch` is called when it has started.
DevResult<std::string> RunAs(const Account& account, const std::vector<std::string>& command,
                             const std::string& input = "", const std::function<void(LastMessage)>& watch = {});

bool PathExists(const std::string& path);
// Empty if the file cannot be read.
std::string FileText(const std::string& path);
// Whether it exists and has nothing but lost+found.
bool IsEmptyDirectory(const std::string& path);
// Also creates its parents. A directory that has content keeps its owner and mode. Durable on return.
DevResult<> EnsureDirectory(const std::string& path, const Account& owner, mode_t mode);
// Does nothing if the file exists. It appears complete or not at all, and is durable on return.
DevResult<> EnsureFile(const std::string& path, const std::string& text, const Account& owner, mode_t mode);
// The same for a file that exists. It keeps its owner and mode.
DevResult<> ReplaceFile(const std::string& path, const std::string& text);

}  // namespace picket::cli::setup
