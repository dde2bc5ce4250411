#include "client/cli/locks/mounts.h"

#include <fmt/format.h>

#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "common/base/number.h"
#include "picket/mounts.h"

namespace picket::cli {
namespace {

// "3.17" as in the table, or the number in JSON. 0 if it is neither.
uint64_t ParseAttachment(std::string_view text) {
  const size_t dot = text.find('.');
  if (dot == std::string_view::npos) return ParseNumber<uint64_t>(text).value_or(0);
  const auto epoch = ParseNumber<uint32_t>(text.substr(0, dot));
  const auto counter = ParseNumber<uint32_t>(text.substr(dot + 1));
  return epoch && counter ? uint64_t{*epoch} << 32 | *counter : 0;
}

}  // namespace

int RunLeaseMounts(Context& context, const std::vector<std::string>& words) {
  if (!words.empty()) return context.UsageError("mounts: it takes no arguments");
  const auto mounts = client::ListMounts(context.ClientOptions());
  if (!mounts) return context.FinishWith("", mounts.error());
  using enum Table::Align;
  Table table({{"ATTACHMENT", kRight},
               {"STATE"},
               {"RENEWED", kRight},
               {"SESSIONS", kRight},
               {"LOCKS", kRight},
               {"KEPT", kRight},
               {"USER"},
               {"ADDRESS"},
               {"ROOT"},
               {"MOUNT POINT"}});
  Json list = Json::array();
  const Output& out = context.out;
  for (const client::MountInfo& mount : *mounts) {
    const char* const state = mount.ending ? "ending" : "live";
    table.Add({TokenText(mount.attachment), state,
               fmt::format("{:.1f} s ago", static_cast<double>(mount.renewed_ms_ago) / 1000),
               std::to_string(mount.sessions), std::to_string(mount.locks), std::to_string(mount.kept_files),
               out.Name(mount.principal), out.Name(mount.address), out.Name(mount.root), out.Name(mount.mount_point)});
    list.push_back({{"attachment", mount.attachment},
                    {"state", state},
                    {"user", mount.principal},
                    {"address", mount.address},
                    {"root", mount.root},
                    {"mount_point", mount.mount_point},
                    {"renewed_ms_ago", mount.renewed_ms_ago},
                    {"sessions", mount.sessions},
                    {"locks", mount.locks},
                    {"kept_files", mount.kept_files}});
  }
  if (context.options.json) {
    context.out.PrintJson({{"mounts", std::move(list)}});
  } else if (!mounts->empty()) {
    context.out.Write(table.Render());
  }
  return context.Finish();
}

int RunLeaseDetach(Context& context, const std::vector<std::string>& words) {
  const uint64_t attachment = words.size() == 1 ? ParseAttachment(words.front()) : 0;
  if (attachment == 0)
    return context.UsageError("detach: give one attachment, such as 3.17, from: picket lease mounts");
  if (const auto detached = client::DetachMount(context.ClientOptions(), attachment); !detached) {
    context.Fail("", detached.error());
  } else if (context.options.json) {
    context.out.PrintJson({{"attachment", attachment}});
  } else {
    context.out.Print("Attachment {} has ended; its locks are freed once its files are recovered\n",
                      TokenText(attachment));
  }
  return context.Finish();
}

}  // namespace picket::cli
