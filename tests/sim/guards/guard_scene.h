// A cluster with the directories /data/out and /free and the lock file /locks/etl. Requests are written as text and
// sent once, so that no client can hide what the master answers.
#pragma once

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>

#include <string>
#include <utility>
#include <vector>

#include "common/identity/sequencer_text.h"
#include "common/rpc/methods.h"
#include "proto/guards.pb.h"
#include "proto/links.pb.h"
#include "proto/many_names.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {

class GuardScene : public Scene {
 protected:
  static constexpr const char* kAuditFile = "/audit";
  template <proto::Method M>
  using ResponseOf = typename proto::Messages<M>::Response;

  explicit GuardScene(size_t masters = 1)
      : Scene({.chunkservers = 3, .clients = 0, .master = {.audit = {kAuditFile}}, .masters = masters}, 11) {
    for (const char* path : {"/data/out", "/free", "/locks"}) EXPECT_TRUE(Do(fs_->Mkdir(path, true, 0777)));
    Touch("/locks/etl");
  }

  // "ok", the name of a guard's refusal, or else the code.
  template <class T>
  static std::string Verdict(const Result<T>& result) {
    if (result) return "ok";
    const ErrorDetail detail =
        result.error().code == Code::kPermissionDenied ? result.error().detail : ErrorDetail::kNone;
    if (detail == ErrorDetail::kGuarded) return "guarded";
    if (detail == ErrorDetail::kUnboundWriter) return "unbound";
    if (detail == ErrorDetail::kCrossesGuard) return "crosses";
    if (detail == ErrorDetail::kPinnedByGuard) return "pinned";
    return std::string(CodeName(result.error().code));
  }

  // As a superuser, unless the text names a caller.
  template <proto::Method M>
  std::string Body(const std::string& text, const std::string& sequencer = "") {
    typename proto::Messages<M>::Request request;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &request)) << text;
    if (!sequencer.empty()) request.mutable_caller()->add_sequencers(sequencer);
    if constexpr (requires { request.mutation(); }) {
      request.mutable_mutation()->set_client(++clients_);
      request.mutable_mutation()->set_sequence(1);
    }
    return request.SerializeAsString();
  }
  Result<RpcReply> Send(proto::Method method, std::string body) {
    auto reply = SendAgain({method, std::move(body), "", master().name()});
    said_ = reply ? "" : reply.error().ToString();
    return reply;
  }
  template <proto::Method M>
  std::string Try(const std::string& text, const std::string& sequencer = "") {
    return Verdict(Send(M, Body<M>(text, sequencer)));
  }
  template <proto::Method M>
  ResponseOf<M> Must(const std::string& text, const std::string& sequencer = "") {
    const auto reply = Send(M, Body<M>(text, sequencer));
    ResponseOf<M> response;
    EXPECT_TRUE(reply && response.ParseFromString(reply->body)) << text << ": " << said_;
    return response;
  }

  uint64_t Touch(const std::string& path, const std::string& sequencer = "") {
    return Must<proto::MAKE_NODE>(fmt::format("path: '{}' mode: 438 parents: true", path), sequencer).status().inode();
  }
  std::string Link(const std::string& file, const std::string& name, const std::string& sequencer = "") {
    return Try<proto::LINK>(fmt::format("existing: '{}' path: '{}'", file, name), sequencer);
  }
  std::string Move(const std::string& from, const std::string& to, const std::string& sequencer = "") {
    return Try<proto::RENAME>(fmt::format("from: '{}' to: '{}'", from, to), sequencer);
  }
  std::string Set(const std::string& path = "/data/out", const std::string& lock = "/locks/etl",
                  const std::string& more = "") {
    return Try<proto::GUARD>(fmt::format("action: SET path: '{}' lock: '{}' {}", path, lock, more));
  }
  std::vector<std::string> Guards(const std::string& query = "path: '/'") {
    std::vector<std::string> paths;
    const auto page = Must<proto::GUARD>(query);
    for (const auto& guard : page.guards()) paths.push_back(guard.path() + (guard.arming() ? " arming" : ""));
    return paths;
  }
  // Returns the sequencer. It takes the lock over from an earlier call.
  std::string TakeLock(const std::string& path = "/locks/etl", const std::string& mode = "EXCLUSIVE") {
    return SequencerText(
        Must<proto::OPEN_FILE>(fmt::format("path: '{}' mode: {} lock: true create: true holder: {} writer_id: 'job' "
                                           "limits {{ soft_ms: 3600000 hard_ms: 3600000 }}",
                                           path, mode, ++clients_))
            .sequencer());
  }
  FileSystem Under(const std::string& sequencer) { return fs_->As({.sequencers = {sequencer}}); }
  // The fields with which holder 7 names the session.
  static std::string SessionOf(const auto& opened) {
    return fmt::format("inode: {} generation: {} holder: 7", opened.status().inode(), opened.generation());
  }
  // More than one step of a survey reads.
  void MakeLarge(const std::string& directory) {
    for (int batch = 0; batch < 40; ++batch) {
      std::string text = fmt::format("directory: '{}' mode: 511", directory);
      for (int i = 0; i < 16; ++i) text += fmt::format(" names: 'n{}.{}'", batch, i);
      Must<proto::MKDIR_MANY>(text);
    }
  }

  std::string said_;  // the last refusal

 private:
  uint64_t clients_ = 1000;
};

}  // namespace picket::sim
