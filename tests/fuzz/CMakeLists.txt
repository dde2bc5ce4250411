# What is fuzzed, as a library: libFuzzer drives it in the preset `fuzz`, the default suite replays the corpus.
picket_library(picket_fuzz_targets COLD
  SOURCES backup_target.cc disk_targets.cc gateway_targets.cc message_target.cc messages.cc service_targets.cc targets.cc text_targets.cc
    kerberos_targets.cc s3_targets.cc sasl_stream_targets.cc sasl_targets.cc tls_target.cc token_targets.cc wire_targets.cc
  LINK picket_sim_cluster picket_cli picket_env_posix picket_identity picket_security)

picket_test(unit_fuzz_corpus SOURCES corpus_test.cc LINK picket_fuzz_targets)
file(GLOB protos RELATIVE ${PROJECT_SOURCE_DIR}/proto CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/proto/*.proto)
list(REMOVE_ITEM protos etcd.proto)  # compiled without the descriptors that the mutator needs
list(JOIN protos " " protos)
target_compile_definitions(unit_fuzz_corpus PRIVATE
  PICKET_FUZZ_CORPUS="${CMAKE_CURRENT_SOURCE_DIR}/corpus" PICKET_PROTO_FILES="${protos}")

if(PICKET_SANITIZE MATCHES "fuzzer")
  picket_executable(picket-fuzz SOURCES fuzz_main.cc LINK picket_fuzz_targets)
  target_link_options(picket-fuzz PRIVATE -fsanitize=fuzzer)
endif()
