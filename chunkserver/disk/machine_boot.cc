#include "chunkserver/disk/machine_boot.h"

namespace picket::cs {

Task<std::string> ReadMachineBoot(Fs* fs) {
  auto file = co_await fs->Open("/proc/sys/kernel/random/boot_id", OpenMode::kReadOnly);
  if (!file) co_return "";
  Buffer text = Buffer::Allocate(kMachineBootMax);
  auto n = co_await (*file)->ReadAt(0, text);
  if (!n) co_return "";
  const std::string_view line = text.view().substr(0, *n);
  co_return std::string(line.substr(0, line.find('\n')));
}

}  // namespace picket::cs
