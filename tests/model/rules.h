// What a run of the model is bounded by, and which rules of the protocol hold in it. Every rule can be taken
// out alone: that the checker then finds a violation is what shows that the rule is needed, and that the checker
// sees. tests/model/README.md says which code each rule is.
#pragma once

#include <string>
#include <string_view>

#include "tests/model/fields.h"

namespace picket::model {

// How often each thing may happen.
struct Bounds {
  int replicas = 3;
  int min_write = 2;   // min_write_replicas
  int ops = 2;         // operations of the first writer, on each chunk
  int ops2 = 0;        // of the writer after it
  int mints = 4;       // versions of a chunk, in each epoch with `epoch_versions`
  int recoveries = 0;
  int master_crashes = 0;
  int power_cuts = 0;  // of a chunkserver: what was not synced is gone
  int restarts = 0;    // of its process: the bytes stay
  int disk_losses = 0;
  int damages = 0;     // of an open replica
  int seals = 0;       // closes by the first writer
  int claim = 0;       // a recovery may open a claimant's session
  int stale_deletes = 0;
  int surplus_deletes = 0;
  int clones = 0;
  int goal = 2;        // replicas that surplus deletes leave
  int restore = 0;     // the master may be started from an older copy of its metadata
  int takeover = 0;    // a new master takes over the journal while the old one goes on
  int file_delete = 0;
  int truncations = 0; // of a closed file
  int joiners = 0;     // replicas that a grant takes in where members are missing
  int reopen = 0;      // a closed file may be opened by a second writer
  int chunks = 1;      // of the file; the second is added when the first is sealed
  // Shapes.
  int closed = 0;          // begin with a sealed chunk
  int overwrite = 0;       // contents differ without differing in length
  int any_order = 0;       // operations of a writer are independent (record append)
  int epoch_versions = 0;  // version = epoch, counter
  int outsider = 0;        // begin with the last replica outside of the set
  int stray = 0;           // packets also reach servers that are outside of the set
  int flush = 0;           // packets carry a flush, and go from member to member
  int isolate_last = 0;    // ADVANCE never reaches the last replica: shortens what concerns recovery
  // What is checked besides the invariants of every step.
  int reads = 0;           // 1: what a reader sees; 2: also that one replica can be read
  int cached_reader = 0;   // a reader asks the master once, at any moment, and uses those locations for ever
  int lease_wait = 0;      // a grant is committed only when every older primary lease has ended
  // More than is promised to that reader; the configurations that ask for it show the limits.
  int expect_fresh = 0;         // it finds what was acknowledged after it asked
  int expect_acknowledged = 0;  // it sees no overwrite that was not acknowledged
  int liveness = 0;        // in every state a quiet network lets a fresh recovery, or a grant, commit
  // What is no violation by itself where a rule is out: the search goes on to what comes of it.
  int tolerate_lacking = 0;  // a replica that counts lacks an acknowledged operation
  int tolerate_stale = 0;    // a replica ceases to count without a commit
  int max_states = 40'000'000;
};

struct Rules {
  // Grants.
  int membership = 1;           // members decide who holds the data, never a comparison of versions (F1)
  int grant_members_only = 1;   // a grant asks members only: nobody joins by answering
  int reconcile_version = 1;    // content is made equal under a version of its own (F2)
  int exact_mark = 1;           // … and only at exactly the mark that was decided on (F8)
  int applied_prefix = 1;       // the common length is of what is applied, not of what is known acknowledged (F6)
  int step_condition = 1;       // every step of an attempt checks that it is still the only valid one (F8)
  int commit_condition = 1;     // … and so does its commit (F8)
  int unclean = 1;              // a restarted replica is no source and takes no mutation (F4)
  int durable_answers = 1;      // an answer is a promise: data is synced before it (F5)
  int durable_mint = 1;         // a number is synced before it is used
  int one_primary = 1;          // one version has one primary
  int joiner_spares_good = 1;   // no joiner is put where a good replica may be (F22)
  int create_above_mark = 1;    // a joiner is created above every mark that is left there
  // The replica's fence.
  int version_fence = 1;
  int generation_fence = 1;
  int no_raise_by_packet = 1;   // a packet never raises a mark
  int no_create_by_packet = 1;  // nor creates a replica
  int durable_mark = 1;
  int epoch_fence = 1;
  int ack_every_member = 1;     // an acknowledgement means: applied on every member of the version
  // Recovery.
  int begin_from = 1;              // BEGIN goes to members, and a mark below `from` stays (F3)
  int seal_membership = 1;         // a sealed answer counts only from a valid member (F3)
  int recovery_members_only = 1;   // only members are sources of content
  int finish_once = 1;             // FINISH is executed once, at exactly its marks (F7)
  int claimant_generation = 1;     // the claimant's session has a generation of its own (F7)
  int newest_seal = 1;             // of several seals the one of the newest generation wins (F11)
  int recovery_digest = 1;         // content is made equal, not only length (F10)
  int revive_complete = 1;         // a damaged replica takes part only if it has all that it acknowledged (I1300)
  // Sealed chunks and the life of a replica.
  int sealed_digest = 1;        // a sealed replica counts only with the record's version, length and digest (F9)
  int delete_instance = 1;      // a delete order names the instance (F13)
  int delete_version = 1;       // … and the exact version
  int delete_pending = 1;       // a victim counts as gone once its order may have left (F13)
  int mark_before_report = 1;   // the epoch is marked before the first report to that master (F13)
  int hot_readers_only = 1;     // what a standby was told permits no delete (I157)
  int clone_version = 1;        // a copy bears the order's version, of sealed chunks only (F14)
  int history = 1;              // older metadata is noticed, and refused (F12)
  int journal_compare = 1;      // an old master's batches fail the compare of epochs (D21)
  // Sessions.
  int seal_version = 1;         // a seal is committed at the current version only, and while no attempt is newer (D10)
  int add_chunk_fence = 1;      // a chunk is added only under the file's present generation
  // Readers.
  int readable_from = 1;        // a reader's version is between what was committed and the mark
  int read_acknowledged = 1;    // a reader of an open chunk sees what is known to be acknowledged only (F16)
  int flush_applies_first = 1;  // a member applies a packet with a flush before it forwards it (I317)
  int unread_after_restart = 1; // a restarted replica is read by nobody before somebody acts on it
};

std::span<const Field<Rules>> ChunkRules();

struct Configuration {
  Bounds bounds;
  Rules rules;

  // "key=value" of any field above. False: there is no such field, or the value is no number.
  bool Set(std::string_view assignment);
  // Every name that Set knows, with its present value, one a line.
  std::string Describe() const;
};

}  // namespace picket::model
