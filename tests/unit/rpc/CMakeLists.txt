picket_test(unit_rpc
  SOURCES bounds_test.cc call_test.cc channel_pool_test.cc connection_test.cc error_proto_test.cc retry_test.cc
          error_text_test.cc server_test.cc soak_test.cc sparse_payload_test.cc transfer_watch_test.cc
          fair_queue_test.cc shared_server_test.cc message_bytes_test.cc
  LINK picket_rpc picket_sim)
