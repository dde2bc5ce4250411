// `restore-cluster`, and what the restored master does (I454 to I458).
#include "common/identity/restore_report_text.h"
#include "common/identity/sequencer_text.h"
#include "proto/attachments.pb.h"
#include "proto/scrub.pb.h"
#include "tests/sim/disaster/disaster_scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;
using testing::SizeIs;

class Disaster : public DisasterScene {
 protected:
  Disaster() {
    StartCluster();
    MakeDirectory("/d");
    Put("/d/f", 3 * kMiB);
    world_.RunFor(1s);
  }
  void ExpectRefusal(ClusterRestoreOptions options, Code code, const std::string& words) {
    const auto refused = TryRestore(std::move(options));
    EXPECT_EQ(CodeOf(refused), code) << Said(refused);
    EXPECT_THAT(Said(refused), HasSubstr(words));
    EXPECT_FALSE(m(2).disk().Exists(kData));
  }
  void DamageLog(size_t server) {
    const std::string log = ArchiveFiles(server, ".log").back();
    ASSERT_TRUE(s(server).disk().FlipBit(log, s(server).disk().Find(log)->size() - 100, 1));
  }
};

TEST_F(Disaster, IsRefusedWhileAMasterRuns) { ExpectRefusal(FromArchive(), Code::kConflict, "still runs"); }

TEST_F(Disaster, IsRefusedWithAChunkserverOfAnEarlierRelease) {  // I1471
  LoseMasters();
  world_.SetTap([old = &s(4)](Node& from, Node&, Frame& frame) {
    const size_t version = &from == old ? frame.header.find(PICKET_VERSION) : std::string::npos;
    if (version != std::string::npos) frame.header.replace(version, 3, "0.6");
    return true;
  });
  ExpectRefusal(FromArchive(), Code::kUnsupported, "upgrade the chunkservers first");
}

// The restore cannot tell such a chunk from one whose commit the archive has just missed.
TEST_F(Disaster, AFailedPutIsKeptInLostAndFoundButAReplacedFileIsNot) {
  Put("/replaced", 1000);
  Put("/replaced", 2000);
  world_.SetTap([](Node&, Node&, Frame& frame) {
    proto::RpcHeader header;
    return !header.ParseFromString(frame.header) || header.method() != proto::COMMIT_FILE;
  });
  ASSERT_FALSE(Do(fs_->WriteFile("/failed", PatternBuffer(1, 0, 3000), {})));
  world_.SetTap({});
  Restore(FromArchive());
  const std::vector<std::string> found = Names("/lost+found");
  ASSERT_EQ(found.size(), 1U);
  EXPECT_EQ(Differs("/lost+found/" + found[0], 3000), "");
}

TEST_F(Disaster, IsRefusedForAnotherClustersServerOrSecret) {
  LoseMasters();
  ClusterRestoreOptions options = FromArchive();
  ClusterSecret other = MintClusterSecret(m(2));
  ASSERT_TRUE(On(m(2), SaveClusterSecret(&m(2).fs(), options.secret = "/other", other)));
  ExpectRefusal(options, Code::kWrongCluster, "belongs to cluster " + secret_.cluster);
  other.cluster = secret_.cluster;
  ASSERT_TRUE(On(m(2), SaveClusterSecret(&m(2).fs(), options.secret = "/forged", other)));
  ExpectRefusal(options, Code::kPermissionDenied, "--secret");
}

TEST_F(Disaster, DamageOnSomeServersIsMadeUpForByTheOthers) {
  LoseMasters();
  const std::vector<size_t> servers = ArchiveServers();
  DamageLog(servers[0]);
  DamageLog(servers[1]);
  for (const size_t server : {servers[1], servers[2]}) {
    ASSERT_TRUE(s(server).disk().FlipBit(ArchiveFiles(server, ".base").back(), 50, 1));
  }
  Restore(FromArchive());
  EXPECT_EQ(Differs("/d/f", 3 * kMiB), "");
  EXPECT_THAT(report_.warnings(), testing::Contains(HasSubstr("damaged")));
}

TEST_F(Disaster, DamageEverywhereNeedsConsent) {
  LoseMasters();
  for (const size_t server : ArchiveServers()) DamageLog(server);
  ExpectRefusal(FromArchive(), Code::kHistoryLost, "--accept-loss");
  ClusterRestoreOptions options = FromArchive();
  options.accept_loss = true;
  Restore(options);
  EXPECT_THAT(report_.warnings(), testing::Contains(HasSubstr("accepted loss")));
}

