// Tests a server's directory periodically, so that a disk which has failed is noticed on an idle server too.
//
// A test reads the directory's identity, checks that the file `trial` holds what the last test wrote, and writes and
// syncs that file again. It reads by path and writes to a file that it keeps open, so it also notices when the server's
// open files are no longer those of the directory, as after an unmount or a wipe. Only a fault that two tests in a row
// find counts. A full disk is no fault, nor is a lack of descriptors or memory.
// Runs on one executor.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "common/env/env.h"

namespace picket {

class DirectoryProbe {
 public:
  static constexpr Nanos kPeriod = 10s;
  static constexpr Nanos kHangsAfter = 15s;

  enum class Fault {
    kNone,
    kHangs,       // one call has not returned for `hung_for`
    kUnwritable,  // it can be read
    kUnreadable,
    kGone,  // unmounted, wiped, or replaced by another directory
  };
  struct Finding {
    Fault fault = Fault::kNone;
    std::string why = {};  // "it cannot be written: ..."
    Nanos hung_for{};      // without the time during which the process was paused
    bool skipped = false;  // no fault, but nothing was written either: space, descriptors or memory were lacking
    bool locked = false;   // the fault is that fscrypt lacks the key
  };
  struct Options {
    std::string dir;
    std::string cluster;
    ServerId server;     // none for a master
    std::string needed;  // a name in the directory that must exist
    // Beside `needed`, for each of these some name must contain it. They are files that the server keeps open.
    std::vector<std::string> open_files = {};
  };
  using Report = std::function<void(const Finding&)>;

  // Calls `report` after each test, and every second while a test hangs. The first test is after kPeriod.
  DirectoryProbe(Env& env, Options options, Report report);
  // `report` is not called any more, and may itself destroy the probe. A call to the disk may still be running.
  ~DirectoryProbe();
  DirectoryProbe(const DirectoryProbe&) = delete;
  DirectoryProbe& operator=(const DirectoryProbe&) = delete;

 private:
  struct State;
  std::shared_ptr<State> state_;
};

}  // namespace picket
