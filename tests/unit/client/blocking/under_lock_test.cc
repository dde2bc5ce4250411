// A client's view under a lock, against a real cluster in this process.
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <thread>

#include "picket/client.h"
#include "tests/unit/client/local_cluster.h"

namespace picket::client {
namespace {

template <class T>
std::string CodeOfCall(const Result<T>& result) {
  return result ? "OK" : result.error().code;
}

TEST(UnderLock, AViewIsFencedAndItsClientIsNot) {
  std::string directory = (std::filesystem::temp_directory_path() / "picket-under-lock-XXXXXX").string();
  ASSERT_NE(mkdtemp(directory.data()), nullptr);
  {
    const LocalCluster cluster(directory, 3);
    auto client = Client::Connect({.master = cluster.address()}).value();
    const auto lock = client->TakeLock("/lock").value();
    auto view = client->UnderLock(lock->sequencer()).value();
    EXPECT_EQ(CodeOfCall(client->UnderLock("no sequencer")), "TOKEN_FORGED");

    std::thread beside([&] { EXPECT_EQ(CodeOfCall(client->WriteFile("/beside", "fine")), "OK"); });
    EXPECT_EQ(CodeOfCall(view->WriteFile("/result", "in time")), "OK");
    beside.join();
    const auto writer = view->Append("/result").value();
    ASSERT_TRUE(lock->Release());

    EXPECT_EQ(view->Mkdir("/late", false).error().kind, ErrorKind::kFenced);
    EXPECT_EQ(CodeOfCall(view->MkdirMany({"/a", "/b"}, false).at(1)), "STALE_LOCK");
    EXPECT_EQ(CodeOfCall(view->SetXattr("/result", {"user.a", "1"})), "STALE_LOCK");
    EXPECT_EQ(CodeOfCall(view->TakeSnapshot("/")), "STALE_LOCK");
    EXPECT_EQ(CodeOfCall(view->Symlink("result", "/link")), "STALE_LOCK");
    EXPECT_EQ(CodeOfCall(client->Mkdir("/unfenced", false)), "OK");
    client.reset();
    EXPECT_EQ(view->ReadFile("/result").value(), "in time");
    view.reset();
    EXPECT_EQ(writer->Close().error().kind, ErrorKind::kFenced);
  }
  std::filesystem::remove_all(directory);
}

}  // namespace
}  // namespace picket::client