TEST_F(Disaster, AnOlderArchiveNeedsConsent) {
  const size_t former = ArchiveServers().front();
  Kill(s(former));
  ASSERT_TRUE(Eventually([&] {
    MakeDirectory("/later");
    return ArchiveServers().size() == 3;
  }));
  world_.RunFor(5s);
  LoseMasters();
  for (const size_t server : ArchiveServers()) Kill(s(server));
  StartServer(former);
  ExpectRefusal(FromArchive(former), Code::kHistoryLost, "the archive had revision");
}

TEST_F(Disaster, AnArchiveThatWasBehindNeedsConsent) {
  for (size_t server = 0; server < kServers; ++server) FillWithSpareRoom(server);
  for (int i = 0; i < 200; ++i) MakeDirectory(fmt::format("/later/{}", i));
  world_.RunFor(30s);
  EXPECT_THAT(Findings(), HasSubstr("0 of 3 copies"));
  LoseMasters();
  ExpectRefusal(FromArchive(), Code::kHistoryLost, "the archive was behind");
}

TEST_F(Disaster, AScrubRenewsADamagedArchive) {
  for (const size_t server : ArchiveServers()) {
    ASSERT_TRUE(s(server).disk().FlipBit(ArchiveFiles(server, ".base").back(), 50, 1));
  }
  proto::ScrubRequest scrub;
  scrub.set_now(true);
  ASSERT_TRUE(Do(fs_->admin().Scrub(scrub)));
  world_.RunFor(5s);
  Restore(FromArchive());
  EXPECT_EQ(Differs("/d/f", 3 * kMiB), "");
}

TEST_F(Disaster, ADryRunChangesNothing) {
  LoseMasters();
  ClusterRestoreOptions options = FromArchive();
  options.dry_run = true;
  EXPECT_THAT(TryRestore(options).value_or(""), HasSubstr("with 3 files and directories"));
  EXPECT_FALSE(m(2).disk().Exists(kData));
  StartMaster(0);
  Put("/again", 10);
}

TEST_F(Disaster, ABackupNamesTheServersAndTheArchiveAddsTheRest) {
  BackUp();
  Put("/newer", 1000);
  world_.RunFor(1s);
  for (const size_t server : ArchiveServers()) {
    ASSERT_TRUE(s(server).disk().Unlink(ArchiveFiles(server, ".base").back()));
  }
  ClusterRestoreOptions options = FromBackup();
  options.backup_only = false;
  Restore(options);
  EXPECT_EQ(Differs("/newer", 1000), "");
}

TEST_F(Disaster, AServerThatWasDownIsCalledWhenItReturns) {
  Kill(s(4));
  Restore(FromArchive());
  EXPECT_THAT(report_.absent_servers(), testing::ElementsAre(AddressOf(4).ToString()));
  StartServer(4);
  ExpectHealthy();
}

TEST_F(Disaster, NoWriterOrLockHolderFromBeforeGetsAnythingAccepted) {
  const auto writer = BeginAppend("/d/f", 3 * kMiB, 1000);
  const auto lock = Do(fs_->Lock("/lock", {}));
  ASSERT_TRUE(writer && lock);
  const std::string sequencer = SequencerText((*lock)->sequencer());
  world_.RunFor(1s);
  LoseMasters();
  // The old clients find the new master.
  ASSERT_TRUE(Tool(1, RestoreCluster(&m(1), FromArchive())));
  StartMaster(1);
  ASSERT_TRUE(Eventually([&] {
    return Do(fs_->admin().RestoreStatus()).value_or(proto::RestoreReport()).phase() == proto::RestoreReport::FINISHED;
  }));
  EXPECT_FALSE(Do(writer->Write(PatternBuffer(2, 0, 1000))) && Do(writer->Flush()));
  EXPECT_EQ(Differs("/d/f", (3 * kMiB) + 1000), "");
  const auto fenced = Do(fs_->UnderLock(sequencer));
  EXPECT_FALSE(fenced && Do((*fenced)->Mkdir("/late", false, 0755)));
}

TEST_F(Disaster, TheReportCountsTheMountsThatItEnds) {
  proto::AttachRequest mount;
  mount.set_root("/");
  ASSERT_TRUE(Do(fs_->Change<proto::AttachResponse>(proto::ATTACH, mount)));
  world_.RunFor(1s);
  Restore(FromArchive());
  EXPECT_THAT(DescribeRestore(report_), HasSubstr("Mounts and holders of volumes that were ended: 1 of that revision"));
}

