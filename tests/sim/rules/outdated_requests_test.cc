// Requests of clients before release 0.6.0 that would lose a check if the master ignored their form (I1472).
#include <gtest/gtest.h>

#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class OutdatedRequests : public Scene {
 protected:
  template <class T>
  bool IsOutdated(Task<Result<T>> call) {
    const auto result = Do(std::move(call));
    return !result && result.error().detail == ErrorDetail::kWrongRelease;
  }
  template <class Request>
  void AddRouteTo(proto::Method method) {
    AlterRequests<Request>(method, [](Request& request, Message&) { request.mutable_route()->set_path("/"); });
  }
};

TEST_F(OutdatedRequests, ARouteIsRefused) {
  AddRouteTo<proto::StatRequest>(proto::STAT);
  AddRouteTo<proto::ListRequest>(proto::LIST);
  AddRouteTo<proto::CreateRequest>(proto::CREATE);
  proto::StatRequest stat;
  stat.set_path("/");
  EXPECT_TRUE(IsOutdated(fs_->Ask<proto::StatResponse>(proto::STAT, stat)));
  proto::ListRequest list;
  list.set_path("/");
  EXPECT_TRUE(IsOutdated(fs_->Ask<proto::ListResponse>(proto::LIST, list)));
  EXPECT_TRUE(IsOutdated(fs_->Create("/f", {})));
}

TEST_F(OutdatedRequests, ASequencerInAUserNameIsRefused) {
  FileSystem as_named = fs_->As({.user = "ann+picket1.x", .group = "ann", .groups = {}});
  EXPECT_TRUE(IsOutdated(as_named.Mkdir("/d", /*parents=*/false, 0755)));
}

}  // namespace
}  // namespace picket::sim
