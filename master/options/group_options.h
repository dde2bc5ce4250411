// The settings of a member of a group of masters.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/env/kv.h"

namespace picket {

class EtcdAdmin;

struct GroupOptions {
  std::vector<Endpoint> etcd;  // empty: a single master
  KvFactory connect;
  bool etcd_tls = false;          // `connect` uses TLS with a client certificate
  std::string etcd_ca = {};       // PEM: what `connect` trusts
  Nanos lease_duration = 2s;      // a standby takes over when the journal has not changed for this long
  Nanos renew_deadline = 1500ms;  // the active master serves for this long after it sent its last confirmed write
  Nanos retry_period = 250ms;     // between two renewals of an idle master
  bool strict_reads = false;      // every response waits for a write to etcd that was sent after it was computed
  uint64_t etcd_quota = uint64_t{2} << 30;
  uint64_t trim_bytes = 8 << 20;  // the journal is trimmed whenever it has grown by this much
  Nanos member_patience = 10min;  // a silent member holds trimming back for this long

  std::function<std::unique_ptr<EtcdAdmin>(Env&)> etcd_admin = {};  // null: etcd's members are not watched
  std::shared_ptr<TlsCredentials> etcd_credentials = {};            // what new connections to etcd use
  bool etcd_managed = false;    // Picket issues etcd's certificates, and adds and removes its members
  std::string etcd_flags = {};  // for advice: what names this etcd to a command, each flag after a space
};

// For a renew_deadline that was not set: a longer lease alone would not let the active master wait longer for etcd.
void FitRenewDeadline(GroupOptions* options);
// kInvalidArgument unless the three times leave room for retries and for clocks that differ in rate.
Status CheckGroupTimes(const GroupOptions& options);

}  // namespace picket
