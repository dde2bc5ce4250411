picket_library(picket_rpc
  SOURCES client.cc error_proto.cc listing_pacer.cc known_masters.cc liveness.cc master_channel.cc put_call.cc server.cc
          sparse_payload.cc fair_scheduler.cc request_memory.cc server_dispatch.cc user_accounts.cc user_load.cc
          lifecycle_rules.cc
          message_bytes.cc release_rule.cc
  LINK picket_env picket_obs picket_proto fmt::fmt)

# For the servers.
picket_library(picket_rpc_metrics COLD
  SOURCES stats_metrics.cc
  LINK picket_rpc picket_metrics)
