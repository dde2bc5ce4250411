// URIs on the command line: picket: names the master, hdfs: and webhdfs: name a gateway, and file: names a local path.
// The others are recognised to be refused.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "picket/client.h"

namespace picket::cli {

struct Uri {
  std::string scheme;          // in lower case
  std::string_view authority;  // may be empty
  std::string_view path;       // begins with a slash
  bool has_path = false;       // if not, `path` is "/"

  bool is_picket() const { return scheme == "picket"; }
  bool is_gateway() const { return scheme == "hdfs" || scheme == "webhdfs"; }
  bool is_file() const { return scheme == "file"; }
  bool in_store() const { return is_picket() || is_gateway(); }
};

// SCHEME://AUTHORITY/PATH or SCHEME:/PATH, with a scheme as in RFC 3986. nullopt: a plain path.
std::optional<Uri> ParseUri(std::string_view text);

// The path of a file: URI, with percent escapes decoded. nullopt: another kind of text, a host other than localhost,
// or an invalid escape.
std::optional<std::string> LocalPathOfUri(std::string_view text);

// Succeeds if the URI's authority is an address of a running gateway of the cluster that `client` is connected to, or
// a nameservice of $HADOOP_CONF_DIR/hdfs-site.xml that has such an address. Nothing is sent to that address.
client::Result<> CheckOwnGateway(client::Client& client, const Uri& uri);

client::Result<bool> AreSameCluster(client::Client& one, client::Client& other);

// Succeeds if `authority` is the master that `client` is connected to. A different spelling of the address is checked
// by connecting to it with `options`.
client::Result<> CheckSameMaster(client::Client& client, const std::string& authority, client::Options options);

}  // namespace picket::cli
