// Who holds a file, and what its generation fences: two clients that open, renew, write, close and come back late;
// exclusive and shared sessions; expiry, recoveries, and a master that starts anew. A client acts on what it was told
// last, however old that is. docs/protocol/fencing.md; design §3, D11, D20.
//
// Checked:
//   S1  of one exclusive session only its holder's writes are applied
//   S2  nothing of a session is applied once it has ended, be it closed or recovered
//   S3  a session is ended by one that holds it, or by a recovery
//   S4  it ends for its other holders only by a recovery
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/model/fields.h"

namespace picket::model {

struct SessionRules {
  int generation_per_session = 1;  // each session, and each recovery, mints one
  int release_guard = 1;           // only a holder releases
  int modes_exclude = 1;           // exclusive and shared sessions exclude each other
  int recovery_fences = 1;         // a recovery commits only when the replica has its generation
  int shared_release = 1;          // a shared session ends with its last holder
  int seal_at_close = 1;           // a closed file's replica is sealed
};
inline constexpr Field<SessionRules> kSessionRules[] = {
    {"generation_per_session", &SessionRules::generation_per_session},
    {"release_guard", &SessionRules::release_guard},
    {"modes_exclude", &SessionRules::modes_exclude},
    {"recovery_fences", &SessionRules::recovery_fences},
    {"shared_release", &SessionRules::shared_release},
    {"seal_at_close", &SessionRules::seal_at_close},
};

enum class Mode : uint8_t { kNone, kExclusive, kShared };

struct SessionState {
  static constexpr int kClients = 2;
  static constexpr int kMaxOpens = 4;
  struct Client {
    Mode mode = Mode::kNone;  // as it believes
    uint8_t generation = 0;
  };
  // The master's durable record.
  Mode mode = Mode::kNone;  // of the session that stands
  uint8_t generation = 0;   // highest minted for the file
  uint8_t session = 0;      // the generation of the session that stands
  uint8_t holders = 0;      // a mask
  bool expired = false;     // not renewed for the soft limit
  bool recovering = false;
  // The replica.
  uint8_t mark = 0;
  bool open = false;
  // What happened.
  uint8_t ended = 0;       // the newest generation whose session is over
  uint8_t written = 0;     // under this generation a write was applied …
  uint8_t written_by = 0;  // … by these clients …
  bool written_exclusively = false;
  std::array<Client, kClients> clients;
  uint8_t opens = 0, recoveries = 0, restarts = 0;

  uint64_t Hash() const;
};

class SessionModel {
 public:
  using State = SessionState;
  struct SessionAction {
    const char* text;
    int client = -1;
    std::string ToString() const;
  };
  struct Step {
    SessionAction action;
    SessionState next;
    const char* violation = "";
  };

  explicit SessionModel(SessionRules rules) : rules_(rules) {}
  SessionState Initial() const { return {}; }
  void Successors(const SessionState& state, std::vector<Step>* out) const;
  std::string Check(const SessionState& before, const Step& step) const;
  std::string CheckQuiet(const SessionState&) const { return {}; }
  std::string Describe(const SessionState& state) const;

 private:
  void Open(const SessionState& state, int client, Mode mode, std::vector<Step>* out) const;
  void Close(const SessionState& state, int client, std::vector<Step>* out) const;
  void Write(const SessionState& state, int client, std::vector<Step>* out) const;

  const SessionRules rules_;
};

}  // namespace picket::model
