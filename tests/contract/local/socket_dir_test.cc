// Which directories may hold local sockets.
#include "common/env/posix/net/socket_dir.h"

#include <gmock/gmock.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

#include "tests/contract/posix_fixture.h"

namespace picket::contract {
namespace {

class SocketDirTest : public testing::Test {
 protected:
  static constexpr uid_t kServer = 64001;
  static constexpr uid_t kStranger = 64002;

  std::string Make(const std::string& name, mode_t mode, uid_t owner = ::geteuid()) {
    std::string path = fixture_.dir(0) + "/" + name;
    EXPECT_TRUE(::mkdir(path.c_str(), 0) == 0 && ::chmod(path.c_str(), mode) == 0);
    EXPECT_EQ(::chown(path.c_str(), owner, static_cast<gid_t>(-1)), 0);
    return path;
  }
  std::string Link(const std::string& name, const std::string& target, uid_t owner = ::geteuid()) {
    std::string path = fixture_.dir(0) + "/" + name;
    std::filesystem::create_symlink(target, path);
    EXPECT_EQ(::lchown(path.c_str(), owner, static_cast<gid_t>(-1)), 0);
    return path;
  }
  static std::string Verdict(const std::string& dir, uid_t user = ::geteuid()) {
    const Status checked = posix::CheckSocketDir(dir, user);
    return checked ? "ok" : checked.error().message;
  }

  PosixFixture fixture_;
};

TEST_F(SocketDirTest, OthersMustNotWriteIt) {
  EXPECT_EQ(Verdict(Make("own", 0755)), "ok");
  for (const mode_t mode : {0775, 0757, 01777}) {
    const std::string dir = Make(std::to_string(mode), mode);
    EXPECT_EQ(Verdict(dir), dir + " is writable by other users");
  }
  EXPECT_EQ(posix::CheckSocketDir(fixture_.dir(0) + "/absent", 0).error().code, Code::kNotFound);
}

TEST_F(SocketDirTest, OthersMustNotReplaceIt) {
  const std::string open = Make("open", 0777);
  const std::string refusal = open + " is writable by other users";
  EXPECT_EQ(Verdict(Make("open/sockets", 0755)), refusal);
  EXPECT_EQ(Verdict(Link("into", "open/sockets")), refusal);
  const std::string own = Make("own", 0755);
  EXPECT_EQ(Verdict(Link("through", Link("open/out", own))), refusal);
  EXPECT_EQ(Verdict(Link("direct", "./own/../own/")), "ok");
  Make("sticky", 01777);
  EXPECT_EQ(Verdict(Make("sticky/sockets", 0755)), "ok");
}

TEST_F(SocketDirTest, OnlyRootAndTheUserChooseItsOwner) {
  if (::geteuid() != 0) GTEST_SKIP() << "needs root";
  EXPECT_EQ(Verdict(Make("as_in_run", 0755, kServer), kStranger), "ok");
  Make("sticky", 01777);
  const std::string squatted = Make("sticky/squatted", 0755, kStranger);
  EXPECT_EQ(Verdict(squatted, kServer), squatted + " belongs to another user");
  EXPECT_EQ(Verdict(squatted, kStranger), "ok");
  const std::string home = Make("home", 0755, kStranger);
  const std::string planted = Link("sticky/planted", home, kStranger);
  EXPECT_EQ(Verdict(planted, kServer), planted + " belongs to another user");
  EXPECT_EQ(Verdict(Make("home/sockets", 0755, kServer), kServer), home + " belongs to another user");
}

}  // namespace
}  // namespace picket::contract
