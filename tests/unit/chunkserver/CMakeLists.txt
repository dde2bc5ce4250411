picket_test(unit_chunkserver
  SOURCES chain_test.cc clone_crash_test.cc clone_test.cc durability_test.cc fence_test.cc heartbeat_test.cc
          lease_test.cc order_test.cc overwrite_chain_test.cc overwrite_test.cc put_log_test.cc put_test.cc quarantine_test.cc
          record_append_test.cc recovery_order_test.cc
          replica_format_test.cc replica_store_test.cc server_state_test.cc tail_test.cc token_test.cc tombstone_test.cc
  LINK picket_chunkserver picket_sim)
# What a server does for its replicas by itself.
picket_test(unit_chunkserver_upkeep
  SOURCES disks_test.cc scrubber_test.cc
  LINK picket_chunkserver picket_sim)
