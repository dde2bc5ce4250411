// A local cluster of real processes under one directory: what `picket dev` does.
//
// 1. Nothing is written to, or removed from, a directory that has no marker of ours (an empty or missing
//    one gets it first).
// 2. Only processes named by a pid file of the directory, with matching start time and boot id, are
//    ever signalled.
// 3. `Up` may be repeated at any time: it starts what does not run and waits until every chunkserver
//    and gateway that should be there has registered.
// 4. Without security, only the owner and root can use the cluster or read its directory, unless it admits all.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/dev/state.h"
#include "client/cli/launch/process.h"
#include "client/cli/launch/restore_source.h"
#include "client/cli/launch/result.h"
#include "client/cli/shell/layout.h"
#include "picket/client.h"
#include "picket/protection.h"

namespace picket::cli::dev {

struct UpOptions {
  uint32_t chunkservers = 0;  // 0: as many as there are, of a new cluster 3
  std::optional<uint32_t> gateways;  // nullopt: as many as there are, of a new cluster none
  uint32_t masters = 0;              // 0: as many as there are, of a new cluster 1
  uint32_t etcd_members = 0;         // 0: as many as there are, of a new group 1
  bool secure = false;               // of a new cluster; an existing one stays as it is
  std::string admit = {};            // kAdmitOwner or kAdmitAll, to be kept; empty: as before
  // role → key → value, to be kept
  std::map<std::string, std::map<std::string, std::string>> settings;
  std::chrono::milliseconds wait_at_most = std::chrono::seconds(60);
};

struct MemberStatus {
  Member member;
  enum class Run { kRunning, kDead, kStopped } run = Run::kStopped;  // dead: ended without `down`
  ProcessId process;                                                 // unless stopped
};
std::string_view RunName(MemberStatus::Run run);
// A value for --master.
std::string MasterAddresses(const std::vector<MemberStatus>& members);
// As the superuser.
client::Options ClientOptionsOf(const Layout& layout, const State& state, uint32_t connect_timeout_ms);

class Cluster {
 public:
  // `say` gets a line for each step.
  Cluster(Layout layout, std::function<void(std::string_view)> say, Life life = Life::kItsOwn)
      : layout_(std::move(layout)), say_(std::move(say)), life_(life) {}

  DevResult<> Up(const UpOptions& options);
  // Replaces the masters, whose directories are kept below lost-TIME, and starts everything. No master may run.
  DevResult<client::RestoreReport> Restore(const RestoreSource& source);
  // Stops what runs; false: something did not stop in time and was killed.
  DevResult<bool> Down();
  DevResult<std::vector<MemberStatus>> Status() const;
  // Their names. A single master is active while it runs; the members of a group are asked.
  std::set<std::string> ActiveMasters(const std::vector<MemberStatus>& members) const;
  // Removes everything. kExitConflict while something runs.
  DevResult<> Wipe();

  // `tell` gets what Up or Down is waiting for whenever that is known.
  void OnWait(std::function<void(std::string)> tell) { waits_for_ = std::move(tell); }

  const Layout& layout() const { return layout_; }

 private:
  DevResult<> MakeDirectory();
  DevResult<> ChoosePorts(State* state);
  DevResult<> WriteConfigs(const State& state);
  // Has a server's program judge new settings that no start would try now.
  DevResult<> CheckSettings(const State& state, const std::string& role) const;
  DevResult<> InitDirectory(const State& state, const Member& member);
  bool HasDirectory(const Member& member) const;
  // Runs the member's program with `args`, after removing what an interrupted attempt left.
  DevResult<> MakeDataDirectory(const Member& member, const std::vector<std::string>& args);
  // Runs a subcommand of the member's program to its end.
  DevResult<> RunTool(const Member& member, const std::vector<std::string>& args);
  DevResult<> Start(const State& state, const Member& member);
  DevResult<> StartIfStopped(const State& state, const Member& member);
  DevResult<> CheckRunning(const Member& member) const;
  DevResult<> StartAll(State* state, std::chrono::milliseconds wait_at_most);
  void StopStarted(const State& state, DevError* error);
  DevResult<> AwaitRegistered(const State& state, std::chrono::milliseconds at_most);
  MemberStatus StatusOf(const Member& member) const;
  DevResult<bool> StopAll(const std::vector<Member>& members);  // false as for Down

  DevResult<> CheckGroup(const UpOptions& options, const State& state) const;
  // Adds masters and etcd to `state`. Adding any stops the cluster.
  DevResult<> GrowGroup(const UpOptions& options, State* state);
  // Starts etcd and the masters, and returns when one is active.
  DevResult<> StartGroup(State* state, std::chrono::milliseconds wait_at_most);
  DevResult<> CreateGroup(State* state, std::chrono::milliseconds wait_at_most);
  // Waits until `waits_for` returns "" or an error, or a process that this command started ends.
  DevResult<> Await(const State& state, std::chrono::milliseconds at_most,
                    const std::function<DevResult<std::string>()>& waits_for);

  // Replaces the superuser's certificate while no master runs, because an expired one cannot be renewed.
  DevResult<> ReissueIfDue(const State& state);
  DevResult<> LogIn(const State& state);
  void LogOut() const;
  // Gives a chunkserver its directory, or a gateway its credentials, unless it has them. A master must be starting.
  DevResult<> Enrol(const State& state, const Member& member);
  DevResult<> MakeEtcdCredentials() const;

  // cluster_access.cc
  // Sets the directory's modes, and `state` to what it should admit. A change stops the cluster.
  DevResult<> ApplyAdmission(State* state);
  // Finishes the move that ApplyAdmission may have begun, and then leaves etcd stopped.
  DevResult<> MoveEtcdPeersToTls(State* state, std::chrono::milliseconds wait_at_most);

  // cluster_restore.cc
  // A restore needs the CA's key after the master's directory is gone.
  std::string CaCopy() const;
  void KeepCaCopy(const State& state) const;
  DevResult<> RestoreFirstMaster(const State& state, RestoreSource source, const std::string& directory,
                                 std::chrono::milliseconds wait_at_most);
  DevResult<> ReplaceMasters(const RestoreSource& source, std::chrono::milliseconds wait_at_most);

  const Layout layout_;
  const std::function<void(std::string_view)> say_;
  std::function<void(std::string)> waits_for_ = [](const std::string&) {};
  const Life life_;  // of the processes it starts
  // When each process that this command started was started.
  std::map<std::string, std::chrono::steady_clock::time_point> started_;
};

}  // namespace picket::cli::dev
