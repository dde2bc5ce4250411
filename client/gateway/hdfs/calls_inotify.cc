// HDFS inotify, as a recursive watch of the root. A transaction ID is a revision.
#include <algorithm>

#include "client/gateway/hadoop/rules.h"
#include "client/gateway/hdfs/calls.h"
#include "client/gateway/hdfs/mapping.h"
#include "proto/watch.pb.h"

namespace picket::gateway {
namespace {

using Watched = proto::WatchEvent;

enum class InotifyType : uint8_t { kCreate, kClose, kAppend, kRename, kMetadata, kUnlink, kTruncate };
enum class InotifyMetadata : uint8_t { kTimes, kReplication, kOwner, kPermissions, kAcls, kXattrs };

// HDFS clients do not know Picket's trash, and HDFS has no events for snapshots.
bool IsHiddenFromInotify(std::string_view path) {
  return path == "/.Trash" || path.starts_with("/.Trash/") || path.contains("/.snapshot/");
}

void AddInotifyEvent(InotifyType type, const Message& contents, hadoop::EditsResponse::Batch* batch) {
  hadoop::EditsResponse::Event* event = batch->add_events();
  event->set_type(static_cast<uint32_t>(type));
  event->set_contents(contents.SerializeAsString());
}

void AddCreateEvent(const Watched& event, const std::string& path, hadoop::EditsResponse::Batch* batch) {
  const bool directory = (event.flags() & Watched::IS_DIRECTORY) != 0;
  hadoop::CreateEvent create;
  create.set_type(directory ? 1 : 0);
  create.set_path(path);
  create.set_time_ms(event.time_ns() / 1'000'000);
  create.set_owner(ShownName(event.owner()));
  create.set_group(ShownName(event.group()));
  create.mutable_permission()->set_value(event.mode());
  create.set_overwrite((event.flags() & Watched::OVERWRITE) != 0);
  if (!directory) {
    create.set_replication(event.replication());
    create.set_block_size(event.chunk_size());
  }
  AddInotifyEvent(InotifyType::kCreate, create, batch);
}

void AddMetadataEvents(const Watched& event, hadoop::EditsResponse::Batch* batch) {
  const auto add = [&](InotifyMetadata type, hadoop::MetadataEvent update) {
    update.set_path(event.path());
    update.set_type(static_cast<uint32_t>(type));
    AddInotifyEvent(InotifyType::kMetadata, update, batch);
  };
  const auto has = [&event](uint32_t flag) { return (event.flags() & flag) != 0; };
  if (hadoop::MetadataEvent update; has(Watched::MTIME)) {
    update.set_mtime_ms(event.mtime_ns() / 1'000'000);
    update.set_atime_ms(update.mtime_ms());
    add(InotifyMetadata::kTimes, std::move(update));
  }
  if (hadoop::MetadataEvent update; has(Watched::REPLICATION) && !has(Watched::IS_DIRECTORY)) {
    update.set_replication(event.replication());
    add(InotifyMetadata::kReplication, std::move(update));
  }
  if (hadoop::MetadataEvent update; has(Watched::OWNER)) {
    update.set_owner(ShownName(event.owner()));
    update.set_group(ShownName(event.group()));
    add(InotifyMetadata::kOwner, std::move(update));
  }
  if (hadoop::MetadataEvent update; has(Watched::MODE)) {
    update.mutable_permission()->set_value(event.mode());
    add(InotifyMetadata::kPermissions, std::move(update));
  }
  if (hadoop::MetadataEvent update; has(Watched::ACL_SET)) {
    for (const proto::AclEntry& entry : event.acl().entries()) DescribeAclEntry(entry, update.add_acl());
    if (update.acl_size() == 3) update.clear_acl();  // only the mode is left: the ACL was removed
    add(InotifyMetadata::kAcls, std::move(update));
  }
  if (hadoop::MetadataEvent update; has(Watched::XATTR_SET) || has(Watched::XATTR_REMOVED)) {
    constexpr std::string_view kUserSpace = "user.";
    if (event.xattr().starts_with(kUserSpace)) {
      hadoop::Xattr* xattr = update.add_xattrs();
      xattr->set_space(0);
      xattr->set_name(event.xattr().substr(kUserSpace.size()));
    }
    update.set_xattrs_removed(has(Watched::XATTR_REMOVED));
    add(InotifyMetadata::kXattrs, std::move(update));
  }
}

void AddInotifyEvents(const Watched& event, hadoop::EditsResponse::Batch* batch) {
  if (IsHiddenFromInotify(event.path())) {
    // A file or tree is restored from the trash.
    if (event.kind() == Watched::RENAME && !IsHiddenFromInotify(event.to())) AddCreateEvent(event, event.to(), batch);
    return;
  }
  hadoop::PathEvent plain;
  plain.set_path(event.path());
  switch (event.kind()) {
    case Watched::CREATE:
      return AddCreateEvent(event, event.path(), batch);
    case Watched::CLOSE:
    case Watched::TRUNCATE:
      plain.set_first(static_cast<int64_t>(event.length()));
      plain.set_second(event.mtime_ns() / 1'000'000);
      return AddInotifyEvent(event.kind() == Watched::CLOSE ? InotifyType::kClose : InotifyType::kTruncate, plain,
                             batch);
    case Watched::ATTRIBUTES:
      return AddMetadataEvents(event, batch);
    case Watched::RENAME: {
      hadoop::RenameEvent rename;
      rename.set_from(event.path());
      rename.set_to(event.to());
      rename.set_time_ms(event.time_ns() / 1'000'000);
      return AddInotifyEvent(InotifyType::kRename, rename, batch);
    }
    case Watched::DELETE:
      plain.set_first(event.time_ns() / 1'000'000);
      return AddInotifyEvent(InotifyType::kUnlink, plain, batch);
    case Watched::APPEND:
      return AddInotifyEvent(InotifyType::kAppend, plain, batch);
    default:
      return;
  }
}

// Leaves out the events of a revision that the page does not complete, unless no other is complete.
void AddInotifyBatches(const proto::WatchResponse& page, uint64_t first, hadoop::EditsResponse::List* list) {
  auto* batches = list->mutable_batches();
  for (const Watched& event : page.events()) {
    if (event.revision() > page.revision() && page.revision() >= first) break;
    if (batches->empty() || batches->rbegin()->txid() != event.revision()) batches->Add()->set_txid(event.revision());
    AddInotifyEvents(event, &*batches->rbegin());
    if (batches->rbegin()->events().empty()) batches->RemoveLast();
  }
}

Task<Status> CurrentTxidCall(Actor& actor, const hadoop::Empty&, hadoop::Number* response) {
  PICKET_CO_ASSIGN(page, co_await actor.fs.Watch(WatchQuery{"/"}));
  response->set_value(page.revision());
  co_return Status();
}

// Java throws MissingEventsException if the answer begins after the transaction that it asked for, and then goes on.
Task<Status> EditsCall(Actor& actor, const hadoop::Number& txid, hadoop::EditsResponse* response) {
  auto first = static_cast<uint64_t>(std::max<int64_t>(static_cast<int64_t>(txid.value()), 1));
  WatchQuery request{.path = "/", .recursive = true, .cursor = std::to_string(first - 1), .appends = true};
  hadoop::EditsResponse::List* list = response->mutable_list();
  proto::WatchResponse page;
  for (;;) {
    const Status asked = co_await AsStatus(actor.fs.Watch(request), &page);
    if (!asked && asked.error().code == Code::kCompacted && asked.error().mark >= first) {
      first = asked.error().mark + 1;
      request.cursor = std::to_string(first - 1);
      list->clear_batches();
      continue;
    }
    PICKET_CO_TRY(asked);
    for (Watched& event : *page.mutable_events()) {
      event.set_path(actor.names.Shown(event.path()));
      event.set_to(actor.names.Shown(event.to()));
    }
    AddInotifyBatches(page, first, list);
    if (page.revision() >= first || !page.partial()) break;
    request.cursor = page.cursor();
  }
  const bool any = page.revision() >= first;
  list->set_first_txid(any ? static_cast<int64_t>(first) : -1);
  list->set_last_txid(any ? static_cast<int64_t>(page.revision()) : -1);
  list->set_sync_txid(static_cast<int64_t>(page.newest_revision()));
  co_return Status();
}

}  // namespace

void AddInotifyCalls(Calls* calls) {
  calls->insert({
      {"getCurrentEditLogTxid", CallOf(CurrentTxidCall)},
      {"getEditsFromTxid", CallOf(EditsCall)},
  });
}

}  // namespace picket::gateway
