// A cluster with the directory /out/d, which has the directory "sub" and the file "f". Holders of name leases are raw
// clients that poll only when they are told to.
#pragma once

#include "proto/links.pb.h"
#include "proto/name_leases.pb.h"
#include "tests/sim/volumes/volume_scene.h"

namespace picket::sim {

class NameScene : public VolumeScene {
 protected:
  using Pending = std::shared_ptr<internal::TaskResult<Result<RpcReply>>>;
  // Long enough for any answer that waits for no holder.
  static constexpr Nanos kAtOnce = 100ms;

  struct Holder {
    Actor actor;
    uint64_t root = 0;
    uint64_t id = 0;
    uint64_t sequence = 0;
    uint64_t cursor = 0;  // of the last response
  };

  explicit NameScene(Setup setup = Setup::kSingleMaster) : VolumeScene(setup), directory_(NewDirectory("d")) {}

  uint64_t NewDirectory(const std::string& name) {
    Must<proto::MKDIR>(admin_, fmt::format("path: '/out/{}/sub' parents: true mode: 0777", name));
    Must<proto::MAKE_NODE>(admin_, fmt::format("path: '/out/{}/f' mode: 0666", name));
    return InodeOf("/out/" + name);
  }
  static std::string At(uint64_t directory, const std::string& name = "") {
    return fmt::format("'at:{}{}{}' ", directory, name.empty() ? "" : "/", name);
  }
  std::string In(const std::string& name = "") const { return At(directory_, name); }

  Pending Begin(const Actor& from, proto::Method method, const std::string& text) {
    return Begin(from, Call(from, method, text));
  }
  template <class T>
  static std::shared_ptr<internal::TaskResult<T>> Begin(const Actor& from, Task<T> task) {
    auto result = std::make_shared<internal::TaskResult<T>>();
    from.node->Spawn(internal::RunAndKeep<T>(result, std::move(task)));
    return result;
  }
  Pending Rename(const std::string& from, const std::string& to) {
    return Begin(admin_, proto::RENAME, "from: " + In(from) + "to: " + In(to));
  }
  // The verdict, or "waits".
  template <class T>
  std::string After(Nanos time, const std::shared_ptr<internal::TaskResult<T>>& pending) {
    world_.RunUntil([&] { return pending->value.has_value(); }, time);
    return pending->value ? Verdict(*pending->value) : "waits";
  }

  // Confirms nothing, unless `more` has a cursor.
  static std::string PollText(Holder& holder, const std::string& more) {
    return fmt::format("holder: {} sequence: {} root: {} {}", holder.id, ++holder.sequence, holder.root, more);
  }
  proto::NameLeaseResponse Poll(Holder& holder, const std::string& more = "") {
    auto response = Must<proto::NAME_LEASE>(holder.actor, PollText(holder, more));
    holder.id = response.holder();
    holder.cursor = response.cursor();
    return response;
  }
  // Confirms the last response.
  proto::NameLeaseResponse Confirm(Holder& holder, const std::string& more = "") {
    return Poll(holder, fmt::format("cursor: {} {}", holder.cursor, more));
  }
  void CatchUp(Holder& holder) {
    Poll(holder);
    Confirm(holder);
  }
  Holder NewHolder(const Actor& actor, uint64_t root = 0) {
    Holder holder{.actor = actor, .root = root};
    EXPECT_GT(Poll(holder).lease_ms(), 800U);
    return holder;
  }
  static std::string Stamp(const Holder& holder, uint64_t period = 1) {
    return fmt::format(" caller {{ name_holder {{ id: {} fenced: true period: {} }} }} ", holder.id, period);
  }
  // Such as "entries directory".
  static std::string Text(const proto::Promises& promises) {
    std::string text = promises.entries() ? " entries" : "";
    text += promises.directory_names() ? " directory" : "";
    text += promises.file_names() ? " file" : "";
    text += promises.new_entries() ? " new" : "";
    return text.empty() ? text : text.substr(1);
  }
  std::string LookUp(const Holder& holder, const std::string& path, uint64_t period = 1) {
    return Text(Must<proto::STAT>(holder.actor, "path: " + path + Stamp(holder, period)).promises());
  }
  // Leaves the holder with a lease and without promises, and /out/d busy.
  void MakeBusy(Holder& holder) {
    ASSERT_EQ(LookUp(holder, In("f")), "entries");
    const Pending made = Begin(admin_, proto::MKDIR, "path: " + In("busy"));
    ASSERT_EQ(After(kAtOnce, made), "waits");
    CatchUp(holder);
    ASSERT_EQ(After(kAtOnce, made), "ok");
  }

  const uint64_t directory_;
};

}  // namespace picket::sim
