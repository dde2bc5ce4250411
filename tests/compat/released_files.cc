// The released program's use of files and names.
#include <picket/client.h>

#include <cstring>

#include "tests/compat/released_program.h"

using namespace picket::client;

namespace {

// Designated initialisers pin the order of the fields as well as their names.
CreateOptions SmallChunks() {
  return {.overwrite = false,
          .parents = true,
          .replication = 3,
          .chunk_size = 1 << 20,
          .mode = 0640,
          .mtime_ns = 0,
          .sync_on_close = true,
          .conditions = {.if_revision = {}, .if_version = {}, .if_absent = true},
          .writer_id = "writer",
          .soft_limit_ms = 60'000,
          .hard_limit_ms = 600'000};
}

void StreamsAndReads(Client& client) {
  const std::unique_ptr<Writer> writer = Ok(client.Create("/d/stream", SmallChunks()));
  Ok(writer->Write("ab"));
  Ok(writer->Write("cd", 2));
  writer->Space()[0] = 'e';
  Ok(writer->Advance(1));
  Ok(writer->Flush());
  Ok(writer->Sync());
  Expect(writer->bytes_written() == 5 && writer->bytes_acknowledged() == 5 && writer->warnings().empty());
  Expect(Ok(client.Leases("/d")).size() == 1 && Ok(client.Leases()).size() == 1);
  Expect(Ok(client.ShowLease("/d/stream")).open);
  const FileStatus closed = Ok(writer->Close());
  Expect(closed.length == 5 && closed.mode == 0640 && closed.type == FileType::kFile);

  const std::unique_ptr<Reader> reader = Ok(client.Open("/d/stream"));
  char bytes[8] = {};
  Expect(Ok(reader->ReadAt(3, bytes, sizeof bytes)) == 2 && std::memcmp(bytes, "de", 2) == 0);
  Expect(Ok(reader->Read(bytes, 2)) == 2 && std::memcmp(bytes, "ab", 2) == 0);
  Ok(reader->Seek(1));
  Expect(Ok(reader->Next()) == "bcde" && Ok(reader->Length()) == 5 && reader->status().inode == closed.inode);

  Ok(Ok(client.Create("/d/abandoned", {}))->Abandon());
  Fails(client.Stat("/d/abandoned"), ErrorKind::kNotFound);
}

void ChangesToFiles(Client& client) {
  std::vector<std::string> warnings;
  Ok(client.WriteFile("/d/file", "hello", {}, &warnings));
  Fails(client.WriteFile("/d/file", "again"), ErrorKind::kAlreadyExists);
  const AppendOptions options{.create = false,
                              .made = {},
                              .sync_on_close = true,
                              .conditions = {},
                              .writer_id = "",
                              .soft_limit_ms = 0,
                              .hard_limit_ms = 0};
  const auto appender = Ok(client.Append("/d/file", options));
  Ok(appender->Write(" world"));
  Ok(appender->Close());
  const std::unique_ptr<RandomWriter> random = Ok(client.OpenForWrite("/d/file"));
  Ok(random->WriteAt(0, "H"));
  Ok(random->WriteAt(6, "W", 1));
  Ok(random->Flush());
  Ok(random->Sync());
  Expect(random->bytes_written() == 2 && random->warnings().empty());
  Ok(random->Close());
  Ok(client.Truncate("/d/file", 8, {.conditions = {}, .writer_id = ""}));
  const UpdateFunction change = [](const FileContent& now) -> Result<std::optional<std::string>> {
    return now.bytes + "!";
  };
  Ok(client.Update("/d/file", change, {.create = {}, .max_attempts = 3, .max_bytes = 100}));
  Expect(Ok(client.ReadFile("/d/file")) == "Hello Wo!");
  Fails(client.ReadFile("/d/file", 3), ErrorKind::kInvalidArgument);

  Ok(client.WriteFile("/d/joined", std::string(1 << 20, 'x'), SmallChunks()));
  Expect(Ok(client.Concat("/d/joined", {"/d/stream"})).length == (1 << 20) + 5);
}

void Records(Client& client) {
  const std::unique_ptr<RecordAppender> appender = Ok(client.AppendRecords("/d/records"));
  Ok(appender->Append("one"));
  const uint64_t second = Ok(appender->Append("two", true));
  Ok(appender->AppendAll({"three"}, false).at(0));
  Ok(appender->Flush());
  Expect(appender->max_record() > 1000 && appender->warnings().empty());
  Ok(appender->Close());
  const std::unique_ptr<RecordReader> reader = Ok(client.ReadRecords("/d/records"));
  Ok(reader->Seek(second));
  Expect(Ok(reader->Next()).value_or(Record{}).bytes == "two");
  Expect(Ok(reader->Next()).value_or(Record{}).bytes == "three" && !Ok(reader->Next()));
}

void BatchesAndEvents(Client& client) {
  const std::string cursor = Ok(client.Watch("/", {.recursive = true, .cursor = "", .wait_ms = 0})).cursor;
  Ok(client.WriteFiles({NewFile{.path = "/one", .bytes = "one", .options = {}}}).at(0).status);
  Expect(Ok(client.ReflinkFiles({Reflink{.source = "/one", .target = "/two", .options = {}}}).at(0)).has_value());
  const std::vector<Result<FileContent>> read = client.ReadFiles({"/two", "/none"}, 100);
  Expect(Ok(read.at(0)).bytes == "one");
  Fails(read.at(1), ErrorKind::kNotFound);
  const WatchEvent first = Ok(client.Watch("/", {.cursor = cursor})).events.at(0);
  Expect(first.kind == WatchKind::kCreate && first.path == "/one");
  std::string names;
  using enum WatchKind;
  for (const WatchKind kind : {kCreate, kClose, kTruncate, kAttributes, kRename, kDelete}) {
    names.append(WatchKindName(kind)).append(" ");
  }
  Expect(names == "create close truncate attributes rename delete ", names);
}

void Polling(Client& client) {
  const auto writer = Ok(client.Create("/stream", {.chunk_size = 3 << 20}));
  Ok(writer->Write("content", 7));
  Ok(writer->SyncAndPublishLength());
  const auto reader = Ok(client.Open("/stream"));
  Expect(reader->Poll(60'000));
  std::string read;
  Expect(Ok(reader->ReadPiecesAt(3, 4, [&read](std::string_view piece) { read += piece; })) == 4 && read == "tent");
  Expect(Ok(writer->Close()).chunk_size == 3 << 20);
}

void Publishing(Client& client) {
  Ok(client.Mkdir("/files", false));
  Expect(Ok(client.CanWriteFile("/files/file", {})));
  const auto writer = Ok(client.Create("/files/file", {.mode = 0640, .publish_at_close = true}));
  Ok(writer->Write("content", 7));
  Ok(writer->Overwrite({FilePatch{.offset = 3, .bytes = "s"}}));
  Fails(client.Stat("/files/file"), ErrorKind::kNotFound);
  Fails(client.Create("/files/file", {}), ErrorKind::kAlreadyExists);
  Ok(writer->Close());
  const auto ranges = client.ReadRanges({FileRange{.path = "/files/file", .begin = -4, .end = 6}});
  Expect(Ok(ranges.at(0)) == "sen");

  Ok(client.TakeSnapshot("/files", "monday"));
  Ok(client.WriteFile("/files/file", "new",
                      {.overwrite = true, .mode = 0600, .keep_attributes = true, .keep_mode = true}));
  Expect(Ok(client.Stat("/files/file")).mode == 0640);
  const SnapshotRestore restore = Ok(client.RestoreSnapshot("/files/.snapshot/monday/file", "/files/file", true));
  Expect(restore.restored == 1 && restore.trashed == 1 && restore.failures.empty());
  Expect(Ok(client.ReadFile("/files/file")) == "consent");
}

void Replacing(Client& client) {
  Expect(Ok(client.CheckWriteFile("/replaced", {})).acceptable);
  Ok(client.WriteFile("/replaced", "old"));
  const auto writer = Ok(client.Create("/replaced", {.overwrite = true, .publish_at_close = true}));
  Ok(writer->Write("new"));
  const Replacement done = Ok(writer->CloseReplacing({.if_unchanged = writer->name_state(), .trash_replaced = true}));
  Expect(done.replaced && Ok(client.ReadFile(done.trash_path)) == "old" && Ok(client.ReadFile("/replaced")) == "new");
}

void Names(Client& client) {
  Expect(Ok(client.Mkdir("/n", false, 0750, {.if_absent = true})).type == FileType::kDirectory);
  static_assert(Client::kManyInFlight > 0);
  for (auto& made : client.MkdirMany({"/n/a", "/n/b"}, false)) Ok(std::move(made));
  const std::vector<Result<FileStatus>> found = client.StatMany({"/n/a", "/n/none"});
  Ok(found.at(0));
  Fails(found.at(1), ErrorKind::kNotFound);
  Ok(client.Rename("/n/b", "/n/c"));
  Expect(Ok(client.List("/n", "", 1)).more && Ok(client.List("/n")).entries.size() == 2);
  std::string paths;
  Ok(client.ForEachEntry("/n", [&paths](FileStatus&& entry) { paths += entry.path; }));
  Expect(paths == "/n/a/n/c" && Ok(client.Summarize("/n")).directories == 3);
  Expect(Ok(client.SetTimes("/n/a", 1'000'000'000)).mtime_ns == 1'000'000'000);
  Expect(Ok(client.SetMode("/n/a", 0700)).mode == 0700);
  Expect(Ok(client.SetOwner("/n/a", "ann", "staff")).owner == "ann");
  Fails(client.SetMode("/n/a", 0755, {.if_version = 1}), ErrorKind::kConflict);
  Expect(Ok(client.SetReplication("/d/file", 2)).replication == 2);
  const DirectoryDefaults defaults{
      .replication = 2, .chunk_size = 2 << 20, .trash_retention_ms = 60'000, .inherit_trash_retention = false};
  Expect(Ok(client.SetDefaults("/n", defaults)).chunk_size == 2 << 20);
  Ok(client.SetQuota("/n", {.max_names = 10, .max_bytes = {}, .clear_names = false, .clear_bytes = false}));
  Expect(Ok(client.Quotas("/n")).at(0).names == 3);
  Ok(client.SetXattr("/n", {.name = "user.colour", .value = "blue"}));
  Expect(Ok(client.Xattrs("/n", "user.colour")).at(0).value == "blue");
  Ok(client.RemoveXattr("/n", "user.colour"));
  Expect(Ok(client.Xattrs("/n")).empty());
  Expect(Ok(client.TakeSnapshot("/n", "monday")).content == "/n/.snapshot/monday");
  Expect(Ok(client.Snapshots("/n")).size() == 1);
  Ok(client.RemoveSnapshot("/n", "monday"));
  Fails(client.Remove("/n", false), ErrorKind::kNotEmpty);
  Expect(Ok(client.Remove("/n/a", true)).starts_with("/.Trash/"));
  Expect(Ok(client.Remove("/n", RemoveOptions{.recursive = true, .skip_trash = true, .conditions = {}})).empty());
}

void Acls(Client& client) {
  Ok(client.Mkdir("/acl", false, 0777 | kApplyUmask));
  const AclEntry ann{.type = AclType::kUser, .name = "ann", .rights = 6, .is_default = true};
  Expect(ann.ToString() == "default:user:ann:rw-" && Ok(ParseAcl(ann.ToString())) == std::vector{ann});
  Expect(Ok(client.ChangeAcl("/acl", AclChange::kModify, {ann}, Conditions{})).has_acl);
  Ok(client.WriteFile("/acl/file", "old"));
  Expect(Ok(client.GetAcl("/acl/file")).at(1).ToString() == "user:ann:rw-");
  Ok(client.ChangeAcl("/acl/file", AclChange::kSet, Ok(ParseAcl("user::rw-,group::---,group:dev:r--,other::---"))));
  Ok(client.WriteFile("/acl/file", "new", {.overwrite = true, .keep_attributes = true}));
  Expect(Ok(client.GetAcl("/acl/file")).at(2) == AclEntry{AclType::kGroup, "dev", 4, false});
  Ok(client.ChangeAcl("/acl/file", AclChange::kRemoveEntries, Ok(ParseAcl("group:dev", false))));
  Expect(!Ok(client.ChangeAcl("/acl/file", AclChange::kRemoveAll)).has_acl);
  Expect(!Ok(client.ChangeAcl("/acl", AclChange::kRemoveDefault)).has_acl);
  Ok(client.Access("/acl/file", Client::kMayRead | Client::kMayWrite));
  Fails(client.Access("/acl/none", 0), ErrorKind::kNotFound);
  Expect(Ok(client.NewFileGroupRule()) == NewFileGroup::kDirectory);
  Expect(Ok(client.NewFileGroupRule(NewFileGroup::kCreator)) == NewFileGroup::kCreator);
}

void Links(Client& client) {
  const NodeOptions options{.overwrite = true, .parents = true, .mode = 0600, .mtime_ns = 1000};
  for (const SpecialFile& special :
       {SpecialFile{.kind = SpecialKind::kCharacterDevice, .target = "", .device_major = 1, .device_minor = 3},
        SpecialFile{SpecialKind::kBlockDevice, "", 8, 0}, SpecialFile{SpecialKind::kFifo},
        SpecialFile{SpecialKind::kSocket}, SpecialFile{SpecialKind::kSymlink, "anywhere"}}) {
    Ok(client.MakeNode("/links/node", special, options));
    Expect(Ok(client.Stat("/links/node")).special == special);
  }
  Ok(client.WriteFile("/links/file", "text"));
  Ok(client.Symlink("file", "/links/soft"));
  Expect(Ok(client.ReadLink("/links/soft")) == "file");
  Fails(client.ReadLink("/links/file"), ErrorKind::kInvalidArgument);
  Expect(Ok(client.Link("/links/file", "/links/node", true)).link_count == 2);
  Ok(client.Truncate("/links/node", 6, {.may_grow = true}));
  Expect(Ok(client.ReadFile("/links/file")) == std::string("text\0\0", 6));
}

void SnapshotsAndTrash(Client& client) {
  Ok(client.WriteFile("/snapped/old", "text", {.parents = true}));
  Ok(client.MarkSnapshottable("/snapped", true));
  Ok(client.TakeSnapshot("/snapped", "monday"));
  Ok(client.RenameSnapshot("/snapped", "monday", "tuesday"));
  Ok(client.Rename("/snapped/old", "/snapped/new"));
  const SnapshotDiffPage page = Ok(client.SnapshotDiff("/snapped", "tuesday", "", ""));
  Expect(page.cursor.empty() && page.changes.size() == 2 && page.changes[0].kind == SnapshotChange::Kind::kModified);
  const SnapshotChange& renamed = page.changes[1];
  Expect(renamed.kind == SnapshotChange::Kind::kRenamed && renamed.path == "old" && renamed.target == "new");
  Ok(client.RestoreFromTrash(Ok(client.Remove("/snapped/new", {})), "/snapped/new"));
  Expect(Ok(client.TakeLock("/snapped/lock", {.ttl_ms = 60'000, .renew_ms = 1000})) != nullptr);
}

void Policies(Client& client) {
  Ok(client.Mkdir("/policy/below", true));
  DirectoryDefaults defaults;
  defaults.replication = 2;
  Ok(client.SetPolicy("/policy", defaults, CodingPolicy{.code = "rs-2-1"}));
  const DirectoryPolicy policy = Ok(client.GetPolicy("/policy/below"));
  const DirectoryPolicy::Inherited& replication = policy.defaults.at("replication");
  Expect(replication.value == 2 && replication.source == "/policy" && policy.coding.directory == "/policy");
  Expect(Ok(client.ReportServers()).servers.size() == 3);
}

}  // namespace

void UseFiles(Client& client) {
  StreamsAndReads(client);
  ChangesToFiles(client);
  Records(client);
  BatchesAndEvents(client);
  Polling(client);
  Publishing(client);
  Replacing(client);
  Names(client);
  Acls(client);
  Links(client);
  SnapshotsAndTrash(client);
  Policies(client);
}
