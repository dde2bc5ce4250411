// Starts the loop of a client, with the user's credentials for the cluster if there are any.
#pragma once

#include <memory>

#include "client/blocking/loop_thread.h"
#include "picket/client.h"

namespace picket::client {

enum class Contact : uint8_t {
  kIfNeeded,  // a master is asked only to choose among credentials, so none need be running
  kMaster,    // a master has answered; a certificate has been checked, and is kept renewed
};

// kPermissionDenied for credentials that are unusable or refused. Plaintext is never tried after them.
picket::Result<std::shared_ptr<LoopThread>> StartClient(const Options& options, Contact contact);
// The same with settings that the caller has got from ResolveSettings, and adjusted.
picket::Result<std::shared_ptr<LoopThread>> StartClient(const Options& options, const FileSystemOptions& settings,
                                                        Contact contact);
// The first one with exactly the credentials in `directory`, or without any if that is empty.
picket::Result<std::shared_ptr<LoopThread>> StartClientWith(const Options& options, const std::string& directory,
                                                            Contact contact);
// A loop for calls that bring their own addresses and credentials.
picket::Result<std::shared_ptr<LoopThread>> StartLoop(FileSystemOptions settings, const WaitMonitor::Report& on_wait,
                                                      size_t io_threads = 0);

}  // namespace picket::client