TEST_F(Disaster, TokensThatTheMetadataDoNotKnowAreVoidAndNewOnesAreHigher) {
  BackUp();
  Put("/newer", 1000);
  const auto writer = BeginAppend("/newer", 1000, 1000);
  // Masters that no chunkserver has met.
  for (size_t i = 0; i < kServers; ++i) world_.Cut(s(i), m(0));
  for (size_t i = 0; i < kServers; ++i) world_.Cut(m(0), s(i));
  for (int restarts = 0; restarts < 3; ++restarts) StartMaster(0);
  ASSERT_TRUE(Do(fs_->admin().SetSafeMode(proto::SafeModeRequest::FORCE_EXIT)));
  const auto lost = Do(fs_->Lock("/lock", {}));
  ASSERT_TRUE(writer && lost);
  const proto::Sequencer before = (*lost)->sequencer();
  Restore(FromBackup());
  const auto lock = Do(fs_->Lock("/lock", {}));
  ASSERT_TRUE(lock);
  EXPECT_GT((*lock)->sequencer().generation(), before.generation());
  const auto checked = Do(fs_->CheckSequencer(SequencerText(before)));
  ASSERT_TRUE(checked) << Said(checked);
  EXPECT_EQ(checked->verdict(), proto::CheckSequencerResponse::EXPIRED);
  EXPECT_FALSE(Do(writer->Write(PatternBuffer(2, 0, 1000))) && Do(writer->Flush()));
}

// The tests below restore a backup, so that what follows it is lost for certain.
class OlderBackup : public Disaster {
 protected:
  void AwaitConversion() { world_.RunFor(1min); }
  std::vector<std::string> Found() {
    std::vector<std::string> paths;
    for (const std::string& name : Names("/lost+found")) paths.push_back("/lost+found/" + name);
    return paths;
  }
};

TEST_F(OlderBackup, AFileWithNewerBytesGetsANewTimeAndIsNamed) {
  Put("/d/same", 1000);
  const int64_t changed_ns = Do(fs_->Stat("/d/f"))->mtime_ns();
  const int64_t same_ns = Do(fs_->Stat("/d/same"))->mtime_ns();
  BackUp();
  Append("/d/f", 3 * kMiB, 1000);
  Restore(FromBackup());
  EXPECT_GT(Do(fs_->Stat("/d/f"))->mtime_ns(), changed_ns);
  EXPECT_EQ(Do(fs_->Stat("/d/same"))->mtime_ns(), same_ns);
  EXPECT_THAT(report_.warnings(), testing::Contains(HasSubstr("'/d/f' has newer content")).Times(1));
  EXPECT_THAT(report_.warnings(), testing::Each(testing::Not(HasSubstr("/d/same"))));
}

TEST_F(OlderBackup, ANewerSecretDoesNotGetTheModeOfTheBackup) {
  Put("/d/same", 1000);
  for (const char* path : {"/d/f", "/d/same"}) ASSERT_TRUE(Do(fs_->SetMode(path, 0754)));
  BackUp();
  ASSERT_TRUE(Do(fs_->SetMode("/d/f", 0600)));
  Append("/d/f", 3 * kMiB, 1000);
  Restore(FromBackup());
  EXPECT_EQ(Do(fs_->Stat("/d/f"))->mode(), 0700U);
  EXPECT_EQ(Do(fs_->Stat("/d/same"))->mode(), 0754U);
  EXPECT_THAT(report_.warnings(), testing::Contains(HasSubstr("mode is now 0700 instead of 0754")).Times(1));
}

TEST_F(OlderBackup, ANewerSecretStaysPrivateAfterALaterMasterHasStarted) {
  ASSERT_TRUE(Do(fs_->SetMode("/d/f", 0754)));
  BackUp();
  ASSERT_TRUE(Do(fs_->SetMode("/d/f", 0600)));
  Append("/d/f", 3 * kMiB, 1000);
  Kill(m(0));
  StartMaster(0);
  world_.RunFor(5s);
  LoseMasters();
  for (size_t i = 0; i < servers_.size(); ++i) {  // they forget the revisions of that master
    Kill(s(i));
    StartServer(i);
  }
  Restore(FromBackup());
  EXPECT_EQ(Do(fs_->Stat("/d/f"))->mode(), 0700U);
  EXPECT_GT(report_.seen_revision(), report_.revision());
}

