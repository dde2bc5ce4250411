# The suites, written once against EnvFixture …
add_library(picket_contract OBJECT
  env_contract.cc fs_contract.cc net_contract.cc sync_contract.cc)
target_link_libraries(picket_contract PUBLIC picket_options picket_env GTest::gtest GTest::gmock)
target_compile_options(picket_contract PRIVATE -O0)
target_precompile_headers(picket_contract REUSE_FROM picket_test_pch)
picket_unity(picket_contract)

# … and run over each implementation.
picket_test(contract_posix
  SOURCES
    contract_posix.cc database_env_test.cc frame_codec_test.cc lent_payload_test.cc posix_env_test.cc posix_fs_test.cc worker_pool_test.cc
    inbound_conns_test.cc owner_gate_test.cc resolver_test.cc solitude_test.cc tcp_net_test.cc timer_heap_test.cc turns_test.cc
    local/local_socket_test.cc local/net_contract_local.cc local/socket_dir_test.cc
    tls/handshake_test.cc tls/identity_test.cc tls/monitor_gate_test.cc tls/net_contract_tls.cc tls/wire_test.cc
  LINK picket_contract picket_env_posix picket_rpc picket_security)
picket_test(contract_threads SOURCES io_threads_test.cc LINK picket_env_posix picket_security)
picket_test(contract_sim SOURCES sim_fixture.cc LINK picket_contract picket_sim)

picket_test(contract_kv SOURCES etcd_client_test.cc etcd_process.cc etcd_tls_test.cc kv_contract.cc sim_etcd_test.cc
  LINK picket_etcd picket_env_posix picket_security picket_sim)

picket_test(contract_kerberos SOURCES kerberos/gss_test.cc kerberos/name_rules_test.cc kerberos/web_credential_test.cc
  LINK picket_gateway picket_env_gss)
target_compile_definitions(contract_kerberos PRIVATE PICKET_SOURCE_DIR="${PROJECT_SOURCE_DIR}")

picket_test(contract_prefetcher SOURCES prefetcher_test.cc LINK picket_env_posix)
picket_test(contract_gateway_loops SOURCES gateway_loops_test.cc LINK picket_gateway picket_env_posix)
