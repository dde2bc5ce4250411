// When a mount stores what it has accepted for a file: the states of a write session, and the step that each event
// takes in each state. The rules are the same for every mount. Pure.
//
// A write puts a session into kBuffered. Steps take it to the right, and kEnd removes it from any state:
//
//   kUnwritten ─write─▶ kBuffered ─kFlush─▶ kFlushed ─kSync─▶ kSynced ─kDescribe─▶ kDescribed
//
// A step that the cluster refuses for now leads to kRefused or kEndRefused, and is repeated (I396).
//
// 1. When close(2) has succeeded, all that was written through the descriptor is durable (I350).
// 2. Written bytes leave the mount within two ticks, and are durable after Options::sync_period (I395).
// 3. Attributes keep their order with bytes and names (I750). None of them waits in the mount.
#pragma once

#include <cstdint>

namespace picket::mount {

enum class WriteState : uint8_t {
  kUnwritten,   // the session has accepted no write
  kBuffered,    // some bytes are only in the mount's memory
  kFlushed,     // every replica has all bytes, but perhaps not on its disk
  kSynced,      // all bytes are durable, but the master has an earlier modification time
  kDescribed,   // the master has that time too
  kRefused,     // the cluster has refused some bytes
  kEndRefused,  // the session should have ended
};

enum class WriteEvent : uint8_t {
  kTick,      // every Options::flush_period
  kDataSync,  // fdatasync(2)
  kSync,      // fsync(2) or syncfs(2)
  kClose,     // close(2) of a descriptor that is open for writing
  kNewName,   // before a rename or a link of the file, or a rename of a directory above it
  kOpenUp,    // before others may get rights to the file, or to a directory above it
  kSettle,    // before a change of attributes that the rest of the session would undo
};

enum class WriteStep : uint8_t {
  kNothing,
  kFlush,            // makes all bytes readable on every replica
  kSync,             // makes them durable
  kSyncAndPublish,   // and tells the master of a greater length, at most once a second
  kSyncAndDescribe,  // and tells it of the length and the modification time at once
  kDescribe,         // tells it of the modification time
  kEnd,              // stores the bytes, length and times, and ends the session
};

// How the only writer of a volume differs from other mounts.
struct WritePolicy {
  // No other client can change the files or wait for them. So the mount may keep sessions open, and delay storing
  // modification times and asking for free space. A database's commit then needs no request to the master.
  bool caches = false;
  // Calls wait while the cluster refuses their bytes, because a database ends at once if a sync fails.
  bool waits_for_room = false;
};

struct WriteFacts {
  WriteState state = WriteState::kUnwritten;
  bool nameless = false;  // the file is unlinked, so that nobody else can open it, and it ends with this mount
  // For kOpenUp.
  bool outdated = false;  // the cluster may have bytes that the program has overwritten
  // For kTick.
  bool streaming = false;  // a full packet has left since the last tick
  bool overdue = false;    // the oldest write whose time the master lacks is Options::sync_period old
  bool idle = false;       // the last write is so old that a session that is only cached should end
  // For kClose.
  bool last_writer = false;  // no other handle of the file is open for writing
  bool wrote = false;        // some bytes may have come through this handle
};

WriteStep NextStep(WriteEvent event, const WriteFacts& facts, WritePolicy policy);
// Whether a later tick may take a step, even if no other event comes first.
bool NeedsTicks(const WriteFacts& facts, WritePolicy policy);

}  // namespace picket::mount
