// TCP ports of the loopback interface.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "client/cli/engine/copy/local_file.h"
#include "client/cli/launch/result.h"

namespace picket::cli::dev {

bool IsPortFree(uint16_t port);
// The same, after a moment: a process that was killed is gone before its last thread has closed its sockets.
bool IsPortFreeSoon(uint16_t port);
// Whether a server accepts connections there.
bool IsListening(uint16_t port);
// One that is free and not in `taken`, outside of the range from which the system takes ports for
// outgoing connections: it is still free when the server is started again another day.
DevResult<uint16_t> ChoosePort(const std::set<uint16_t>& taken);

// The response with its status line and headers, as far as it arrives without a pause of a second.
// With `identity`, a PEM file with a key and a certificate, it uses TLS, but does not verify the server.
std::string HttpGet(uint16_t http_port, std::string_view path, const std::string& identity = "");
// The same on a connected socket, with that socket's timeouts.
std::string HttpGetOn(const LocalFd& fd, std::string_view path, const std::string& identity = "");
// As HttpGet, for a POST.
std::string HttpPost(uint16_t http_port, std::string_view path, const std::string& body, const std::string& identity);
// The response to /metrics. It waits longer than HttpGet, because a master may first count its chunks.
std::string GetMetrics(uint16_t http_port);
// Whether the server at that HTTP port answers with 200.
bool IsHealthy(uint16_t http_port, std::string_view path = "/healthz", const std::string& identity = "");

}  // namespace picket::cli::dev