TEST_F(OlderBackup, ANewerSecretStaysPrivateInAFileThatWasOpen) {
  ASSERT_TRUE(Do(fs_->SetMode("/d/f", 0754)));
  const auto writer = BeginAppend("/d/f", 3 * kMiB, 1000);
  BackUp();
  ASSERT_TRUE(Do(fs_->SetMode("/d/f", 0600)));
  ASSERT_TRUE(Do(writer->Write(PatternBuffer(1, (3 * kMiB) + 1000, 1000))) && Do(writer->Flush()));
  Restore(FromBackup());
  world_.RunFor(2min);
  EXPECT_EQ(Differs("/d/f", (3 * kMiB) + 2000), "");
  EXPECT_EQ(Do(fs_->Stat("/d/f"))->mode(), 0700U);
}

TEST_F(OlderBackup, ASnapshotKeepsItsBytes) {
  ASSERT_TRUE(Snapshot(proto::SnapshotRequest::CREATE, "/d", "safe"));
  BackUp();
  Append("/d/f", 3 * kMiB, 1000);
  Restore(FromBackup());
  EXPECT_EQ(Differs("/d/.snapshot/safe/f", 3 * kMiB), "");
  EXPECT_EQ(Differs("/d/f", (3 * kMiB) + 1000), "");
  EXPECT_THAT(Found(), SizeIs(0));
  ExpectHealthy();
}

TEST_F(OlderBackup, ASnapshotWhoseBytesAreGoneIsDamaged) {
  ASSERT_TRUE(Snapshot(proto::SnapshotRequest::CREATE, "/d", "safe"));
  BackUp();
  ASSERT_TRUE(Snapshot(proto::SnapshotRequest::REMOVE, "/d", "safe"));
  const auto writer = Do(fs_->OpenForWrite("/d/f", {}));
  ASSERT_TRUE(writer && Do((*writer)->WriteAt(0, PatternBuffer(2, 0, 100))) && Do((*writer)->Close()));
  Restore(FromBackup());
  EXPECT_FALSE(Do(fs_->ReadFile("/d/.snapshot/safe/f", 4 * kMiB)));
  EXPECT_EQ(report_.missing_chunks(), 1U);
}

TEST_F(OlderBackup, AReplacedFileComesBackFromQuarantineAndItsSuccessorIsFound) {
  BackUp();
  Put("/d/f", 5 * kMiB, 2);
  world_.RunFor(1min);
  Restore(FromBackup());
  EXPECT_EQ(Differs("/d/f", 3 * kMiB), "");
  EXPECT_EQ(report_.unquarantined_chunks(), 2U);
  EXPECT_THAT(report_.reverted_files(), testing::ElementsAre("/d/f"));
  ASSERT_THAT(Found(), SizeIs(1));
  EXPECT_EQ(Differs(Found()[0], 5 * kMiB, 2), "");
  EXPECT_EQ(Do(fs_->Stat("/lost+found")).value().mode(), 0700U);
  ExpectHealthy();
}

TEST_F(OlderBackup, AFileThatWasOpenComesBackFromQuarantine) {
  Put("/d/log", kMiB);
  const auto writer = BeginAppend("/d/log", kMiB, 1000);
  BackUp();
  ASSERT_TRUE(Do(writer->Close()));
  Put("/d/log", 10, 2);
  world_.RunFor(1min);
  Restore(FromBackup());
  EXPECT_EQ(report_.unquarantined_chunks(), 1U);
  EXPECT_EQ(report_.missing_chunks(), 0U);
  EXPECT_EQ(Differs("/d/log", kMiB + 1000), "");
}

TEST_F(OlderBackup, ATruncatedFileEndsWhereItWasCut) {
  BackUp();
  ASSERT_TRUE(Do(fs_->Truncate("/d/f", kMiB + 1, {})));
  world_.RunFor(1min);
  Restore(FromBackup());
  EXPECT_EQ(Differs("/d/f", kMiB + 1), "");
  ExpectHealthy();
}

