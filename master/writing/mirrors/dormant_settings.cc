#include "master/writing/mirrors/dormant_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <ranges>
#include <set>
#include <utility>

#include "common/env/step_pacer.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/bucket_settings.h"
#include "master/metadata/namespace/guards/dormancy.h"
#include "master/metadata/store/keys.h"
#include "master/writing/files/file_limits.h"
#include "master/writing/guards/guard_plan.h"
#include "master/writing/mirrors/settings_listing.h"
#include "master/writing/objects/lifecycle_admission.h"

namespace picket {
namespace {

// An outage or a restart must not lower the factors of a copy, so servers that have not registered count too.
uint32_t MaxReplicationOf(ServerTable& servers) {
  std::set<ServerId> staying;
  for (const ServerId id : servers.all() | std::views::keys) staying.insert(id);
  for (const ServerId id : servers.recorded_sites() | std::views::keys) staying.insert(id);
  std::erase_if(
      staying, [&](ServerId id) { return servers.DutyOf(id) == Duty::kLeaving || servers.DutyOf(id) == Duty::kLetGo; });
  return staying.empty() ? kMaxReplication : static_cast<uint32_t>(std::min<size_t>(staying.size(), kMaxReplication));
}

bool HasArmedMirrorGuard(const Namespace& names, const Entry& copy) {
  return HasMirrorGuard(names, copy) && !names.guards().arming().contains(copy.id);
}

}  // namespace

Task<Result<proto::MirrorResponse>> DormantSettings::Serve(Request request) {
  if (request.action() > Request::GET_DORMANT) {
    co_return co_await changes_.Run<Request, Response>(std::move(request), proto::MIRROR,
                                                       std::bind_front(&DormantSettings::Change, this));
  }
  Result<Response> response;
  if (request.action() == Request::LIST_SETTINGS) {
    response = co_await List(std::move(request));
  } else {
    co_await names_.store().ReadWithoutWaiting([&] { response = Get(request); });
  }
  if (response) response->set_revision(names_.store().revision());
  PICKET_CO_TRY(co_await names_.store().ReadBarrier());
  co_return response;
}

Task<Result<proto::MirrorResponse>> DormantSettings::List(Request request) const {
  Response response;
  response.set_cursor(request.cursor());
  StepPacer pacer(env_);
  for (size_t steps = 0, bytes = 0; steps < kStepsPerListing && bytes < kMaxPageBytes / 2; ++steps) {
    co_await pacer.Pace();
    Result<std::string> next;
    proto::DormantPage found;
    co_await names_.store().ReadWithoutWaiting([&] {
      auto listing = SettingsListing::Of(names_, request);
      next = listing ? listing->Step(response.cursor()) : Fail(listing.error());
      if (listing) found = std::move(listing->found());
    });
    if (!next) co_return Fail(next.error());
    bytes += found.ByteSizeLong();
    response.mutable_settings()->MergeFrom(found);
    response.set_cursor(std::move(*next));
    if (response.cursor().empty()) break;
  }
  co_return response;
}

Result<proto::MirrorResponse> DormantSettings::Get(const Request& request) const {
  PICKET_ASSIGN(copy, TargetOf(names_.Resolve(&request.caller(), request.path(), Purpose::kExempt)));
  PICKET_TRY(CheckSnapshotOwner(names_, request.caller(), copy));
  Response response;
  response.set_superuser(IsSuperuser(names_.superusers(), request.caller()));
  response.set_max_replication(MaxReplicationOf(servers_));
  if (!copy.inode.has_dormancy()) return response;
  const proto::DormantVersion& version = *response.mutable_version() = DormantVersionOf(names_, copy);
  response.set_changing(copy.inode.dormancy().changing());
  response.set_has_public_objects(copy.inode.dormancy().has_public_objects());
  response.set_guarded(HasArmedMirrorGuard(names_, copy));
  if (request.page() >= version.pages()) return response;
  PICKET_ASSIGN(page,
                names_.store().GetAs<proto::DormantPage>(keys::DormantPage(copy.id, version.slot(), request.page())));
  if (!page) return Fail(Code::kCorrupt, "a page of dormant settings is missing");
  *response.mutable_settings() = std::move(*page);
  return response;
}

Result<proto::MirrorResponse> DormantSettings::Change(const Request& request, Batch* batch) {
  const proto::Caller& caller = request.caller();
  PICKET_ASSIGN(at, names_.Resolve(&caller, request.path(), Purpose::kExempt));
  PICKET_TRY(CheckOwnsDirectory(names_, caller, at, "change its settings"));
  Entry entry = *at.target_or_null();
  const Request::Action action = request.action();
  if (action <= Request::ACTIVATE) {
    PICKET_TRY(Claim(request, at, &entry));
    if (action == Request::PUT_DORMANT) PICKET_TRY(Put(request, &entry, batch));
    if (action == Request::SET_CHANGING || request.changing())
      entry.inode.mutable_dormancy()->set_changing(request.changing());
    if (action == Request::ACTIVATE) PICKET_TRY(Activate(request, at, &entry, batch));
    names_.PutUnchanged(batch, entry);
    return Response();
  }
  PICKET_ASSIGN(copy, ChangingCopyOf(names_, caller, at));
  const bool gives_guard = action == Request::REMOVE_VOLUME && copy.id == at.id;
  const bool replaces_guard = action == Request::ADD_VOLUME && copy.id == at.id;  // only ACTIVATE may
  if (replaces_guard || !(gives_guard || HasArmedMirrorGuard(names_, copy))) {
    return Fail(NotDormant(at.path, ", below its mirror's guard"));
  }
  if (action == Request::MOVE_ENTRIES) return volumes_.MoveEntries(request, at, batch);
  if (action == Request::SET_SETTING && request.setting().has_schedule()) {
    // Unlike its end by SNAPSHOT, this leaves its snapshots to it, for the time when it is set again.
    names_.snapshots().schedules().Remove(batch, {at.id, request.setting().schedule().name()});
  } else if (action == Request::SET_SETTING) {
    PICKET_TRY(SetBucket(request, std::move(entry), batch));
  }
  if (action == Request::ADD_VOLUME) PICKET_TRY(volumes_.Add(request, at, batch));
  if (action == Request::REMOVE_VOLUME) PICKET_TRY(volumes_.Remove(caller, copy, at, batch));
  return Response();
}

Status DormantSettings::Claim(const Request& request, const Resolved& at, Entry* copy) const {
  PICKET_TRY(CheckOutsideTrash(at.path));
  PICKET_ASSIGN(lock, names_.Resolve(&request.caller(), request.end().lock(), Purpose::kExempt));
  const GuardedWriters* const writers = names_.guards().writers();
  const bool other_lock = HasMirrorGuard(names_, *copy) && copy->inode.dormancy().lock() != lock.id.value;
  if (writers == nullptr || !lock.id || !writers->NamesLock(request.caller(), lock.id) || other_lock || lock.guard ||
      lock.path.IsWithin(at.path) || names_.guards().VolumeOfLock(lock.id)) {
    return Fail(NotDormant(at.path, " whose lock this request holds"));
  }
  record::Dormancy& state = *copy->inode.mutable_dormancy();
  state.set_lock(lock.id.value);
  state.mutable_stored_pages()->Resize(2, 0);
  return {};
}

Status DormantSettings::PutPage(const Request& request, Entry* copy, Batch* batch) const {
  record::Dormancy& state = *copy->inode.mutable_dormancy();
  if (request.page() == 0) {
    state.clear_partial();
    state.mutable_partial()->set_slot(1 - state.current().slot());
    RemoveDormantPages(batch, state.partial().slot(), copy);
  }
  if (!state.has_partial() || state.partial().pages() != request.page()) {
    return Fail(Code::kConflict, "the pages of dormant settings must come in order");
  }
  const uint32_t limit = IsSuperuser(names_.superusers(), request.caller()) ? kMaxPages : kMaxPagesOfUser;
  if (request.page() >= limit || request.settings().ByteSizeLong() > kMaxPageBytes) {
    return Fail(Error(Code::kQuotaExceeded, fmt::format("a mirror of this user can carry at most {} pages of settings, "
                                                        "of {} bytes each",
                                                        limit, kMaxPageBytes))
                    .WithNextStep("mirror parts of the tree separately, or as a superuser"));
  }
  proto::DormantVersion& partial = *state.mutable_partial();
  if (request.settings().settings().empty()) return {};
  for (const proto::TreeSetting& setting : request.settings().settings()) {
    partial.set_settings(partial.settings() + (setting.has_omitted() ? 0 : 1));
    partial.set_guards(partial.guards() + (setting.has_guard() || setting.has_volume() ? 1 : 0));
  }
  batch->Put(keys::DormantPage(copy->id, partial.slot(), request.page()), request.settings());
  partial.set_pages(request.page() + 1);
  state.set_stored_pages(static_cast<int>(partial.slot()), partial.pages());
  return {};
}

Status DormantSettings::Put(const Request& request, Entry* copy, Batch* batch) const {
  const proto::DormantVersion& given = request.version();
  if (given.ByteSizeLong() > kMaxVersionBytes) return Fail(Code::kInvalidArgument, "the version is too long");
  const proto::DormantVersion present = DormantVersionOf(names_, *copy);
  record::Dormancy& state = *copy->inode.mutable_dormancy();
  *state.mutable_current() = present;
  state.clear_next();
  if (!request.same_pages()) PICKET_TRY(PutPage(request, copy, batch));
  if (!request.has_version()) return {};
  proto::DormantVersion& next = *state.mutable_next() = request.same_pages() ? present : state.partial();
  state.clear_partial();
  next.set_round(given.round());
  next.set_digest(given.digest());
  next.set_max_replication(given.max_replication());
  next.set_own(given.own());
  // A superuser who stores the settings of an ordinary user's mirror again does not vouch for them.
  const bool superuser = IsSuperuser(names_.superusers(), request.caller());
  next.set_user(superuser && !given.user().empty() ? given.user() : request.caller().user());
  next.set_of_superuser(superuser && given.of_superuser());
  return {};
}

Status DormantSettings::Activate(const Request& request, const Resolved& at, Entry* copy, Batch* batch) {
  const proto::TreeSetting& successor = request.setting();
  if (successor.has_guard() || successor.has_volume()) {
    if (!HasArmedMirrorGuard(names_, *copy) || names_.guards().PinsOf(at.id) > 1) {
      return Fail(NotDormant(at.path, " whose only guard is its mirror's"));
    }
  }
  // The mirror's guard has kept out writers and crossing links, so its successor needs no survey.
  if (successor.has_guard()) {
    PICKET_ASSIGN(row, PlanSuccessor(names_, sessions_, request.caller(), at, successor.guard().path()));
    row.set_set_at_ns(env_.WallNanos());
    names_.guards().Put(batch, row);
  } else if (successor.has_volume()) {
    PICKET_TRY(volumes_.Add(request, at, batch));
  } else if (HasMirrorGuard(names_, *copy)) {
    names_.guards().Remove(batch, at.id);
  }
  copy->inode.mutable_dormancy()->set_changing(false);
  if (!request.stays_dormant()) EndDormancy(batch, copy);
  return {};
}

Status DormantSettings::SetBucket(const Request& request, Entry bucket, Batch* batch) {
  const proto::BucketSettings& given = request.setting().bucket();
  proto::BucketSettings settings = given;
  settings.DiscardUnknownFields();
  if (settings.ByteSizeLong() != given.ByteSizeLong()) {
    return Fail(
        Error(Code::kUnsupported, "this master cannot enforce all of these settings").WithNextStep("upgrade it"));
  }
  if (settings.has_lifecycle()) {
    proto::Lifecycle& rules = *settings.mutable_lifecycle();
    PICKET_TRY(AdmitLifecycle(env_, names_.store(), request.caller(), bucket, &rules));
    // Expiry runs with the groups of the owner who set the rules.
    if (IsSuperuser(names_.superusers(), request.caller()) && !given.lifecycle().user().empty()) {
      rules.set_user(given.lifecycle().user());
      *rules.mutable_groups() = given.lifecycle().groups();
    }
  }
  PICKET_TRY(PutBucketSettings(batch, settings, &bucket));
  names_.NoteBucketSettings();
  names_.PutUnchanged(batch, bucket);
  return {};
}

}  // namespace picket
