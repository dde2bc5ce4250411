// One step of a job through the C++ library, with default options. Content passes through standard input and output.
//
//   library-client write|replace|upload|mkdir|lock|list|read|delete PATH
//   library-client rename|copy PATH TARGET
//
// $LATER_UMASK, in octal, becomes the umask once the client has connected.
#include <sys/stat.h>

#include <array>
#include <cstdlib>
#include <iostream>
#include <iterator>
#include <string>
#include <vector>

#include "picket/client.h"

namespace {

using picket::client::Client;
using picket::client::FileStatus;
using picket::client::Result;

template <class T>
Result<> WithoutValue(const Result<T>& result) {
  if (!result) return std::unexpected(result.error());
  return {};
}

Result<> Write(Client& client, const std::string& path, bool overwrite) {
  const auto writer = client.Create(path, {.overwrite = overwrite});
  if (!writer) return std::unexpected(writer.error());
  std::array<char, 65536> buffer{};
  while (std::cin.read(buffer.data(), buffer.size()).gcount() > 0) {
    if (auto written = (*writer)->Write(buffer.data(), static_cast<size_t>(std::cin.gcount())); !written) {
      return written;
    }
  }
  return WithoutValue((*writer)->Close());
}

Result<> Run(const std::string& step, const std::string& path, const std::string& target) {
  const auto connected = Client::Connect();
  if (!connected) return std::unexpected(connected.error());
  Client& client = **connected;
  if (const char* const mask = std::getenv("LATER_UMASK")) umask(static_cast<mode_t>(std::stoul(mask, nullptr, 8)));
  if (step == "write" || step == "replace") return Write(client, path, step == "replace");
  if (step == "upload") {
    const std::string content(std::istreambuf_iterator<char>(std::cin), {});
    return WithoutValue(client.WriteFile(path, content, {.overwrite = true, .parents = true}));
  }
  if (step == "mkdir") return WithoutValue(client.Mkdir(path, /*parents=*/false));
  if (step == "lock") {
    const auto lock = client.TakeLock(path);
    if (!lock) return std::unexpected(lock.error());
    return (*lock)->Release();
  }
  if (step == "copy") return WithoutValue(client.ReflinkFiles({{.source = path, .target = target}}).front());
  if (step == "rename") return client.Rename(path, target);
  if (step == "list")
    return client.ForEachEntry(path, [](const FileStatus& entry) { std::cout << entry.path << '\n'; });
  if (step == "delete") return WithoutValue(client.Remove(path, /*recursive=*/false));
  const auto content = client.ReadFile(path);
  if (content) std::cout << *content;
  return WithoutValue(content);
}

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() < 2) return 2;
  const auto done = Run(words[0], words[1], words.back());
  if (!done) std::cerr << done.error().ToString() << '\n';
  return done ? 0 : 1;
}