TEST_F(OlderBackup, AFileThatWasCutAndRefilledIsNoMixOfOldAndNew) {
  BackUp();
  ASSERT_TRUE(Do(fs_->Truncate("/d/f", 1, {})));
  Append("/d/f", 1, (3 * kMiB) + 10);
  world_.RunFor(1min);
  Restore(FromBackup());
  EXPECT_EQ(Differs("/d/f", 2 * kMiB), "");
  ASSERT_THAT(Found(), SizeIs(1));
  EXPECT_THAT(report_.warnings(), testing::Contains(testing::AllOf(HasSubstr("/d/f"), HasSubstr(Found()[0]))));
  ExpectHealthy();
}

TEST_F(OlderBackup, AnAppendToASharedChunkIsKept) {
  ASSERT_TRUE(Do(fs_->Reflink({"/d/f", "/d/copy", {}})));
  BackUp();
  Append("/d/f", 3 * kMiB, 1000);
  Restore(FromBackup());
  EXPECT_EQ(Differs("/d/f", (3 * kMiB) + 1000) + Differs("/d/copy", 3 * kMiB), "");
  ExpectHealthy();
}

TEST_F(OlderBackup, AFileThatWasOpenedAndANewOpenOneKeepWhatWasFlushed) {
  BackUp();
  const auto appender = BeginAppend("/d/f", 3 * kMiB, 1000);
  Put("/newer", 0);
  const auto writer = BeginAppend("/newer", 0, 5000, 2);
  Restore(FromBackup());
  EXPECT_EQ(Differs("/d/f", (3 * kMiB) + 1000), "");
  ASSERT_THAT(Found(), SizeIs(1));
  EXPECT_EQ(Differs(Found()[0], 5000, 2), "");
  ExpectHealthy();
}

TEST_F(OlderBackup, RecoveryWaitsForTheAdoptionOfALaterPipeline) {
  const auto writer = BeginAppend("/d/f", 3 * kMiB, 1000);
  BackUp();
  // One member leaves the pipeline with fewer bytes, and returns.
  const auto has_open_chunk = [&](size_t i) {
    return std::ranges::any_of(s(i).disk().Files(), [&](const std::string& path) {
      return path.ends_with(".data") && s(i).disk().Find(path)->size() == kMiB + 1000;
    });
  };
  size_t member = 0;
  while (!has_open_chunk(member)) ++member;
  s(member).Pause();
  ASSERT_TRUE(Do(writer->Write(PatternBuffer(1, (3 * kMiB) + 1000, 1000))) && Do(writer->Flush()));
  ASSERT_TRUE(Do(writer->Write(PatternBuffer(1, (3 * kMiB) + 2000, 1000))) && Do(writer->Flush()));
  LoseMasters();
  s(member).Resume();
  Restore(FromBackup());
  EXPECT_EQ(Differs("/d/f", (3 * kMiB) + 3000), "");
}

TEST_F(OlderBackup, AnOverwrittenCodedChunkIsNotGuessedIntoItsFile) {
  CodeDirectory("/d");
  Put("/d/f", 2 * kMiB);
  AwaitConversion();
  CodeDirectory("/d", 1h / 1ms);
  ASSERT_GT(Marks("chunk_converted"), 0U);
  BackUp();
  const auto writer = Do(fs_->OpenForWrite("/d/f", {}));
  ASSERT_TRUE(writer && Do((*writer)->WriteAt(0, PatternBuffer(2, 0, 100))) && Do((*writer)->Close()));
  world_.RunFor(1min);
  Restore(FromBackup());
  // Nothing shows where an overwritten copy belongs, so the file gets its old content from quarantine.
  EXPECT_EQ(Differs("/d/f", 2 * kMiB), "");
  EXPECT_THAT(Found(), SizeIs(1));
  ExpectHealthy();
}

