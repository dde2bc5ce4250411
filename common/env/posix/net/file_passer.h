// Carries the files of a local connection's frames (Frame::file), from the server to the client.
//
// The server's first byte on the connection is a greeting, which brings the client one end of a socket pair. A file
// goes through that pair before its frame is queued, and the frame's head says so. The connection's own bytes thus need
// no ancillary data, and a file that the kernel refuses costs only that file.
#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <memory>

#include "common/env/env.h"
#include "common/env/posix/fd.h"
#include "common/env/posix/loop.h"

namespace picket::posix {

class FilePasser {
 public:
  // It passes nothing. So does one for which either side had no descriptor.
  FilePasser() = default;

  // The server's side of a socket that has just been accepted.
  static FilePasser Greet(int socket);
  // The client's side. kDeadlineExceeded, kConnectionLost.
  static Task<Result<FilePasser>> AwaitGreeting(Env* env, boost::asio::ip::tcp::socket* socket, Nanos timeout);

  // False if the file is not open read-only (I1183), or the client has too many unread. Never waits.
  bool Pass(const File& file) const;
  // The oldest file that was passed. Null if this process had no descriptor for it. Any thread.
  std::shared_ptr<File> Take() const;

 private:
  explicit FilePasser(UniqueFd pair) : pair_(std::move(pair)) {}

  UniqueFd pair_;
};

}  // namespace picket::posix
