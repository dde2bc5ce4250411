// An operator who takes chunkservers out of service and back, through whatever answers the master gives meanwhile.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "client/core/file_system.h"
#include "common/env/net.h"
#include "proto/operations.pb.h"
#include "tests/sim/world/node.h"

namespace picket::sim {

class Operator {
 public:
  using Action = proto::ServerAdminRequest::Action;

  // Works on `desk`, a machine that is never harmed.
  Operator(Node* desk, MasterList master) : desk_(desk), master_(std::move(master)) {}
  // Goes on asking until the master has an opinion, or something else is wanted of the server.
  void Want(ServerId server, Action action);
  // All that were taken out come back into service.
  void TakeBack();
  // Asks once that the master of that epoch resign.
  void FailOver(uint32_t epoch);
  // Nothing is left to be asked.
  bool done() const;
  bool MayBeOut(ServerId server) const;

 private:
  struct Wish {
    Action action = Action();
    bool asking = false;
    bool granted = false;
  };
  static Task<> Ask(Operator* self, ServerId server);
  static Task<> AskToResign(Operator* self, uint32_t epoch);
  FileSystemOptions ClientOptions() const;

  Node* const desk_;
  const MasterList master_;
  std::map<ServerId, Wish> wishes_;
};

}  // namespace picket::sim
