// MasterClient: many requests for whole files in one FILE_BATCH (docs/protocol/writes.md, "Batches").
#include <algorithm>
#include <utility>

#include "client/core/session/master_client.h"
#include "common/rpc/error_proto.h"
#include "proto/trees.pb.h"

namespace picket {
namespace {

constexpr Nanos kDeadlineSlack = 1s;

// The field of FileBatchRequest for requests of that method; 0 if there is none.
int BatchFieldOf(proto::Method method) {
  switch (method) {
    case proto::RESERVE_FILE:
      return proto::FileBatchRequest::kReservationsFieldNumber;
    case proto::COMMIT_FILE:
      return proto::FileBatchRequest::kCommitsFieldNumber;
    case proto::COPY_FILE:
      return proto::FileBatchRequest::kCopiesFieldNumber;
    default:
      return 0;
  }
}

}  // namespace

Task<Result<std::string>> MasterClient::Send(proto::Method method, Queued request) {
  if (BatchFieldOf(method) == 0) return SendAlone(method, std::move(request));
  const size_t bytes = request.body.size();
  return batches_.Add(method, std::move(request), bytes);
}

Task<std::vector<Result<std::string>>> MasterClient::SendBatch(proto::Method method, std::vector<Queued> requests) {
  std::vector<Result<std::string>> answers(requests.size(), Fail(Code::kWaitingFor, ""));
  std::vector<bool> gave_up(requests.size());
  if (requests.size() > 1) {
    proto::FileBatchRequest head;
    head.mutable_mutation()->set_client(client_.value);
    const Mono deadline = std::ranges::min(requests, {}, &Queued::deadline).deadline;
    auto reply = co_await SendAlone(proto::FILE_BATCH, {Serialized(head), deadline}, requests, BatchFieldOf(method));
    auto response = Parsed<proto::FileBatchResponse>(std::move(reply));
    if (response && std::cmp_not_equal(response->outcomes_size(), requests.size())) response = Fail(DoesNotParse());
    if (response) {
      for (size_t i = 0; auto& outcome : *response->mutable_outcomes()) {
        answers[i++] = outcome.has_error() ? Result<std::string>(Fail(FromProto(outcome.error())))
                                           : std::move(*outcome.mutable_response());
      }
    } else if (response.error().code != Code::kInvalidArgument) {  // which may be the fault of a single request
      // A request that has much more time than the batch had is not failed by its deadline.
      for (size_t i = 0; i < requests.size(); ++i) {
        gave_up[i] = !SendAgain(response.error().code) || requests[i].deadline < deadline + kDeadlineSlack;
        if (gave_up[i]) answers[i] = Fail(response.error());
      }
    }
  }
  // Whatever has no final answer is sent alone, with the same mutation id.
  std::vector<size_t> open;
  std::vector<Task<Result<std::string>>> calls;
  for (size_t i = 0; i < requests.size(); ++i) {
    if (answers[i] || gave_up[i] || !SendAgain(answers[i].error().code)) continue;
    open.push_back(i);
    calls.push_back(SendAlone(method, std::move(requests[i])));
  }
  auto alone = co_await WhenAll(&env_, std::move(calls));
  for (size_t i = 0; i < open.size(); ++i) answers[open[i]] = std::move(alone[i]);
  co_return answers;
}

}  // namespace picket