// The master dies when a chunk of /d/f has been decoded, but before the copy is recorded.
class AbandonedDecoding : public OlderBackup {
 protected:
  AbandonedDecoding() {
    CodeDirectory("/d");
    CreateFileOptions options;
    options.overwrite = true;
    options.chunk_size = 4 * kMiB;  // so that an append could have continued the chunk
    EXPECT_TRUE(Do(WriteStreamed(fs_.get(), "/d/f", PatternBuffer(1, 0, 3 * kMiB), options)));
    AwaitConversion();
    CodeDirectory("/d", 1h / 1ms);
    options_.gc_settle = 1h;
    StartMaster(0);
    world_.RunFor(15s);
  }
  size_t WholeReplicas() {
    size_t count = 0;
    for (Node* server : servers_) {
      count += std::ranges::count_if(server->disk().Files(), [&](const std::string& path) {
        return path.ends_with(".data") && server->disk().Find(path)->size() == 3 * kMiB;
      });
    }
    return count;
  }
  void Abandon() {
    const size_t before = WholeReplicas();
    proto::CodingRequest request;
    request.set_path("/d");
    request.set_action(proto::CodingRequest::SET);
    ErasureCode{}.CopyTo(request.mutable_policy()->mutable_code());
    ASSERT_TRUE(Do(fs_->Change<proto::CodingResponse>(proto::CODING, request)));
    ASSERT_TRUE(world_.RunUntil([&] { return WholeReplicas() > before + 1; }, 2min));
    Kill(m(0));
    ASSERT_EQ(Marks("coded_chunk_decoded"), 0U);
    world_.RunFor(5s);
  }
  void ExpectNothingFound() {
    EXPECT_EQ(Differs("/d/f", 3 * kMiB), "");
    EXPECT_THAT(Found(), SizeIs(0));
    EXPECT_EQ(report_.adopted_chunks(), 0U);
    EXPECT_THAT(report_.warnings(), testing::Each(testing::Not(HasSubstr("/d/f"))));
    ExpectHealthy();
  }
};

TEST_F(AbandonedDecoding, TheCopyOfACodedChunkIsNoNewerContent) {
  BackUp();
  ASSERT_NO_FATAL_FAILURE(Abandon());
  Restore(FromBackup());
  ExpectNothingFound();
}

TEST_F(AbandonedDecoding, NorIsItAfterAnotherMasterHasDecodedTheChunk) {
  ASSERT_NO_FATAL_FAILURE(Abandon());
  StartMaster(0);
  ASSERT_TRUE(Eventually([this] { return Marks("coded_chunk_decoded") == 1; }));
  BackUp();
  Restore(FromBackup());
  ExpectNothingFound();
}

TEST_F(OlderBackup, ALaterChunkWithEqualBytesIsNoCopy) {
  Put("/equal", 0);
  const auto writer = BeginAppend("/equal", 0, 2 * kMiB);
  ASSERT_TRUE(writer && Do(writer->Write(PatternBuffer(2, 0, 2 * kMiB))) && Do(writer->Flush()));
  BackUp();
  ASSERT_TRUE(Do(writer->Write(PatternBuffer(1, 0, 2 * kMiB))) && Do(writer->Close()));
  Restore(FromBackup());
  ASSERT_THAT(Found(), SizeIs(1));
  EXPECT_EQ(Differs(Found()[0], 2 * kMiB), "");
}

TEST_F(OlderBackup, NewCodedFilesAreFoundWhole) {
  CodeDirectory("/d");
  AwaitConversion();
  BackUp();
  Put("/d/newer", (4 * kMiB) + 1000, 2);
  AwaitConversion();
  Restore(FromBackup());
  ASSERT_THAT(Found(), SizeIs(1));
  EXPECT_EQ(Differs(Found()[0], (4 * kMiB) + 1000, 2), "");
  ExpectHealthy();
}

class WithoutQuarantine : public DisasterScene {
 protected:
  WithoutQuarantine() {
    quarantined_for_ = 2s;
    options_.default_chunk_size = 4 * kMiB;
    StartCluster();
    MakeDirectory("/d");
    Put("/d/f", 3 * kMiB);
  }
};

TEST_F(WithoutQuarantine, AnAppendToACodedFileIsKept) {
  CodeDirectory("/d");
  world_.RunFor(1min);
  ASSERT_EQ(Marks("chunk_converted"), 1U);
  CodeDirectory("/d", 1h / 1ms);
  BackUp();
  Append("/d/f", 3 * kMiB, 1000);
  world_.RunFor(1min);
  Restore(FromBackup());
  EXPECT_EQ(Differs("/d/f", (3 * kMiB) + 1000), "");
  ExpectHealthy();
}

TEST_F(WithoutQuarantine, RepairResumesAlthoughChunksAreMissingForGood) {
  BackUp();
  ASSERT_TRUE(Do(fs_->Remove("/d/f", false, /*skip_trash=*/true)));
  world_.RunFor(1min);
  Restore(FromBackup());
  EXPECT_THAT(report_.damaged_files(), testing::ElementsAre("/d/f"));
  world_.RunFor(5s);
  EXPECT_THAT(Findings(), testing::Not(HasSubstr("safe_mode")));
}

}  // namespace
}  // namespace picket::sim
