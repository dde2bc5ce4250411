// How a change to the metadata runs: admitted by its mutation id, done in one batch together with its answer,
// and answered when the batch is durable. A refusal waits until what it saw is durable, and is kept.
// Runs on the master's executor.
#pragma once

#include <functional>
#include <optional>
#include <utility>

#include "common/base/error.h"
#include "common/base/mutation.h"
#include "common/env/env.h"
#include "common/rpc/methods.h"
#include "master/metadata/store/meta_store.h"
#include "master/metadata/txn/answer_table.h"
#include "master/metadata/txn/mutation.h"
#include "master/metadata/txn/serving.h"
#include "proto/common.pb.h"
#include "proto/rpc.pb.h"

namespace picket {

class Changes {
 public:
  Changes(MetaStore& store, AnswerTable& answers, const Serving& serving)
      : store_(store), answers_(answers), serving_(serving) {}

  template <class Response>
  struct Admitted {
    std::optional<Response> answer;  // it was done before
    Mutation mutation;               // else: go on with this; a retry waits until it is destroyed
  };
  // Also refuses a caller whose attachment or lock has ended (I335, I390).
  // The request must stay in place while the mutation is used.
  template <class Response, class Request>
  Task<Result<Admitted<Response>>> Admit(const Request& request, proto::Method method,
                                         Mono deadline = Mono::max()) const {
    PICKET_CO_TRY(serving_.Check());
    auto admission = co_await answers_.Admit(request.mutation(), method);
    if (!admission) co_return Fail(admission.error());
    Admitted<Response> admitted{std::nullopt, Mutation(store_, answers_, method, request, deadline)};
    admitted.mutation.in_flight_ = std::move(admission->guard);
    if (admission->answer) {
      if (!admitted.answer.emplace().ParseFromString(*admission->answer)) {
        co_return Fail(Code::kCorrupt, "the remembered answer does not parse");
      }
    } else if (const Status live = admitted.mutation.CheckFences(); !live) {
      co_return Fail(co_await admitted.mutation.Refuse(live.error()));
    }
    co_return admitted;
  }
  // For a request that has no mutation id, because repeating it is harmless. Its response cannot be stored.
  template <class Request>
  Result<Mutation> AdmitRepeatable(const Request& request, proto::Method method) const {
    Mutation mutation(store_, answers_, method, request, Mono::max());
    PICKET_TRY(mutation.CheckFences());
    return mutation;
  }
  uint64_t IssueTicket() const { return answers_.order() != nullptr ? answers_.order()->IssueTicket() : 0; }

  // See SentOrders. A lock must not be granted while there are any (I651).
  bool HasOrdersUnder(InodeId lock, const std::string& path) const {
    return answers_.sent_orders() != nullptr && answers_.sent_orders()->AnyUnder(lock, path);
  }
  // REQUIRES: HasOrdersUnder was true.
  Task<Status> SettleOrders(InodeId lock, std::string path, Mono deadline) const {
    return answers_.sent_orders()->Settle(lock, std::move(path), deadline);
  }

  bool InProgress(const proto::MutationId& mutation) const { return answers_.InProgress(mutation); }
  Task<> WhileInProgress(const proto::MutationId& mutation) const { return answers_.WhileInProgress(mutation); }

  // A change that is one look and one batch: done without a wait, and not answered yet.
  struct Made {
    Result<std::string> answer;      // the response, serialised
    uint64_t revision = 0;           // the answer leaves when it is durable
    bool refused = false;            // by the change itself: the refusal is kept then
    AnswerTable::InFlight guard;     // until the answer leaves
  };
  // `change` must leave memory alone when it fails. REQUIRES: the mutation is not in progress (AnswerTable).
  template <class Request, class Change>
  Made Make(const Request& request, proto::Method method, const Change& change) const {
    if (auto serving = serving_.Check(); !serving) return Made{Fail(serving.error())};
    auto admission = answers_.AdmitNow(request.mutation(), method);
    if (!admission) return Made{Fail(admission.error()), store_.revision()};  // it may repeat a staged refusal
    if (admission->answer) return Made{std::move(*admission->answer), store_.revision()};
    Mutation mutation(store_, answers_, method, request, Mono::max());
    Result<std::string> answer = mutation.Apply([&](Batch* batch) -> Result<std::string> {
      auto changed = change(request, batch);
      if (!changed) return Fail(std::move(changed).error());
      mutation.NoteIfSilent(batch);
      changed->set_revision(store_.next_revision());
      std::string response = changed->SerializeAsString();
      answers_.Remember(batch, request.mutation(), method, response);
      return response;
    });
    if (!answer) return Refused(&mutation, std::move(answer).error(), std::move(admission->guard));
    return Made{std::move(answer), mutation.staged_, false, std::move(admission->guard)};
  }
  // What to answer, when it is known whether `made.revision` is durable.
  Result<std::string> End(const proto::MutationId& mutation, Made made, const Status& durable) const {
    if (!durable) return Fail(durable.error());
    if (made.refused) answers_.Refuse(mutation, made.answer.error());
    return std::move(made.answer);
  }
  // All of it.
  template <class Request, class Response>
  Task<Result<Response>> Run(Request request, proto::Method method,
                             std::function<Result<Response>(const Request&, Batch*)> change) const {
    co_await answers_.WhileInProgress(request.mutation());
    Made made = Make(request, method, change);
    const Status durable = co_await store_.Durable(made.revision);
    auto answer = End(request.mutation(), std::move(made), durable);
    if (!answer) co_return Fail(answer.error());
    Response response;
    if (!response.ParseFromString(*answer)) co_return Fail(Code::kCorrupt, "the remembered answer does not parse");
    co_return response;
  }
  // Serves the method with Run and `Function`, a function of `service`. This object must outlive the requests.
  template <proto::Method M, auto Function>
  void Register(auto* server, auto* service) const {
    using Request = typename proto::Messages<M>::Request;
    using Response = typename proto::Messages<M>::Response;
    const auto change = [service](const Request& request, Batch* batch) { return (service->*Function)(request, batch); };
    server->template Handle<M>(
        [this, change](Request request, Mono) { return Run<Request, Response>(std::move(request), M, change); });
  }

 private:
  // Mutation::Refuse without its wait.
  Made Refused(Mutation* mutation, Error error, AnswerTable::InFlight guard) const {
    if (mutation->may_repeat_) {
      const uint64_t revision = error.detail == ErrorDetail::kOverwritten ? store_.revision() : 0;
      return Made{Fail(std::move(error)), revision};
    }
    Batch refusal;  // S3, Hadoop and `rm -f` report the deletion of a missing name as a success
    if (mutation->method_ == proto::DELETE && error.code == Code::kNotFound) mutation->NoteIfSilent(&refusal);
    if (Status staged = mutation->StageRefusal(error, std::move(refusal)); !staged) return Made{Fail(staged.error())};
    return Made{Fail(std::move(error)), store_.revision(), true, std::move(guard)};
  }

  MetaStore& store_;
  AnswerTable& answers_;
  const Serving& serving_;
};

}  // namespace picket
