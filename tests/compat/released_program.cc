// A program written against the client library of release ff9bc61. It calls every public function, and must keep
// compiling and passing unchanged. It needs a new cluster of three chunkservers, named by PICKET_MASTER.
#include <picket/client.h>

#include <cstring>
#include <iostream>
#include <type_traits>
#include <utility>

#include "tests/compat/released_checks.h"

namespace {

using namespace picket::client;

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

void Fencing(Client& client, Client& rival) {
  const LockOptions options{.shared = false, .wait_ms = 0, .writer_id = "", .ttl_ms = 60'000, .lock_delay_ms = 1000};
  const std::unique_ptr<Lock> lock = Ok(client.TakeLock("/d/lock", options));
  const std::string sequencer = lock->sequencer();
  Expect(lock->path() == "/d/lock" && lock->left_ms() > 0 && !lock->lost());
  Expect(Ok(ReadSequencer(sequencer)).generation == lock->generation());
  Expect(Ok(rival.CheckSequencer(sequencer)).verdict == Verdict::kValid);
  Fails(rival.TakeLock("/d/lock"), ErrorKind::kLeaseHeld);
  Ok(lock->Release());
  Expect(VerdictName(Ok(rival.CheckSequencer(sequencer, "")).verdict) == "stale");

  const auto stalled = Ok(client.Append("/d/file"));
  Ok(stalled->Write("?"));
  Ok(stalled->Flush());
  Expect(Ok(rival.RecoverLease("/d/file", true)).closed);
  const Result<> late = stalled->Write("late");
  Fails(late ? stalled->Flush() : late, ErrorKind::kFenced);
  Expect(Ok(rival.ReadFile("/d/file")) == "Hello Wo!?");
}

void Administration(Client& client) {
  const ClusterInfo cluster = Ok(client.Report());
  Expect(cluster.servers.size() == 3);
  const std::string server = cluster.servers[0].id;
  const ChunkInfo chunk = Ok(client.Chunks("/d/joined")).at(0);
  Expect(chunk.sealed && Ok(client.DescribeChunk(chunk.id)).path == "/d/joined");
  const FsckPage page =
      Ok(client.Fsck("/d/joined", {.all_files = true, .open_files = false, .all_chunks = true, .gone = {}}, ""));
  Expect(HealthName(page.files.at(0).health) == "healthy");
  Expect(Ok(client.FindSetAside({chunk.id})).replicas.empty());
  Fails(client.GiveUp("/d/joined", page.files.at(0).inode, chunk.id, {}), ErrorKind::kConflict);
  Expect(Ok(client.Explain("/d/joined")).kind == "file");
  Expect(!Ok(client.Repair()).state.empty() && Ok(client.SafeMode()).mode == "off");
  Expect(Ok(client.SetDuty(server, ServerAction::kMaintain, 60'000)).duty == "maintenance");
  Expect(Ok(client.Duties()).size() == 1);
  Expect(Ok(client.SetDuty(server, ServerAction::kRecommission)).duty == "in service");
  Expect(Ok(client.Balance(BalanceAction::kPlan, 0.5, 0)).servers.size() == 3);
  Ok(client.ListQuarantine(server));
  Ok(client.PurgeQuarantine(server, {}, false));
  const auto restored = client.RestoreQuarantine(server, {"no-such-replica"});
  Expect(!restored || !restored->at(0).refused.empty());
  Expect(!Ok(client.Adopt(false, true, {})).history_lost);
  Expect(Ok(client.Scrub(server, false)).size() == 1);
  Expect(Ok(client.Disks(server, DiskAction::kList, "", false)).at(0).state == "serving");
}

}  // namespace

int main() {
  const Options options{.master = "",
                        .config_file = "",
                        .connect_timeout_ms = 30'000,
                        .operation_timeout_ms = 90'000,
                        .user = "",
                        .group = ""};
  const std::unique_ptr<Client> client = Ok(Client::Connect(options));
  Expect(!client->master().empty() && !client->user().empty());
  Expect(!LibraryVersion().empty() && !ErrorKindName(ErrorKind::kFenced).empty());
  StreamsAndReads(*client);
  ChangesToFiles(*client);
  Records(*client);
  Names(*client);
  Fencing(*client, *Ok(Client::Connect()));
  Administration(*client);
  std::cout << "passed\n";
}
