#include "client/cli/fs/mode.h"

#include <gtest/gtest.h>

#include <string_view>

namespace picket::cli {
namespace {

uint32_t Applied(std::string_view text, uint32_t mode, bool directory = false) {
  const auto change = ModeChange::Parse(text);
  EXPECT_TRUE(change) << text;
  return change ? change->Apply(mode, directory, 022) : 0;
}

TEST(Mode, Octal) {
  EXPECT_EQ(Applied("750", 0644), 0750u);
  EXPECT_EQ(Applied("1777", 0), 01777u);
  EXPECT_EQ(Applied("0", 0777), 0u);
}

TEST(Mode, Symbolic) {
  EXPECT_EQ(Applied("u+x", 0644), 0744u);
  EXPECT_EQ(Applied("g+s", 0755), 02755u);
  EXPECT_EQ(Applied("u-s", 06755), 02755u);
  EXPECT_EQ(Applied("go-r", 0644), 0600u);
  EXPECT_EQ(Applied("a=r", 0777), 0444u);
  EXPECT_EQ(Applied("u=rwx,g=rx,o=", 0), 0750u);
  EXPECT_EQ(Applied("g=u", 0640), 0660u);
  EXPECT_EQ(Applied("+t", 0755), 01755u);
  EXPECT_EQ(Applied("-t", 01755), 0755u);
}

TEST(Mode, XIsForWhatCanBeEntered) {
  EXPECT_EQ(Applied("a+X", 0644), 0644u);
  EXPECT_EQ(Applied("a+X", 0644, true), 0755u);
  EXPECT_EQ(Applied("a+X", 0744), 0755u);
}

TEST(Mode, WithoutAClassTheUmaskCounts) {
  EXPECT_EQ(Applied("+w", 0444), 0644u);
  EXPECT_EQ(Applied("a+w", 0444), 0666u);
}

TEST(Mode, WhatIsNone) {
  for (const char* text : {"", "8", "77777", "u", "u+q", "rwx", "u+x,", "+rw-x"}) EXPECT_FALSE(ModeChange::Parse(text)) << text;
}

}  // namespace
}  // namespace picket::cli
