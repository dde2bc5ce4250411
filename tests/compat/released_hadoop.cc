// The released program's use of hadoop::Session.
#include <picket/client.h>
#include <picket/hadoop.h>

#include "tests/compat/released_program.h"

using namespace picket::client;

namespace {

constexpr uint64_t kMebibyte = uint64_t{1} << 20;

template <class T>
T Done(hadoop::Outcome<T> outcome, std::source_location at = std::source_location::current()) {
  Expect(outcome.has_value(), outcome ? "" : outcome.error().message, at);
  if constexpr (!std::is_void_v<T>) return std::move(*outcome);
}

void HadoopFiles(const hadoop::Session& session) {
  const hadoop::CreateSettings settings{.sync_on_close = true,
                                        .may_create = true,
                                        .overwrite = true,
                                        .parents = true,
                                        .mode = 0644,
                                        .unmasked = 0666,
                                        .replication = 3,
                                        .block_size = kMebibyte};
  const std::string block(kMebibyte, 'x');
  for (const char* path : {"/hadoop/file", "/hadoop/part"}) {
    const hadoop::OutputFile file = Done(session.Create(path, settings));
    Ok(file.writer->Write(block.data(), block.size()));
    Expect(!Done(session.IsFileClosed(path)));
    Ok(file.writer->Close());
  }
  Done(session.Concat("/hadoop/file", {"/hadoop/part"}));
  Expect(Done(session.GetBlockLocations("/hadoop/file", 0, 2 * kMebibyte)).at(1).servers.size() == 3);
  Done(session.Truncate("/hadoop/file", 3));
  const hadoop::OutputFile appended = Done(session.Append("/hadoop/file", false));
  Ok(appended.writer->Close());
  Expect(appended.position == 3 && Done(session.RecoverLease("/hadoop/file")));
  const hadoop::InputFile input = Done(session.Open("/hadoop/file"));
  Expect(input.readable_bytes == 3 && input.info.block_size == kMebibyte && Ok(input.reader->Next()) == "xxx");
  Expect(Done(session.GetFileChecksum("/hadoop/file", 3, true)).sum.size() == 4);
}

void HadoopAttributes(const hadoop::Session& session) {
  const std::string_view path = "/hadoop/file";
  Done(session.SetPermission(path, 0640));
  Done(session.SetOwner(path, "ann", "staff"));
  Done(session.SetTimes(path, 1000, 2000));
  Expect(Done(session.SetReplication(path, 2)));
  Done(session.SetStoragePolicy(path, "HOT"));
  Done(session.CheckAccess(path, 4));
  Done(session.ChangeAcl(path, AclChange::kModify, Ok(ParseAcl("user:bob:r--"))));
  const hadoop::AclStatus acl = Done(session.GetAclStatus(path));
  Expect(acl.entries.at(0).name == "bob" && acl.info.has_acl && acl.info.permission == 0640);
  const hadoop::Listing::Entry entry = Done(session.GetListing("/hadoop", "", true)).entries.at(0);
  Expect(entry.name == "file" && entry.blocks.at(0).length == 3 && entry.info.length == 3);
  Expect(entry.info.owner == "ann" && entry.info.group == "staff" && entry.info.replication == 2);
  Expect(entry.info.mtime_ms == 1000 && entry.info.atime_ms == 2000);
  Done(session.SetXattr(path, "user.colour", "blue", true, false));
  Expect(Done(session.GetXattrs(path, {"user.colour"})).at(0).value == "blue");
  Done(session.RemoveXattr(path, "user.colour"));
  Done(session.SetQuota("/hadoop", 100, -1));
  Expect(Done(session.GetQuotaUsage("/hadoop")).name_quota == 100);
  Expect(Done(session.GetContentSummary("/hadoop")).total.length == 3);
  Expect(Done(session.GetServerDefaults("/")).replication == 3 && Done(session.GetCapacity("/")).total_bytes > 0);
}

void HadoopNames(const hadoop::Session& session) {
  Done(session.AllowSnapshot("/hadoop"));
  Expect(Done(session.CreateSnapshot("/hadoop", "monday")) == "/hadoop/.snapshot/monday");
  Done(session.RenameSnapshot("/hadoop", "monday", "tuesday"));
  Done(session.RenameExactly("/hadoop/file", "/hadoop/moved", false));
  const hadoop::DiffEntry renamed = Done(session.GetSnapshotDiffReport("/hadoop", "tuesday", "")).at(1);
  Expect(renamed.label == "R" && renamed.path == "file" && renamed.target == "moved");
  Done(session.DeleteSnapshot("/hadoop", "tuesday"));
  Done(session.DisallowSnapshot("/hadoop"));
  Done(session.MakeDirectories("/hadoop/below", 0755, 0777, false));
  Done(session.CreateSymlink("/hadoop/link", "moved", false));
  Expect(Done(session.Rename("/hadoop/link", "/hadoop/below")));
  Expect(Done(session.GetLinkTarget("/hadoop/below/link")) == "moved");
  Expect(Done(session.Delete("/hadoop", true)) && !Done(session.GetFileInfo("/hadoop")));
}

}  // namespace

void UseHadoop(Client& client, const Options& options) {
  const hadoop::Session session = Done(hadoop::Session::Connect(
      {.client = options, .local_host = "127.0.0.1", .trash = false, .sequencers = {}, .keep_waiting = [] {
         return true;
       }}));
  HadoopFiles(session);
  HadoopAttributes(session);
  HadoopNames(session);
  const auto missing = client.Stat("/hadoop");
  Fails(missing, ErrorKind::kNotFound);
  Expect(session.ExceptionOf(missing.error(), "/hadoop").class_name == "java.io.FileNotFoundException");
}
