picket_test(unit_base
  SOURCES coding_test.cc crc32c_test.cc error_test.cc ids_test.cc piece_crcs_test.cc record_frame_test.cc rng_test.cc
          encodings_test.cc etcd_version_test.cc printable_test.cc
  LINK picket_base picket_env)  # g++ emits the coroutines of the precompiled header, even unused ones
picket_test(unit_obs
  SOURCES config_input_test.cc config_test.cc metrics_test.cc nearest_test.cc text_input_test.cc toml_test.cc units_test.cc
  LINK picket_obs picket_metrics)
picket_test(unit_identity
  SOURCES cluster_secret_test.cc data_dir_test.cc token_signer_test.cc
  LINK picket_identity picket_sim)
picket_test(unit_resource_limits SOURCES resource_limits_test.cc LINK picket_env_posix)
picket_test(unit_storage SOURCES storage_test.cc LINK picket_env_posix)

picket_executable(daemon_example COLD SOURCES daemon_example.cc LINK picket_daemon)
add_test(NAME unit_daemon
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/daemon_test.py $<TARGET_FILE:daemon_example>)
set_tests_properties(unit_daemon PROPERTIES LABELS unit COST ${cost_of_unit})
