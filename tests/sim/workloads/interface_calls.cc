#include "tests/sim/workloads/interface_calls.h"

#include <fmt/format.h>

#include "client/core/acl.h"
#include "client/core/links.h"
#include "tests/sim/checkers/pattern.h"
#include "tests/sim/workloads/hdfs_client.h"

namespace picket::sim::interfaces {
namespace {

constexpr size_t kSmallContentBytes = 64;
constexpr size_t kLargeContentBytes = (1 << 20) + 64;

template <class Entries>
int ValueOfAcl(const Entries& entries) {
  for (const auto& entry : entries) {
    if (!entry.name().empty()) return std::stoi(entry.name().substr(1));
  }
  return 0;
}

Task<Result<int>> PutWithLibrary(FileSystem* fs, StepCall call) {
  const CreateFileOptions options{
      .overwrite = true, .parents = true, .keep_attributes = true, .publish_at_close = true};
  if (call.step.stall_ms == 0) co_return WithoutValue(co_await fs->WriteFile(call.path(), call.Content(), options));
  const auto writer = co_await fs->Create(call.path(), options);
  if (!writer) co_return Fail(writer.error());
  Result<int> done = WithoutValue(co_await (*writer)->Write(call.Content()));
  co_await fs->env().Sleep(call.stall());
  if (done) done = WithoutValue(co_await (*writer)->Close());
  if (!done) std::ignore = co_await (*writer)->Abandon();
  co_return done;
}

Task<Result<int>> CreateWithHdfs(HdfsClient* client, StepCall call) {
  HdfsWriter writer(client, call.path(), static_cast<uint64_t>(call.step.value));
  PICKET_CO_TRY(co_await writer.Create(1 << 20, 3, /*overwrite=*/true));
  writer.gateway = client->gateway;
  PICKET_CO_TRY(co_await writer.Write(kSmallContentBytes, /*sync=*/false));
  co_await client->env.Sleep(call.stall());
  co_return WithoutValue(co_await writer.Close());
}

Task<Result<int>> SetAclWithHdfs(HdfsClient* client, StepCall call) {
  hadoop::AclRequest request;
  request.set_path(call.path());
  const proto::Acl acl = *ParseAclText(call.AclText(), true);
  for (const proto::AclEntry& given : acl.entries()) {
    hadoop::AclEntry* entry = request.add_entries();
    entry->set_type(static_cast<uint32_t>(given.type()));
    entry->set_name(given.name());
    entry->set_rights(given.rights());
  }
  co_return WithoutValue(co_await client->Call("setAcl", request));
}

}  // namespace

Buffer StepCall::Content() const {
  // Only over HTTP does the size change how a file is published, and large files make a run slow.
  const bool large = step.large && (step.interface == Interface::kS3 || step.interface == Interface::kWebHdfs);
  return PatternBuffer(static_cast<uint64_t>(step.value), 0, large ? kLargeContentBytes : kSmallContentBytes);
}

std::string StepCall::AclText() const {
  return "user::rw-,group::r--,other::r--" +
         (step.value == 0 ? "" : fmt::format(",user:u{}:r--,mask::r--", step.value));
}

int ValueOfContent(std::string_view bytes) {
  if (bytes.size() != kSmallContentBytes && bytes.size() != kLargeContentBytes) return kForeignValue;
  for (int value = 1; value <= kMaxValue; ++value) {
    if (!PatternDiffers(static_cast<uint64_t>(value), 0, std::as_bytes(std::span(bytes)))) return value;
  }
  return kForeignValue;
}

Task<Result<int>> CallLibrary(FileSystem* fs, StepCall call) {
  const Action action = call.step.action;
  switch (action) {
    case Action::kRead: {
      const auto bytes = co_await fs->ReadFile(call.path(), UINT32_MAX);
      if (!bytes) co_return Fail(bytes.error());
      co_return ValueOfContent(bytes->view());
    }
    case Action::kDelete:
    case Action::kDeleteDirectory:
      co_return WithoutValue(co_await fs->Remove(call.path(), action == Action::kDeleteDirectory,
                                                 /*skip_trash=*/call.step.route % 2 == 0));
    case Action::kRename:
    case Action::kRenameDirectory:
      co_return WithoutValue(co_await fs->Rename(call.path(), call.to(), action == Action::kRename));
    case Action::kLink:
      co_return WithoutValue(co_await links::Link(fs, call.path(), call.to(), /*overwrite=*/false));
    case Action::kSetAcl:
      co_return WithoutValue(
          co_await CallAcl(fs, call.path(), proto::AclRequest::SET, *ParseAclText(call.AclText(), true)));
    case Action::kGetAcl: {
      const auto found = co_await CallAcl(fs, call.path(), proto::AclRequest::GET);
      if (!found) co_return Fail(found.error());
      co_return ValueOfAcl(found->acl().entries());
    }
    case Action::kSymlink: {
      proto::SpecialFile link;
      link.set_kind(proto::SpecialFile::SYMLINK);
      link.set_target(call.step.to);
      co_return WithoutValue(co_await links::MakeNode(fs, call.path(), link, {.overwrite = true}));
    }
    default:
      co_return co_await PutWithLibrary(fs, call);
  }
}

Task<Result<int>> CallHdfs(Env* env, StepCall call) {
  HdfsClient client(*env, call.gateways, call.user);
  client.gateway = call.step.route;
  client.timeout = call.timeout;
  client.hides_disconnection = call.step.hides_disconnection;
  const Action action = call.step.action;
  switch (action) {
    case Action::kRead: {
      const auto bytes = co_await client.Read(call.path(), call.gateway());
      if (!bytes) co_return Fail(bytes.error());
      co_return ValueOfContent(*bytes);
    }
    case Action::kDelete:
    case Action::kDeleteDirectory: {
      hadoop::PathAndNumbers request;
      request.set_path(call.path());
      request.set_first(action == Action::kDeleteDirectory ? 1 : 0);
      hadoop::Number deleted;
      PICKET_CO_TRY(co_await client.Call("delete", request, &deleted));
      if (deleted.value() == 0) co_return Fail(Code::kNotFound, "delete returned false");
      co_return 0;
    }
    case Action::kRename:
    case Action::kRenameDirectory: {
      hadoop::PathAndText request;
      request.set_path(call.path());
      request.set_text(call.to());
      request.set_flag(action == Action::kRename ? 1 : 0);
      co_return WithoutValue(co_await client.Call("rename2", request));
    }
    case Action::kSetAcl:
      co_return co_await SetAclWithHdfs(&client, call);
    case Action::kGetAcl: {
      hadoop::AclRequest request;
      request.set_path(call.path());
      hadoop::AclResponse response;
      PICKET_CO_TRY(co_await client.Call("getAclStatus", request, &response));
      co_return ValueOfAcl(response.acl().entries());
    }
    default:
      co_return co_await CreateWithHdfs(&client, call);
  }
}

}  // namespace picket::sim::interfaces
