// The gateways through which HDFS, WebHDFS and S3 clients use a cluster.
#pragma once

#include <string>
#include <vector>

namespace picket::client {

// Addresses are "host:port", with the host that the gateway advertises.
struct GatewayInfo {
  std::string rpc_address;   // Hadoop RPC, for hdfs://
  std::string data_address;  // the data transfer protocol
  std::string http_address;  // WebHDFS, /metrics and /healthz
  std::string rack;          // of the chunkservers on the same host
  bool tls = false;          // WebHDFS needs TLS and a client certificate
  bool hadoop = true;        // Hadoop RPC and the data transfer protocol are served
  std::string ip = {};       // of its host

  // How clients of Hadoop RPC may authenticate.
  bool simple = true;                   // by naming a user; on a secure cluster, only from hadoop_networks
  bool tokens = false;                  // by a delegation token
  std::string kerberos_principal = {};  // by a ticket for this principal; empty without Kerberos

  std::string s3_url = {};                 // such as "https://node1:9878"; empty if S3 is off
  bool s3_own_certificate = false;         // S3 has a certificate that is not from the cluster's CA
  std::vector<std::string> s3_names = {};  // in the certificate of S3
  std::string s3_root = "/";               // the directory of the buckets
};

}  // namespace picket::client
