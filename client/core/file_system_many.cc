// FileSystem: Stat and Mkdir of many paths (docs/protocol/namespace.md, "Batched requests").
//
// 1. Neighbours go in one request, and kManyInFlight names are under way at a time: the master works on one request while
//    the other waits for its sync, or is on its way.
// 2. What the master passes over is asked for alone, and so gets the very answer of a Stat or a Mkdir.
// 3. Once the master is unavailable, what was not sent yet fails with the same error, without another wait.
#include <utility>

#include "client/core/file_system.h"
#include "client/core/session/master_client.h"
#include "common/base/utf8.h"
#include "common/rpc/error_proto.h"
#include "proto/many_names.pb.h"

namespace picket {
namespace {

using Paths = std::span<const std::string>;
using TakeStatus = FileSystem::TakeStatus;

constexpr size_t kNamesInRequest = FileSystem::kManyInFlight / 2;

// How names of one kind of call are asked for.
struct Way {
  std::function<bool(std::string_view first, std::string_view next)> neighbours;
  std::function<Task<Result<proto::ManyNamesResponse>>(Paths)> together;
  std::function<Task<Result<proto::FileStatus>>(std::string)> alone;
};

// Nothing was done, and for a reason that a single call says better, or does not have.
bool PassesOver(Code code) {
  return code == Code::kNotFound || code == Code::kNotDirectory || code == Code::kPermissionDenied ||
         code == Code::kInvalidArgument;
}

// With its last slash.
std::string_view DirectoryOf(std::string_view path) { return path.substr(0, path.rfind('/') + 1); }

class Many {
 public:
  Many(Env& env, Paths paths, Way way, TakeStatus take)
      : env_(env), paths_(paths), way_(std::move(way)), take_(std::move(take)), room_(env) {}

  Task<> Run() {
    requester_ = co_await CurrentRequester();
    for (size_t first = 0, count = 0; first < paths_.size(); first += count) {
      count = Neighbours(first);
      while (in_flight_ + count > FileSystem::kManyInFlight) co_await room_.Wait();
      in_flight_ += count;
      if (count > 1 && reachable_) {
        env_.Spawn(Together(first, count));
      } else {
        Singly(first, count);
      }
    }
    while (in_flight_ > 0) co_await room_.Wait();
  }

 private:
  size_t Neighbours(size_t first) const {
    if (!IsUtf8(paths_[first])) return 1;
    const Paths next = paths_.subspan(first + 1, std::min(kNamesInRequest, paths_.size() - first) - 1);
    const auto fits = [&](const std::string& path) { return IsUtf8(path) && way_.neighbours(paths_[first], path); };
    return 1 + static_cast<size_t>(std::ranges::find_if_not(next, fits) - next.begin());
  }

  Task<> Together(size_t first, size_t count) {
    auto answer = co_await way_.together(paths_.subspan(first, count)).OnBehalfOf(requester_);
    if (answer && static_cast<size_t>(answer->outcomes_size()) != count) {
      answer = Fail(Code::kInternal, "the master has not answered for each name");
    }
    if (!answer && PassesOver(answer.error().code)) co_return Singly(first, count);
    for (size_t i = 0; i < count; ++i) {
      if (!answer) {
        Done(first + i, Fail(answer.error()));
      } else if (auto* outcome = answer->mutable_outcomes(static_cast<int>(i)); outcome->has_status()) {
        Done(first + i, std::move(*outcome->mutable_status()));
      } else if (outcome->has_error()) {
        Done(first + i, Fail(FromProto(outcome->error())));
      } else {
        env_.Spawn(Alone(first + i));
      }
    }
  }

  void Singly(size_t first, size_t count) {
    for (size_t i = first; i < first + count; ++i) env_.Spawn(Alone(i));
  }

  Task<> Alone(size_t index) {
    if (!reachable_) co_return Done(index, Fail(reachable_.error()));
    // No message can carry it.
    if (!IsUtf8(paths_[index])) co_return Done(index, Fail(Code::kInvalidArgument, "the path is not valid UTF-8"));
    const auto status = co_await way_.alone(paths_[index]).OnBehalfOf(requester_);
    Done(index, status);
  }

  void Done(size_t index, const Result<proto::FileStatus>& status) {
    if (!status && (status.error().code == Code::kUnavailable || status.error().code == Code::kDeadlineExceeded)) {
      reachable_ = Fail(status.error());
    }
    take_(index, status);
    --in_flight_;
    room_.NotifyAll();
  }

  Env& env_;
  const Paths paths_;
  const Way way_;
  const TakeStatus take_;
  Signal room_;
  Requester* requester_ = nullptr;
  size_t in_flight_ = 0;  // names
  Status reachable_;
};

Task<> RunMany(Env* env, Paths paths, Way way, TakeStatus take) {
  Many many(*env, paths, std::move(way), std::move(take));
  co_await many.Run();
}

}  // namespace

Task<> FileSystem::StatMany(Paths paths, TakeStatus take) {
  Way way;
  way.neighbours = [](auto, auto) { return true; };
  way.together = [this](Paths some) {
    proto::StatManyRequest request;
    request.mutable_paths()->Assign(some.begin(), some.end());
    return master_->Read<proto::ManyNamesResponse>(proto::STAT_MANY, request, Deadline());
  };
  way.alone = [this](std::string path) { return Stat(std::move(path)); };
  return RunMany(&env_, paths, std::move(way), std::move(take));
}

Task<> FileSystem::MkdirMany(Paths paths, bool parents, uint32_t mode, TakeStatus take, uint32_t umasked_bits) {
  Way way;
  way.neighbours = [](std::string_view first, std::string_view next) { return DirectoryOf(first) == DirectoryOf(next); };
  way.together = [this, mode, umasked_bits](Paths some) {
    proto::MkdirManyRequest request;
    request.set_directory(std::string(DirectoryOf(some.front())));
    for (const std::string& path : some) request.add_names(path.substr(request.directory().size()));
    request.set_mode(mode);
    request.set_umasked_bits(umasked_bits);
    request.set_from_hadoop(call_.from_hadoop);
    request.set_owner(call_.user);
    request.set_group(call_.group);
    return master_->Mutate<proto::ManyNamesResponse>(proto::MKDIR_MANY, std::move(request), Deadline());
  };
  way.alone = [=, this](std::string path) { return Mkdir(std::move(path), parents, mode, {}, umasked_bits); };
  return RunMany(&env_, paths, std::move(way), std::move(take));
}

}  // namespace picket
