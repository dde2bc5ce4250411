// The right to change something for one client request (I650). Changes::Admit issues it.
//
// A handler cannot stage a batch of its own. It passes a `change`: a plain function that takes a Batch* and returns a
// Status or a Result. The Mutation checks the fences, calls it and stages the batch. A plain function cannot wait, so
// all three happen in one turn, and memory changes only after the check. A change that fails must leave memory alone.
// Runs on the master's executor.
#pragma once

#include <memory>
#include <type_traits>
#include <utility>
#include <vector>

#include "common/base/error.h"
#include "common/base/mutation.h"
#include "master/metadata/store/meta_store.h"
#include "master/metadata/txn/answer_table.h"

namespace picket {

class Mutation {
 public:
  template <class Change>
  using ResultOf = std::invoke_result_t<const Change&, Batch*>;

  Mutation(Mutation&&) = default;
  Mutation& operator=(Mutation&&) = default;

  // Checks the caller's attachment and locks, the guards and the order of changes. Then calls `change` and, if it
  // succeeds, stages what it has put into the batch.
  template <class Change>
  ResultOf<Change> Apply(const Change& change) {
    PICKET_TRY(CheckAll());
    Batch batch;
    Sign(&batch);
    ResultOf<Change> changed = change(&batch);
    if (changed && !(batch.empty() && batch.events().empty())) PICKET_TRY(Stage(std::move(batch)));
    return changed;
  }
  // Apply for the last change, which returns the response. Stores that and returns it when it is durable, or refuses.
  template <class Change>
  Task<ResultOf<Change>> Commit(const Change& change) {
    return Finish(Apply([&](Batch* batch) {
      ResultOf<Change> response = change(batch);
      if (response) Remember(batch, &*response);
      return response;
    }));
  }
  // Apply within a batch that a duty stages in this turn. The order of changes is not checked, because the duty's own
  // changes would overtake the request that has asked for them.
  template <class Change>
  ResultOf<Change> Join(Batch* batch, const Change& change) {
    if (caller_->attachment() == 0 || !PICKET_MUTANT(attachment_rechecked)) PICKET_TRY(CheckFencesAndGuards());
    Sign(batch);
    return change(batch);
  }
  // A mutation with its own copy of the request, for a job that may outlive the call. Retries do not wait for it.
  template <class Request>
  std::shared_ptr<Mutation> ForJob(const Request& request) const {
    auto copy = std::make_shared<const Request>(request);
    auto job = std::make_shared<Mutation>(Mutation(*store_, *answers_, method_, *copy, deadline_));
    job->own_request_ = std::move(copy);
    if (WorkOwner* const work = answers_->env_.work_owner()) job->work_ = work->weak_from_this();
    return job;
  }

  // For a change that goes on with a file without resolving its path again: later checks judge the file's guard.
  void BindTo(InodeId file) { file_ = file; }

  // Adds the response to the batch that makes the change, for retries. Its revision is the batch's.
  template <class Response>
  void Remember(Batch* batch, Response* response) const {
    response->set_revision(store_->next_revision());
    answers_->Remember(batch, *id_, method_, response->SerializeAsString());
  }
  // See OrderFence::NoteSilent.
  void NoteIfSilent(Batch* batch) const {
    if (batch->events().empty() && IsOrdered()) answers_->order()->NoteSilent(method_, *request_, batch);
  }

  // Returns when everything that this mutation has staged is durable.
  Task<Status> Durable() const { return store_->Durable(staged_); }
  // Durable for a response, and Refuse for an error.
  template <class Response>
  Task<Result<Response>> Finish(Result<Response> response) {
    if (!response) co_return Fail(co_await Refuse(std::move(response).error()));
    PICKET_CO_TRY(co_await Durable());
    co_return response;
  }
  // Stores only the response, for work that has taken effect already. No fence applies.
  template <class Response>
  Task<Result<Response>> Answer(Response response) {
    Batch batch;
    Sign(&batch);
    Remember(&batch, &response);
    PICKET_CO_TRY(Stage(std::move(batch)));
    PICKET_CO_TRY(co_await Durable());
    co_return response;
  }
  // For a request that turned out to change nothing. It writes no row.
  template <class Response>
  Task<Result<Response>> AnswerUnchanged(Response response) const {
    PICKET_CO_TRY(co_await store_->ReadBarrier());
    if (!PICKET_MUTANT(answer_unwritten)) answers_->KeepUnwritten(*id_, response.SerializeAsString());
    co_return response;
  }
  // The error to answer with. Waits until what the refusal saw is durable, and keeps a final one for retries.
  Task<Error> Refuse(Error error);

  Mono deadline() const { return deadline_; }
  // The caller's locks in this cluster.
  std::vector<proto::Sequencer> locks() const;

 private:
  friend class Changes;

  template <class Request>
  Mutation(MetaStore& store, AnswerTable& answers, proto::Method method, const Request& request, Mono deadline)
      : store_(&store),
        answers_(&answers),
        method_(method),
        request_(&request),
        caller_(&request.caller()),
        id_(&IdOf(request)),
        deadline_(deadline) {}
  template <class Request>
  static const proto::MutationId& IdOf(const Request& request) {
    if constexpr (requires { request.mutation(); }) {
      return request.mutation();
    } else {
      return proto::MutationId::default_instance();
    }
  }

  Status CheckFences() const { return answers_->CheckFences(*caller_); }
  Status CheckGuards() const {
    if (!file_ || answers_->guards_ == nullptr) return {};
    return answers_->guards_->Check(method_, *request_, *caller_, file_);
  }
  // A request that states no revision is not checked.
  bool IsOrdered() const { return id_->has_known_revision() && answers_->order() != nullptr; }
  Status CheckOrder() const { return IsOrdered() ? answers_->order()->Check(method_, *request_, *id_) : Status(); }
  Status CheckFencesAndGuards() const;
  Status CheckAll();
  void Sign(Batch* batch) const {
    batch->author_ = {.method = method_, .caller = caller_, .request = request_, .work = work_.lock().get()};
  }
  Status Stage(Batch&& batch) {
    PICKET_ASSIGN(revision, store_->Stage(std::move(batch)));
    staged_ = revision;
    return {};
  }
  Status StageRefusal(const Error& error, Batch batch);

  MetaStore* store_;
  AnswerTable* answers_;
  proto::Method method_;
  bool may_repeat_ = false;  // the last check has failed for a reason that is not kept for retries
  const google::protobuf::MessageLite* request_;
  const proto::Caller* caller_;
  const proto::MutationId* id_;
  Mono deadline_;
  InodeId file_;
  uint64_t staged_ = 0;  // the revision of its last batch
  AnswerTable::InFlight in_flight_;
  std::shared_ptr<const void> own_request_;
  std::weak_ptr<WorkOwner> work_;  // of a job's request
};

}  // namespace picket
