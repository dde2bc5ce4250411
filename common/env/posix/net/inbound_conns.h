// The accepted connections of a process, and which of them to close so that they cannot use up its file descriptors.
//
// They may take about half of RLIMIT_NOFILE. The rest is reserved for files and outgoing connections. Runs on the loop.
#pragma once

#include <cstddef>
#include <list>
#include <string>

#include "common/env/env.h"

namespace picket::posix {

// The soft RLIMIT_NOFILE.
size_t DescriptorLimit();

class InboundConns {
 public:
  class Conn {
   public:
    // A request or a response is in progress.
    virtual bool Busy() const = 0;
    // Closes the connection, which calls Remove.
    virtual void Drop(const std::string& why) = 0;

   protected:
    ~Conn() = default;
  };
  struct Entry {
    Conn* conn = nullptr;
    Mono since;         // of its last frame, or of its arrival
    TimerId timer = 0;  // not 0 until its first frame
    size_t descriptors = 1;
  };
  using Handle = std::list<Entry>::iterator;

  // A connection is closed if its first frame has not arrived by then.
  static constexpr Nanos kFirstFrameTimeout = 30s;
  // How long a connection is safe from Evict: a new one, and one that has been used.
  static constexpr Nanos kSilentGrace = 250ms;
  static constexpr Nanos kIdleGrace = 1s;

  explicit InboundConns(Env& env) : env_(env) {}

  // How many connections a process with that many descriptors accepts.
  static size_t Capacity(size_t descriptors);
  size_t size() const { return silent_.size() + used_.size(); }
  bool Full(size_t descriptors) const { return descriptors_ * loops_ >= Capacity(descriptors); }
  // The process has so many loops that accept connections. Each gets an equal part of the capacity.
  void ShareDescriptors(size_t loops) { loops_ = loops; }

  Handle Add(Conn* conn, size_t descriptors = 1);
  // A frame was received or sent.
  void Touch(Handle handle);
  void Remove(Handle handle);
  // Drops the oldest connection that never sent a frame or, if there is none, the one that has been idle longest.
  // False if that one is within its grace period, or all are busy.
  bool Evict();

 private:
  Env& env_;
  size_t loops_ = 1;
  size_t descriptors_ = 0;   // of all entries
  std::list<Entry> silent_;  // oldest first
  std::list<Entry> used_;    // least recently used first
};

}  // namespace picket::posix
