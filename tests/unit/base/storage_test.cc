// The detection of LUKS, on prepared trees that are laid out like sysfs.
#include "common/env/posix/disk/storage.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

namespace picket::posix {
namespace {

namespace fs = std::filesystem;

class SysTree : public testing::Test {
 protected:
  void SetUp() override {
    std::string name = testing::TempDir() + "sys-XXXXXX";
    ASSERT_NE(mkdtemp(name.data()), nullptr);
    root_ = name;
    Device("sda");
    Device("sdb");
    Partition("sda/sda1");
  }
  void TearDown() override { fs::remove_all(root_); }

  void Device(const std::string& name, const std::string& uuid = "", const std::vector<std::string>& slaves = {}) {
    fs::create_directories(root_ / name / "slaves");
    for (const fs::path slave : slaves) fs::create_symlink("../.." / slave, root_ / name / "slaves" / slave.filename());
    if (uuid.empty()) return;
    fs::create_directory(root_ / name / "dm");
    std::ofstream(root_ / name / "dm/uuid") << uuid << "\n";
  }
  void Partition(const std::string& name) {
    fs::create_directories(root_ / name);
    std::ofstream(root_ / name / "partition") << "1\n";
  }
  // Through a link, as in /sys/dev/block.
  Encryption Of(const std::string& name) {
    fs::remove(root_ / "253:0");
    fs::create_symlink(name, root_ / "253:0");
    return EncryptionOfDevice(root_ / "253:0");
  }

  fs::path root_;
};

TEST_F(SysTree, PlainDisksAreNotEncrypted) {
  Device("lv", "LVM-abc", {"sda/sda1", "sdb"});
  for (const char* name : {"sdb", "sda/sda1", "lv"}) EXPECT_EQ(Of(name), Encryption::kNone) << name;
}

TEST_F(SysTree, LuksIsFoundAboveAndBelowOtherLayers) {
  Device("a", "CRYPT-LUKS2-0123-a", {"sda/sda1"});
  Device("b", "CRYPT-LUKS1-4567-b", {"sdb"});
  Device("md0", "", {"a", "b"});
  Partition("md0/md0p1");
  Device("lv", "LVM-abc", {"md0/md0p1"});
  for (const char* name : {"a", "md0", "md0/md0p1", "lv"}) EXPECT_EQ(Of(name), Encryption::kLuks) << name;
}

TEST_F(SysTree, EveryWayDownMustMeetLuks) {
  Device("a", "CRYPT-LUKS2-0123-a", {"sda/sda1"});
  Device("cached", "LVM-abc", {"a", "sdb"});
  Device("broken", "LVM-def", {"a", "absent"});
  EXPECT_EQ(Of("cached"), Encryption::kNone);
  EXPECT_EQ(Of("broken"), Encryption::kUnknown);
}

TEST_F(SysTree, WhatCannotBeJudgedIsUnknown) {
  Device("plain", "CRYPT-PLAIN-swap", {"sdb"});
  Device("circle", "", {"circle"});
  for (const char* name : {"plain", "circle", "absent"}) EXPECT_EQ(Of(name), Encryption::kUnknown) << name;
}

TEST_F(SysTree, EveryDeviceOfABtrfsCounts) {
  Device("a", "CRYPT-LUKS2-0123-a", {"sda/sda1"});
  const fs::path devices = root_ / "devices";
  EXPECT_EQ(EncryptionOfDevicesIn(devices), Encryption::kUnknown);
  fs::create_directory(devices);
  EXPECT_EQ(EncryptionOfDevicesIn(devices), Encryption::kUnknown);
  fs::create_symlink("../a", devices / "a");
  EXPECT_EQ(EncryptionOfDevicesIn(devices), Encryption::kLuks);
  fs::create_symlink("../sdb", devices / "sdb");
  EXPECT_EQ(EncryptionOfDevicesIn(devices), Encryption::kNone);
}

TEST_F(SysTree, APathThatDoesNotExistYetIsOnItsParentsFileSystem) {
  const StorageInfo here = InspectStorageOf(root_).value();
  EXPECT_NE(here.file_system, 0U);
  EXPECT_EQ(InspectStorageOf(root_ / "not/yet").value().file_system, here.file_system);
  const StorageInfo proc = InspectStorageOf("/proc").value();
  EXPECT_NE(proc.file_system, here.file_system);
  EXPECT_EQ(proc.encryption, Encryption::kUnknown);
}

}  // namespace
}  // namespace picket::posix
