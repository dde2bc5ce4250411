// The chunkservers that writers blame when they ask for another pipeline. These reports direct the write probe, and
// show a broken path from a client, which no server can probe. Runs on the master's executor.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/rpc/server.h"
#include "master/operations/status/write_probe.h"

namespace picket {

class WriterReports {
 public:
  static constexpr size_t kMaxHosts = 256;
  static constexpr size_t kMaxServersPerHost = 16;
  static constexpr Nanos kFailingFor = 10s;
  static constexpr Nanos kMemory = 1min;

  WriterReports(Env& env, const ServerTable& servers, WriteProbe& probe)
      : env_(env), servers_(servers), probe_(probe) {}

  // For every request that is admitted.
  void Note(const RpcRequest& request);
  // The hosts that have finished no chunk while they kept blaming a server that answers its probes.
  std::vector<std::string> Findings() const;

 private:
  struct Blame {
    Incarnation incarnation;  // of the server
    Mono first;
    Mono last;
    bool persistent = false;
  };

  void NoteBlamed(const std::string& host, ServerId id);
  bool IsCurrent(ServerId id, const Blame& blame) const;

  Env& env_;
  const ServerTable& servers_;
  WriteProbe& probe_;
  std::map<std::string, std::map<ServerId, Blame>> hosts_;
  Mono next_sweep_;
};

}  // namespace picket
