// The audit log: its file, and what the master writes into it.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include <sstream>

#include "common/base/inode_path.h"
#include "master/operations/audit/request_audit.h"
#include "master/operations/audit/request_fields.h"
#include "proto/many_names.pb.h"
#include "proto/trees.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

using testing::ContainsRegex;
using testing::ElementsAre;
using testing::HasSubstr;

class Audit : public Scene {
 protected:
  static constexpr char kFile[] = "/audit";
  Audit() : Scene(3, 11, {.audit = {kFile}}) {}

  // Takes the lines out of the file.
  std::vector<std::string> Lines(Node& node, const std::string& path = kFile) {
    world_.RunFor(2s);
    std::istringstream text(node.disk().Contents(path).value_or(""));
    std::vector<std::string> lines;
    for (std::string line; std::getline(text, line);) lines.push_back(line);
    if (!lines.empty()) EXPECT_TRUE(node.disk().Unlink(path));
    return lines;
  }
  Code Call(proto::Method method, const std::string& body) {
    Channel channel(me(), cluster_.master_endpoint());
    return CodeOf(Do(channel.Call(method, body, Payload(), 30s)));
  }
  static void WriteNumbers(AuditLog* log, uint64_t count) {
    for (uint64_t n = 0; n < count; ++n) log->Write(AuditFields().Number("n", n));
  }
};

TEST_F(Audit, EveryMethodIsLoggedUnlessItIsRoutineAndNotDenied) {
  for (int number = 1; number < proto::Method_ARRAYSIZE; ++number) {
    const auto method = static_cast<proto::Method>(number);
    if (MethodRule::Of(method).at_master == MethodRule::kNobody) continue;
    const Code code = Call(method, "");
    const std::string_view result = method == proto::RESERVE_FILE ? "SKIPPED" : CodeName(code);
    const std::string expected = fmt::format(R"("op":"{}".*"result":"{}")", proto::Method_Name(method), result);
    if (IsRoutine(method) && code != Code::kPermissionDenied) {
      EXPECT_THAT(Lines(master()), ElementsAre());
    } else {
      EXPECT_THAT(Lines(master()), ElementsAre(ContainsRegex(expected)));
    }
  }
}

// A new text field may be a path or a secret. Add it to request_fields.cc, or to the list here.
TEST(AuditedFields, EveryTextOfARequestIsLoggedOrLeftOutOnPurpose) {
  using google::protobuf::FieldDescriptor;
  const std::set<std::string> left_out = {"addresses",  "after",       "cursor",    "etcd_peer_url", "groups",
                                          "public_key", "start_after", "writer_id", "after_path"};
  const auto check = [&](proto::Method method, const std::string& name) {
    if (MethodRule::Of(method).at_master == MethodRule::kNobody || IsRoutine(method)) return;
    const auto* type = google::protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName(name);
    for (int i = 0; i < type->field_count(); ++i) {
      const FieldDescriptor& field = *type->field(i);
      const bool is_text = field.type() == FieldDescriptor::TYPE_STRING;
      if (field.cpp_type() != FieldDescriptor::CPPTYPE_STRING) continue;
      EXPECT_EQ(RequestFields::IsLogged(field), is_text && !left_out.contains(std::string(field.name())))
          << field.full_name();
    }
  };
#define ROW(name, request, ...) check(proto::name, "picket.proto." #request);
#include "common/rpc/methods.def"
}

TEST_F(Audit, EachItemOfABatchHasItsOwnLineAndResult) {
  world_.RunFor(1min);
  proto::StatManyRequest names;
  proto::FileBatchRequest files;
  files.mutable_mutation()->set_client(77);
  for (const char* path : {"/", "/missing"}) {
    names.add_paths(path);
    proto::CreateRequest* const file = files.add_reservations();
    file->set_path(path);
    file->set_holder(77);
    file->set_expected_bytes(10);
  }
  ASSERT_EQ(Call(proto::STAT_MANY, names.SerializeAsString()), Code::kOk);
  ASSERT_EQ(Call(proto::FILE_BATCH, files.SerializeAsString()), Code::kOk);
  EXPECT_THAT(Lines(master()), ElementsAre(HasSubstr(R"("op":"STAT_MANY","path":"/","result":"OK","revision":)"),
                                           HasSubstr(R"("op":"STAT_MANY","path":"/missing","result":"NOT_FOUND")"),
                                           HasSubstr(R"("op":"RESERVE_FILE","path":"/","result":"SKIPPED")"),
                                           HasSubstr(R"("op":"RESERVE_FILE","path":"/missing","result":"OK")")));
}

