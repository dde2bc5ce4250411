// picket/hadoop.h and the calls of Reader and Writer that it needs, against a real cluster in this process.
#include "picket/hadoop.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <thread>

#include "tests/unit/client/local_cluster.h"

namespace picket::client {
namespace {

TEST(HadoopSession, SharesFilesAndHandlesWithAClient) {
  std::string directory = (std::filesystem::temp_directory_path() / "picket-hadoop-XXXXXX").string();
  ASSERT_NE(mkdtemp(directory.data()), nullptr);
  {
    const LocalCluster cluster(directory, 3);
    const Options options{.master = cluster.address()};
    const auto client = Client::Connect(options).value();
    const auto session = hadoop::Session::Connect({.client = options}).value();
    EXPECT_EQ(session.Open("/log").error().class_name, "java.io.FileNotFoundException");
    EXPECT_EQ(session.Delete("log", false).error().class_name, "org.apache.hadoop.HadoopIllegalArgumentException");

    const std::string content = std::string(1 << 20, 'a') + "tail";
    const auto writer = client->Create("/log", {}).value();
    ASSERT_TRUE(writer->Write(content) && writer->SyncAndPublishLength());
    EXPECT_EQ(session.GetFileInfo("/log").value().value().length, content.size());

    // The reader outlives its session.
    const auto file = hadoop::Session::Connect({.client = options}).value().Open("/log").value();
    std::string read;
    const auto take = [&](std::string_view piece) { read += piece; };
    EXPECT_EQ(file.reader->ReadPiecesAt(1, SIZE_MAX, take).value(), content.size() - 1);
    EXPECT_TRUE(read == content.substr(1));

    // Other writers need not ask for the length. Their sync waits for it only briefly.
    const auto comes_to_list = [&](uint64_t length) {
      for (int attempt = 0; attempt < 600; ++attempt) {
        if (session.GetFileInfo("/native").value().value().length == length) return true;
        std::this_thread::sleep_for(std::chrono::milliseconds(100));
      }
      return false;
    };
    const auto native = client->Create("/native", {}).value();
    EXPECT_TRUE(native->Write("synced") && native->Sync() && comes_to_list(6) && native->Close());
    const auto random = client->OpenForWrite("/native").value();
    EXPECT_TRUE(random->WriteAt(8, "more") && random->Sync() && comes_to_list(12) && random->Close());

    ASSERT_TRUE(session.RecoverLease("/log"));
    EXPECT_TRUE(session.ExceptionOf(writer->Close().error(), "/log").class_name.ends_with(".LeaseExpiredException"));
  }
  std::filesystem::remove_all(directory);
}

}  // namespace
}  // namespace picket::client
