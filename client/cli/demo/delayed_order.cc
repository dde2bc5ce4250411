#include "client/cli/demo/delayed_order.h"

#include "common/identity/server_proof.h"

namespace picket::cli::demo {

Result<DelayedOrder> DelayedOrder::Make(Play& play) {
  Stage& stage = play.stage;
  const auto report = stage.client().Report();
  if (!report) return Fail(Of(report.error()));
  const proto::Hop& hop = play.writer.grant().chain(0);
  proto::DescribeReplicaRequest describe;
  describe.set_chunk(play.writer.grant().token().chunk());
  PICKET_ASSIGN(held, stage.wire().Call<proto::DescribeReplicaResponse>(EndpointOf(hop), proto::DESCRIBE_REPLICA,
                                                                        describe, kCallTimeout));
  proto::DeleteReplicaRequest request;
  request.mutable_header()->set_cluster(report->cluster_id);
  request.mutable_header()->mutable_epoch()->set_number(report->epoch);
  request.mutable_header()->mutable_epoch()->set_nonce(report->epoch_nonce);
  request.mutable_header()->set_revision(report->revision);
  request.mutable_header()->set_server(hop.server());
  request.mutable_header()->set_incarnation(held.incarnation());
  request.set_chunk(held.replica().chunk());
  request.set_version(held.replica().version());
  request.set_instance(held.replica().instance());
  PICKET_ASSIGN(secret, stage.wire().LoadSecret(stage.secret_file()));
  return DelayedOrder{*report, EndpointOf(hop), request,
                      ServerProof(secret, proto::DELETE_REPLICA, request.SerializeAsString())};
}

Status DelayedOrder::Send(Stage& stage, std::string_view signature) const {
  const auto answer = stage.wire().Call<proto::DeleteReplicaResponse>(chunkserver, proto::DELETE_REPLICA, request,
                                                                      kCallTimeout, signature);
  return answer ? Status() : Status(Fail(answer.error()));
}

Status DelayedOrder::AwaitMark(Stage& stage, uint32_t epoch) const {
  // A server is live from its registration on, and hears of the epoch with the answer to that.
  return Until("the chunkserver has heard of the new epoch", [&] {
    const auto hello =
        stage.wire().Call<proto::HelloResponse>(chunkserver, proto::HELLO, proto::HelloRequest(), kCallTimeout);
    return hello && hello->epoch().number() >= epoch;
  });
}

}  // namespace picket::cli::demo