TEST_F(Audit, WhatIsNamedByAnInodeIsLoggedWithItsPath) {
  const uint64_t root = Do(fs_->Stat("/")).value().inode();
  const uint64_t directory = Do(fs_->Mkdir("/d", false, 0755)).value().inode();
  ASSERT_TRUE(Do(fs_->WriteFile("/d/f", Buffer::Copy("x"), {})));
  proto::GetFileRequest read;
  read.set_inode(Do(fs_->Stat("/d/f")).value().inode());
  Lines(master());
  ASSERT_TRUE(Do(fs_->Ask<proto::GetFileResponse>(proto::GET_FILE, read)));
  ASSERT_TRUE(Do(fs_->Rename(PathAt(directory, "f"), PathAt(root, "g"), false)));
  ASSERT_TRUE(Do(fs_->Remove(fmt::format("inode:{}", directory), false, true)));
  ASSERT_FALSE(Do(fs_->Stat(PathAt(directory))));
  EXPECT_THAT(Lines(master()), ElementsAre(HasSubstr(R"("op":"GET_FILE","path":"/d/f","inode":)"),
                                           HasSubstr(R"("op":"RENAME","path":"/d/f","to":"/g")"),
                                           HasSubstr(R"("op":"DELETE","path":"/d")"), HasSubstr(PathAt(directory))));
}

TEST_F(Audit, ARefusedClaimIsNotLoggedAsTheUser) {
  proto::XattrRequest request;
  request.set_path("/f");
  request.mutable_xattr()->set_name("user.key");
  request.mutable_xattr()->set_value("confidential");
  request.mutable_caller()->set_user("ann");
  request.mutable_caller()->set_real_user("hive");
  request.mutable_caller()->set_client_address("10.1.2.3");
  request.mutable_caller()->set_authentication(proto::Caller::KERBEROS);
  for (const Role role : {Role::kHost, Role::kUser}) {
    me().identity = std::make_shared<PeerIdentity>(PeerIdentity{.role = role, .name = "unknown"});
    ASSERT_EQ(Call(proto::XATTR, request.SerializeAsString()), Code::kPermissionDenied);
  }
  const auto lines = Lines(master());
  EXPECT_THAT(lines, ElementsAre(HasSubstr(R"("claimed_user":"ann","real_user":"hive","auth":"kerberos",)"
                                           R"("gateway":"unknown","address":"10.1.2.3","via":"node-)"),
                                 HasSubstr(R"("user":"unknown","auth":"certificate","address":"node-)")));
  EXPECT_THAT(lines, testing::Each(HasSubstr(R"("path":"/f","name":"user.key","result":"PERMISSION_DENIED")")));
}

TEST_F(Audit, AChangeIsLoggedAlthoughItsCallerHasGone) {
  ASSERT_TRUE(Do(fs_->Connect()));
  master().disk().faults.hung = true;
  Spawn(fs_->Mkdir("/d", false, 0750));
  world_.RunFor(1s);
  me().Crash(Node::Death::kProcess);
  world_.RunFor(1s);
  master().disk().faults.hung = false;
  EXPECT_THAT(Lines(master()), ElementsAre(HasSubstr(R"("op":"MKDIR","path":"/d","mode":"0750","result":"OK")")));
}

TEST(AuditedFields, TextStaysText) {
  EXPECT_EQ(AuditFields().Text("k", "a\"}\n\\\x1b\xff\u00e9\u2028").json(),
            ",\"k\":\"a\\\"}\\u000a\\\\\\u001b\\\\xff\u00e9\\u2028\"");
  EXPECT_LT(AuditFields().Text("k", std::string(1 << 20, 'x')).json().size(), AuditFields::kMaxTextBytes + 8);
}

TEST_F(Audit, RotationKeepsTheNewestLinesWholeAndInOrder) {
  AuditLog log(me(), {.path = kFile, .rotate_bytes = 4096, .keep = 2});
  WriteNumbers(&log, 1000);
  world_.RunFor(5s);
  me().Crash(Node::Death::kPower);
  me().Start();
  ASSERT_THAT(me().disk().Files(), ElementsAre("/audit", "/audit.1", "/audit.2"));
  int next = 1000;
  for (const std::string& path : me().disk().Files()) {
    EXPECT_LE(me().disk().Contents(path).value().size(), 4096U);
    for (auto lines = Lines(me(), path); !lines.empty(); lines.pop_back()) {
      EXPECT_THAT(lines.back(), testing::MatchesRegex(fmt::format(R"(."time":"[-0-9T:.]+Z","n":{}.)", --next)));
    }
  }
  EXPECT_LT(next, 820);
}

TEST_F(Audit, LinesWaitOutAFullDiskAndTheDroppedOnesAreCounted) {
  ASSERT_TRUE(Do(WriteFileAtomic(&me().fs(), kFile, "{\"torn")));
  AuditLog log(me(), {.path = kFile, .queue_bytes = 10'000});
  me().disk().faults.full = true;
  WriteNumbers(&log, 1000);
  world_.RunFor(5s);
  EXPECT_EQ(CodeOf(log.problem()), Code::kNoSpace);
  me().disk().faults.full = false;
  const auto lines = Lines(me());
  EXPECT_TRUE(log.problem());
  ASSERT_EQ(lines.size() - 2 + log.dropped(), 1000U);
  EXPECT_EQ(lines.front(), "{\"torn");
  EXPECT_THAT(lines.back(), testing::EndsWith(fmt::format(R"("op":"DROPPED","lines":{}}})", log.dropped())));
  WriteNumbers(&log, 1);
  EXPECT_EQ(Lines(me()).size(), 1U);
}

}  // namespace
}  // namespace picket::sim
