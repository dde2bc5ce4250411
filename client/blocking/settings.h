// Where the master is and who asks: from the options, the process's environment, the configuration file
// and the operating system, in this order.
#pragma once

#include "client/core/file_system.h"
#include "common/base/error.h"
#include "common/env/posix/process/os_user.h"
#include "picket/client.h"

namespace picket::client {

inline constexpr uint16_t kDefaultMasterPort = 7400;

// kInvalidArgument, with what to do, when no master is named anywhere, its address or the file is not
// well formed, or a file that was asked for is not there.
picket::Result<FileSystemOptions> ResolveSettings(const Options& options);

// Options::io_threads. kInvalidArgument if it or PICKET_IO_THREADS is not in range, or if
// PICKET_FORCE_IO_THREADS has an unknown value.
picket::Result<size_t> ResolveIoThreads(const Options& options);

// "" if it is not set.
std::string Variable(const char* name);
// Of the `picket lock` commands inside which this process runs, outermost first.
std::vector<std::string> InheritedSequencers();
// The configuration file, which need not exist; "" if there is no place for one.
std::string ConfigFile(const Options& options);

// The library's mode of a new file or directory, as a request carries it.
struct CreationMode {
  // `usual` applies, with kApplyUmask, if none is given. Asking for the umask is slow, so a batch asks once.
  CreationMode(std::optional<uint32_t> given, uint32_t usual, uint32_t umask = OsUmask());

  uint32_t bits;
  uint32_t umasked_bits = 0;
};

}  // namespace picket::client
