// The master takes the user from the connection, whatever a request says.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <google/protobuf/descriptor.h>

#include <set>
#include <sstream>

#include "common/rpc/message_bytes.h"
#include "master/operations/gate/claims.h"
#include "proto/gateways.pb.h"
#include "proto/machines.pb.h"
#include "proto/trees.pb.h"
#include "tests/sim/security/secure_scene.h"

namespace picket::sim {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::DescriptorPool;
using google::protobuf::FieldDescriptor;

// An empty request of each method that a master serves.
std::vector<RpcRequest> MasterRequests() {
  std::vector<RpcRequest> requests;
  const auto add = [&requests](proto::Method method, const std::string& name) {
    if (MethodRule::Of(method).at_master == MethodRule::kNobody) return;
    const Descriptor* const type = DescriptorPool::generated_pool()->FindMessageTypeByName("picket.proto." + name);
    requests.emplace_back().method = method;
    requests.back().message.reset(google::protobuf::MessageFactory::generated_factory()->GetPrototype(type)->New());
  };
#define ROW(name, request, ...) add(proto::name, #request);
#include "common/rpc/methods.def"
  return requests;
}

// Calls `visit` for every Caller that the message can have, at any depth, and creates those that are absent.
void VisitCallers(google::protobuf::Message* message, const std::function<void(proto::Caller*)>& visit) {
  if (auto* caller = dynamic_cast<proto::Caller*>(message)) return visit(caller);
  for (int i = 0; i < message->GetDescriptor()->field_count(); ++i) {
    const FieldDescriptor* field = message->GetDescriptor()->field(i);
    if (field->message_type() == nullptr || field->message_type() == message->GetDescriptor()) continue;
    const auto* reflection = message->GetReflection();
    if (field->is_repeated() && reflection->FieldSize(*message, field) == 0) reflection->AddMessage(message, field);
    VisitCallers(field->is_repeated() ? reflection->MutableRepeatedMessage(message, field, 0)
                                      : reflection->MutableMessage(message, field),
                 visit);
  }
}

TEST(RequestShapes, EveryMessageWithACallerIsARequestOfTheTable) {
  std::set<const Descriptor*> listed;
  for (const RpcRequest& request : MasterRequests()) {
    if (ClaimsOf(request).caller != nullptr) listed.insert(request.message->GetDescriptor());
  }
  size_t with_caller = 0;
  std::istringstream files(PICKET_PROTO_FILES);
  for (std::string name; files >> name;) {
    const auto* file = DescriptorPool::generated_pool()->FindFileByName(name);
    ASSERT_NE(file, nullptr) << name;
    for (int i = 0; i < file->message_type_count(); ++i) {
      const Descriptor* type = file->message_type(i);
      std::unique_ptr<google::protobuf::Message> message(
          google::protobuf::MessageFactory::generated_factory()->GetPrototype(type)->New());
      bool found = false;
      if (type != proto::Caller::descriptor()) VisitCallers(message.get(), [&found](proto::Caller*) { found = true; });
      if (!found && type->FindFieldByName("mutation") == nullptr) continue;
      ++with_caller;
      EXPECT_TRUE(listed.contains(type)) << type->name() << " needs a row, and a Caller at its top level";
    }
  }
  EXPECT_GT(with_caller, 40U);
}

TEST(RequestShapes, NoClaimedCallerSurvives) {
  const auto claimed = FromText<proto::Caller>("user: 'mallory' groups: 'wheel' verified: true superuser: true");
  const auto verified = FromText<proto::Caller>("user: 'ann' groups: 'anns' verified: true");
  for (const RpcRequest& request : MasterRequests()) {
    SCOPED_TRACE(proto::Method_Name(request.method));
    VisitCallers(request.message.get(), [&](proto::Caller* caller) { *caller = claimed; });
    SetCaller(request, verified);
    VisitCallers(request.message.get(), [](proto::Caller* caller) {
      EXPECT_EQ(caller->user(), "ann");
      EXPECT_THAT(caller->groups(), testing::Each(std::string("anns")));
      EXPECT_FALSE(caller->superuser());
    });
  }
}

using Callers = SecureScene;

// Gap 1.
TEST_F(Callers, AClaimedNameCountsForNothing) {
  Put(ann_, "/all/private", 0600);
  for (const char* claim : {"", "caller { user: 'ann' }", "caller { user: 'admin' groups: 'sim' }",
                            "caller { user: 'bob' verified: true superuser: true }"}) {
    const auto request = FromText<proto::GetFileRequest>(fmt::format("path: '/all/private' {}", claim));
    EXPECT_THAT(Said(Ask<proto::GetFileResponse>(bob_, proto::GET_FILE, request)),
                testing::ContainsRegex("user 'bob' on host [^ ]+ may not read"))
        << claim;
  }
}

TEST_F(Callers, GroupsAndSuperusersComeFromTheTable) {
  Put(admin_, "/all/f", 0640);
  ASSERT_TRUE(Do(admin_, admin_.fs->SetOwner("/all/f", "", "staff")));
  EXPECT_EQ(CodeOf(Do(ann_, ann_.fs->ReadFile("/all/f", 100))), kAllowed);
  Client& root = User("root");  // a member of the master's supergroup
  EXPECT_EQ(CodeOf(Do(root, root.fs->ReadFile("/all/f", 100))), kDenied);
}

TEST_F(Callers, WhatIsCreatedBelongsToTheConnectionsUser) {
  Client& client = Connect({.role = Role::kUser, .name = "ann"}, "laptop");
  const proto::FileStatus file = Put(client, "/all/f", 0644);
  EXPECT_EQ(file.owner() + ":" + file.group(), "ann:anns");
  EXPECT_THAT(Do(client, client.fs->Remove("/all/f", false, false)).value(), testing::HasSubstr("/ann/"));

  const auto mkdir = [&](const std::string& fields) {
    auto request = FromText<proto::MkdirRequest>(fields);
    *request.mutable_mutation() = NewMutation();
    const auto made = Ask<proto::MkdirResponse>(ann_, proto::MKDIR, request);
    return made ? made->status().group() : std::string(CodeOf(made));
  };
  EXPECT_EQ(mkdir("path: '/all/a' owner: 'ann' caller { user: 'ann' }"), "anns");
  EXPECT_EQ(mkdir("path: '/all/b' owner: 'ann' group: 'staff'"), "staff");
  EXPECT_EQ(mkdir("path: '/all/c' owner: 'ann' group: 'bobs'"), kDenied);
  EXPECT_EQ(mkdir("path: '/all/d' owner: 'bob'"), kDenied);
}

TEST_F(Callers, UnusualEncodingsAreRefused) {
  const std::string stat = FromText<proto::StatRequest>("path: '/all'").SerializeAsString();
  const std::string caller = FromText<proto::Caller>("superuser: true").SerializeAsString();
  using namespace std::string_literals;
  Put(ann_, "/all/private", 0600);
  const std::string read = FromText<proto::GetFileRequest>("path: '/all/private'").SerializeAsString();
  // The caller's tag with a padding byte, and a group.
  for (const std::string& tail : {"\xf2\x81\x00\x02"s + caller, "\x7b\x7c"s}) {
    EXPECT_EQ(CodeOf(Send(bob_, MasterAddress(), proto::GET_FILE, read + tail)), kDenied);
  }
  // A field that is cut short, a tag of 0, an endless number.
  for (const std::string& tail : {"\xf2\x01\x7f"s, "\x00"s, "\x78\xff"s}) {
    EXPECT_EQ(CodeOf(Send(bob_, MasterAddress(), proto::STAT, stat + tail)), CodeName(Code::kInvalidArgument));
  }
  std::string newer = stat;
  AppendField(1000, "a field of a later release", &newer);
  EXPECT_EQ(Said(Send(bob_, MasterAddress(), proto::STAT, newer)), "");
}

TEST_F(Callers, AHostActsOnlyForItsUsers) {
  Put(ann_, "/all/private", 0600);
  const auto read = [this](const std::string& host, const std::string& user) {
    Client& client = Connect({.role = Role::kHost, .name = host}, user);
    return Said(Do(client, client.fs->ReadFile("/all/private", 100)));
  };
  EXPECT_EQ(read("gateway", "ann"), "");
  EXPECT_EQ(read("sim", "admin"), "");
  EXPECT_THAT(read("gateway", "bob"), testing::ContainsRegex("user 'bob' on host [^ ]+ may not read"));
  EXPECT_THAT(read("gateway", "admin"), testing::HasSubstr("who is a superuser"));
  EXPECT_THAT(read("gateway", "eve"), testing::HasSubstr("who has been revoked"));
  EXPECT_THAT(read("gateway", "stranger"), testing::HasSubstr("who is not known"));
  EXPECT_THAT(read("gateway", ""), testing::HasSubstr("who is not known"));
  EXPECT_THAT(read("bobs-gateway", "ann"), testing::HasSubstr("who is not among its users"));
}

TEST_F(Callers, AHostAnnouncesItselfAndAUserDoesNot) {
  const auto request =
      FromText<proto::GatewaysRequest>("self { host: 'h' ip: '10.0.0.1' rpc_port: 1 data_port: 2 http_port: 3 }");
  Client& host = Connect({.role = Role::kHost, .name = "bobs-gateway"}, "");
  EXPECT_EQ(Ask<proto::GatewaysResponse>(host, proto::GATEWAYS, request).value().gateways_size(), 1);
  EXPECT_EQ(CodeOf(Ask<proto::GatewaysResponse>(bob_, proto::GATEWAYS, request)), kDenied);
}

// Gap 3.
TEST_F(Callers, ARememberedResponseBelongsToItsUser) {
  auto mkdir = FromText<proto::MkdirRequest>("path: '/all/secret-plans'");
  *mkdir.mutable_mutation() = NewMutation();
  const auto first = Ask<proto::MkdirResponse>(ann_, proto::MKDIR, mkdir);
  ASSERT_EQ(Said(first), "");

  proto::MkdirRequest same_id = mkdir;
  same_id.set_path("/all/other");
  EXPECT_EQ(Ask<proto::MkdirResponse>(bob_, proto::MKDIR, same_id).value().status().name(), "other");
  same_id.set_path("/all/third");
  same_id.mutable_mutation()->set_sequence(500);
  same_id.mutable_mutation()->set_first_unacked(500);  // would make the master forget hers
  ASSERT_EQ(Said(Ask<proto::MkdirResponse>(bob_, proto::MKDIR, same_id)), "");

  cluster_.master().Restart(Node::Death::kProcess);
  world_.RunFor(10s);
  const auto again = Ask<proto::MkdirResponse>(User("ann"), proto::MKDIR, mkdir);
  ASSERT_EQ(Said(again), "");
  EXPECT_EQ(again->revision(), first->revision());
}

TEST_F(Callers, ARememberedResponseInABatchBelongsToItsUser) {
  world_.RunFor(1min);  // safe mode is over
  ASSERT_EQ(Said(Do(admin_, admin_.fs->WriteFile("/all/source", Buffer::Copy("x"), {}))), "");
  auto batch = FromText<proto::FileBatchRequest>("copies { source: '/all/source' create { holder: 7 } }");
  *batch.mutable_mutation() = NewMutation();
  proto::CopyFileRequest* const copy = batch.mutable_copies(0);
  *copy->mutable_mutation() = batch.mutation();
  const auto name_of_copy = [&](Client& client, const std::string& path) {
    copy->mutable_create()->set_path(path);
    proto::CommitFileResponse made;
    const auto response = Ask<proto::FileBatchResponse>(client, proto::FILE_BATCH, batch);
    return made.ParseFromString(response.value().outcomes(0).response()) ? made.status().name() : "";
  };
  EXPECT_EQ(name_of_copy(ann_, "/all/hers"), "hers");
  EXPECT_EQ(name_of_copy(bob_, "/all/his"), "his");
  EXPECT_EQ(Ask<proto::CommitFileResponse>(ann_, proto::COPY_FILE, *copy).value().status().name(), "hers");
}

}  // namespace
}  // namespace picket::sim
