// FILE_BATCH (docs/protocol/writes.md, "Batches"). Each change in it has its own mutation id and revision, as if it had
// come alone. They are staged without a wait in between, so they share a commit. In a deep directory it takes several
// rounds. Once the copies have used up their budget of chunks, the remaining ones follow one by one.
#include <utility>
#include <vector>

#include "common/base/block.h"
#include "common/base/mutation.h"
#include "common/base/rows_touched.h"
#include "common/env/step_pacer.h"
#include "common/rpc/error_proto.h"
#include "master/writing/service/whole_files.h"

namespace picket {
namespace {

// The caller gate has verified the batch's caller and client id, not those inside.
template <class Request>
void TakeIdentity(const proto::FileBatchRequest& batch, Request* request) {
  if (PICKET_MUTANT(batch_identity)) return;
  *request->mutable_caller() = batch.caller();
  request->mutable_mutation()->set_client(batch.mutation().client());
}

Changes::Made StillInProgress() { return {Fail(Code::kWaitingFor, "an earlier copy of this request is in progress")}; }

}  // namespace

Task<Result<proto::FileBatchResponse>> WholeFiles::RunBatch(proto::FileBatchRequest batch, RpcServer* server) {
  proto::FileBatchResponse response;
  const auto add = [&response, server](proto::Method method, Result<std::string> answer) {
    auto* const outcome = response.add_outcomes();
    if (answer) return outcome->set_response(std::move(*answer));
    ToProto(answer.error(), outcome->mutable_error());
    server->CountRefusal(method, answer.error().code);
  };
  Env& env = shared_.env();
  ReservedChunks::Placed last;
  StepPacer pacer(env, [&last] { last = {}; });
  for (proto::CreateRequest& request : *batch.mutable_reservations()) {
    TakeIdentity(batch, &request);
    ReservedChunks::Placed own;  // a larger file is put by itself, and gains nothing from sharing its members
    add(proto::RESERVE_FILE,
        Reserve(request, request.expected_bytes() <= kBlockSize ? &last : &own).SerializeAsString());
    if (pacer.Spend()) co_await pacer.Yield();
  }

  for (proto::CommitFileRequest& request : *batch.mutable_commits()) TakeIdentity(batch, &request);
  for (proto::CopyFileRequest& request : *batch.mutable_copies()) TakeIdentity(batch, &request);
  BatchProgress done;
  while (!co_await RunRound(&batch, &done, add)) co_await env.Sleep(0ns);
  for (int i = done.copies; i < batch.copies_size(); ++i) {
    co_await env.Sleep(0ns);  // a refusal need not have waited
    const auto copied = co_await CopyOne(batch.copies(i));
    add(proto::COPY_FILE, copied ? Result<std::string>(copied->SerializeAsString()) : Fail(copied.error()));
  }
  co_return response;
}

Task<bool> WholeFiles::RunRound(proto::FileBatchRequest* batch, BatchProgress* done, AddOutcome add) {
  const RowBudget rows;
  std::vector<std::optional<Committing>> commits;  // nothing: an earlier copy is in progress, and has the reservation
  for (int i = done->commits; i < batch->commits_size() && !rows.spent(); ++i) {
    proto::CommitFileRequest* const request = batch->mutable_commits(i);
    commits.push_back(changes_.InProgress(request->mutation()) ? std::nullopt : std::optional(BeginCommit(request)));
  }
  std::vector<Changes::Made> copies;
  CopyBudget budget;
  const auto copy = [this, &budget](const auto& request, Batch* into) { return Copy(request, into, &budget); };
  for (int i = done->copies; i < batch->copies_size() && !rows.spent() && !budget.postponed; ++i) {
    const proto::CopyFileRequest& request = batch->copies(i);
    if (!request.parts().empty()) break;
    const bool repeated = changes_.InProgress(request.mutation());
    Changes::Made made = repeated ? StillInProgress() : changes_.Make(request, proto::COPY_FILE, copy);
    if (!budget.postponed) copies.push_back(std::move(made));
  }
  const bool last_round = !rows.spent() || budget.postponed;

  // Revisions become durable in order, and a failed commit drops all later ones.
  Status durable;
  for (std::optional<Committing>& commit : commits) {
    const proto::CommitFileRequest& request = batch->commits(done->commits++);
    if (commit && durable) durable = co_await store_.Durable(commit->made.revision);
    add(proto::COMMIT_FILE, commit ? EndCommit(request, std::move(*commit), durable) : StillInProgress().answer);
  }
  for (Changes::Made& made : copies) {
    if (durable) durable = co_await store_.Durable(made.revision);
    add(proto::COPY_FILE, changes_.End(batch->copies(done->copies++).mutation(), std::move(made), durable));
  }
  co_return last_round;
}

}  // namespace picket
