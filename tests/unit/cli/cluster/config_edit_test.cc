#include "client/cli/cluster/config_edit.h"

#include <gtest/gtest.h>

namespace picket::cli::setup {
namespace {

TEST(ConfigEdit, ChangesOnlyTheNamedSettings) {
  const std::string text = "# listen = \"x\"\nmaster = [\n  \"a\",\n  \"b\",\n]\n  listen='a:1'\nrack = \"r\" # mine";
  EXPECT_EQ(WithSettings(text, {{"listen", "\"c:1\""}, {"master", "\"c\""}, {"disks", "[]"}}, "f").value_or(""),
            "# listen = \"x\"\nmaster = \"c\"\nlisten = \"c:1\"\nrack = \"r\" # mine\ndisks = []\n");
  EXPECT_FALSE(WithSettings("listen = ", {{"listen", "1"}}, "f"));
  EXPECT_FALSE(WithSettings("[table]\nkey = 1\n", {{"listen", "1"}}, "f"));
}

}  // namespace
}  // namespace picket::cli::setup
