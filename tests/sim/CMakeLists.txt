# sim_sources(PREFIX FOLDERS...): sets PREFIX_tests to the *_test.cc of the folders, and PREFIX_sources to the rest.
function(sim_sources prefix)
  list(TRANSFORM ARGN APPEND /*.cc OUTPUT_VARIABLE patterns)
  file(GLOB sources CONFIGURE_DEPENDS ${patterns})
  set(tests ${sources})
  list(FILTER tests INCLUDE REGEX "(_test|/scene)\\.cc$")
  list(FILTER sources EXCLUDE REGEX "(_test|/scene|/picket_sim)\\.cc$")
  set(${prefix}_sources ${sources} PARENT_SCOPE)
  set(${prefix}_tests ${tests} PARENT_SCOPE)
endfunction()

# The simulator: what unit tests of the roles run on.
sim_sources(world world)
picket_library(picket_sim SOURCES ${world_sources} LINK picket_env picket_base leveldb::leveldb)
picket_test(sim_self SOURCES ${world_tests} LINK picket_sim)

# Whole clusters of the real roles on it, with workloads, faults and checkers.
sim_sources(cluster checkers workloads cluster runner fencing durability features group operations)
picket_library(picket_sim_cluster
  SOURCES ${cluster_sources}
  COLD_FOLDERS runner
  LINK picket_sim picket_master picket_chunkserver picket_client_core picket_gateway picket_mount)
# A run spends its time in the roles, so -O2 would cost the build more here than it saves the tests.
if(NOT CMAKE_CXX_FLAGS_RELEASE MATCHES "-O0")  # the precompiled header would not fit
  target_compile_options(picket_sim_cluster PRIVATE $<$<CONFIG:Release>:-O1>)
endif()
target_compile_definitions(picket_sim_cluster_cold PRIVATE "PICKET_SCENARIOS=\"${CMAKE_CURRENT_SOURCE_DIR}/scenarios\"")

picket_executable(picket-sim COLD SOURCES runner/picket_sim.cc LINK picket_sim_cluster CLI11::CLI11 picket_mutation_switch)
picket_test(sim_cluster SOURCES ${cluster_tests} LINK picket_sim_cluster)

# A simulated day takes a minute, so only tests/release runs it.
picket_executable(sim_ageing COLD SOURCES ageing/ageing_test.cc cluster/scene.cc
  LINK picket_sim_cluster GTest::gtest_main picket_mutation_switch)
set_target_properties(sim_ageing PROPERTIES EXCLUDE_FROM_ALL ON)

# Mounts, driven by a model of the kernel.
sim_sources(mount mount)
picket_test(sim_mount SOURCES ${mount_tests} cluster/scene.cc security/scene.cc LINK picket_sim_cluster)

# Clusters whose links or disks are the bottleneck.
sim_sources(network network)
picket_test(sim_network SOURCES ${network_sources} ${network_tests} LINK picket_sim_cluster)

# Clusters whose nodes have identities: roles, users and tokens.
sim_sources(security security)
picket_test(sim_security SOURCES ${security_tests} LINK picket_sim_cluster)
file(GLOB proto_files RELATIVE ${CMAKE_SOURCE_DIR} CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/proto/*.proto)
list(REMOVE_ITEM proto_files proto/etcd.proto)
list(JOIN proto_files " " proto_files)
target_compile_definitions(sim_security PRIVATE "PICKET_PROTO_FILES=\"${proto_files}\"")

# The master's attachments and range locks.
sim_sources(attachments attachments)
picket_test(sim_attachments SOURCES ${attachments_tests} cluster/scene.cc group/scene.cc security/scene.cc LINK picket_sim_cluster)

# Erasure coding.
sim_sources(coding coding)
picket_test(sim_coding SOURCES ${coding_tests} cluster/scene.cc security/scene.cc LINK picket_sim_cluster)

# The master's part of the S3 interface.
sim_sources(s3 s3)
picket_test(sim_s3 SOURCES ${s3_tests} cluster/scene.cc coding/scene.cc LINK picket_sim_cluster)

# The rules that bind all of the master's handlers and tasks.
sim_sources(rules rules)
picket_test(sim_rules SOURCES ${rules_sources} ${rules_tests} cluster/scene.cc security/scene.cc LINK picket_sim_cluster)

sim_sources(guards guards)
picket_test(sim_guards SOURCES ${guards_sources} ${guards_tests} cluster/scene.cc security/scene.cc LINK picket_sim_cluster)

# The master's side of volumes.
sim_sources(volumes volumes)
picket_test(sim_volumes SOURCES ${volumes_sources} ${volumes_tests} cluster/scene.cc security/scene.cc LINK picket_sim_cluster)

# What the status learns of disks and gateways.
sim_sources(status status)
picket_test(sim_status SOURCES ${status_tests} cluster/scene.cc LINK picket_sim_cluster)

# The master's side of name leases.
sim_sources(names names)
picket_test(sim_names SOURCES ${names_tests} ${volumes_sources} cluster/scene.cc security/scene.cc LINK picket_sim_cluster)

# The queue of a lock, and outside tokens.
sim_sources(locks locks)
picket_test(sim_locks SOURCES ${locks_sources} ${locks_tests} cluster/scene.cc LINK picket_sim_cluster)

# Deletion by age under wrong clocks.
sim_sources(clocks clocks)
picket_test(sim_clocks SOURCES ${clocks_tests} cluster/scene.cc LINK picket_sim_cluster)

sim_sources(disaster disaster snapshots)
picket_test(sim_disaster SOURCES ${disaster_tests} cluster/scene.cc LINK picket_sim_cluster)

# Seeds with faults: some always the same, which must also take every rare path of marks.txt, and some new with each
# commit, each in two processes whose hashes must agree. A failure begins with "VIOLATION seed=" and names its replay
# command.
picket_background_test(sim_seeds_fixed seeds 90
  $<TARGET_FILE:picket-sim> --seeds 1..150 --marks-required ${CMAKE_CURRENT_SOURCE_DIR}/marks.txt ${in_the_gate})
set(twice_of_commit
  "\"$<TARGET_FILE:picket-sim>\" --twice --derive \"$(git -C '${CMAKE_SOURCE_DIR}' rev-parse HEAD 2>/dev/null || echo unknown)\"")
picket_background_test(sim_seeds_of_commit seeds 80 sh -c "${twice_of_commit} --seeds 1..20")
picket_background_test(sim_seeds_of_commit.more seeds 80 sh -c "${twice_of_commit} --seeds 21..40" ${in_the_gate})

# The default tier's seeds follow the fixed ones, so that none runs twice.
add_test(NAME sim_seeds_quick COMMAND picket-sim --seeds 151..170)
set_tests_properties(sim_seeds_quick PROPERTIES LABELS "seeds;quick" COST 250 ENVIRONMENT ${test_heap} TIMEOUT ${batch_seconds})

# Each workload across fail-overs, after the six seeds that every scenario gets.
picket_background_test(sim_seeds_group seeds 10 $<TARGET_FILE:picket-sim> --scenario group --seeds 7..14 --twice
  ${in_the_gate})

file(GLOB scenarios CONFIGURE_DEPENDS scenarios/*.scenario)
foreach(scenario ${scenarios})
  get_filename_component(name ${scenario} NAME_WE)
  picket_background_test(sim_scenario.${name} seeds 30 $<TARGET_FILE:picket-sim> --scenario ${name} --seeds 1..1)
  picket_background_test(sim_scenario.${name}.more seeds 30 $<TARGET_FILE:picket-sim> --scenario ${name} --seeds 2..6
    ${in_the_gate})
endforeach()

# Runs that once broke something, as written by picket-sim shrink.
file(GLOB regressions CONFIGURE_DEPENDS regressions/*.script)
foreach(script ${regressions})
  get_filename_component(name ${script} NAME_WE)
  add_test(NAME sim_regression.${name} COMMAND picket-sim --script ${script})
  set_tests_properties(sim_regression.${name} PROPERTIES LABELS sim COST ${cost_of_sim})
endforeach()
