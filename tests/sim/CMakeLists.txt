# The simulator: what unit tests of the roles run on.
picket_library(picket_sim
  SOURCES world.cc event_text.cc node.cc inode.cc disk.cc fs.cc net.cc leveldb_env.cc
  LINK picket_env picket_base leveldb::leveldb)

picket_test(sim_self
  SOURCES world_test.cc disk_test.cc net_test.cc leveldb_test.cc
  LINK picket_sim)

# Whole clusters of the real roles on it, with workloads, faults and checkers.
picket_library(picket_sim_cluster
  SOURCES
    byte_model.cc cell_history.cc cluster.cc contest.cc convergence.cc disk_replicas.cc explain.cc fault_script.cc isolated.cc
    late_requests.cc ledger.cc linearizable.cc marks.cc name_history.cc namespace_mix.cc namespace_model.cc operator.cc protocol_checker.cc
    record_append.cc request_facts.cc run.cc scenario.cc seeds.cc selection.cc settings.cc shadow_fence.cc
    shared_bytes.cc shared_names.cc shrink.cc snapshots.cc together.cc workload.cc write_read.cc
  LINK picket_sim picket_master picket_chunkserver picket_client_core)
set_source_files_properties(selection.cc PROPERTIES
  COMPILE_DEFINITIONS "PICKET_SCENARIOS=\"${CMAKE_CURRENT_SOURCE_DIR}/scenarios\"")

picket_executable(picket-sim SOURCES picket_sim.cc LINK picket_sim_cluster CLI11::CLI11 picket_mutation_switch)

picket_test(sim_cluster
  SOURCES
    between_sets_test.cc checker_test.cc cluster_test.cc convergence_test.cc copies_test.cc damage_test.cc
    deletions_test.cc directories_test.cc durable_test.cc failure_modes_test.cc findings_test.cc flush_test.cc
    open_chunks_test.cc
    keys_test.cc ledger_test.cc lies_test.cc linearizable_test.cc lost_history_test.cc many_names_test.cc
    metadata_test.cc names_test.cc
    operators_test.cc order_fence_test.cc packet_fence_test.cc readers_test.cc records_test.cc recovery_findings_test.cc
    repair_test.cc reports_test.cc reservations_test.cc restarts_test.cc scenario_test.cc scene.cc sessions_test.cc
    silence_test.cc small_file_power_test.cc small_file_test.cc snapshot_test.cc users_test.cc volatile_grantor_test.cc
    whole_file_test.cc
  LINK picket_sim_cluster)

# Seeds with faults, each in two processes whose hashes must agree: some always the same, some new with each commit. A
# failure begins with "VIOLATION seed=" and names its replay command. The fixed ones must also take every rare path of
# marks.txt.
add_test(NAME sim_seeds_fixed
  COMMAND picket-sim --seeds 1..150 --twice --marks-required ${CMAKE_CURRENT_SOURCE_DIR}/marks.txt)
add_test(NAME sim_seeds_of_commit
  COMMAND sh -c "\"$<TARGET_FILE:picket-sim>\" --seeds 1..80 --twice --derive \"$(git -C '${CMAKE_SOURCE_DIR}' rev-parse HEAD 2>/dev/null || echo unknown)\"")
set_tests_properties(sim_seeds_fixed sim_seeds_of_commit PROPERTIES TIMEOUT 1800 PROCESSORS 2)

file(GLOB scenarios CONFIGURE_DEPENDS scenarios/*.scenario)
foreach(scenario ${scenarios})
  get_filename_component(name ${scenario} NAME_WE)
  add_test(NAME sim_scenario.${name} COMMAND picket-sim --scenario ${name} --seeds 1..6)
  set_tests_properties(sim_scenario.${name} PROPERTIES TIMEOUT 1800)
endforeach()

# Runs that once broke something, as written by picket-sim shrink.
file(GLOB regressions CONFIGURE_DEPENDS regressions/*.script)
foreach(script ${regressions})
  get_filename_component(name ${script} NAME_WE)
  add_test(NAME sim_regression.${name} COMMAND picket-sim --script ${script})
endforeach()
