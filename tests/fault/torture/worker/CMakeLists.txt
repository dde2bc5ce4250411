# One client of a cluster under torture, on the public library only.
set(model ${PROJECT_SOURCE_DIR}/tests/sim/checkers/interface)
picket_executable(picket-torture-worker COLD
  SOURCES
    contest.cc counter.cc final.cc history.cc labelled.cc main.cc names.cc namespace_storm.cc overwrite.cc pace.cc
    greedy.cc guarded.cc readers.cc records.cc scan.cc sequential.cc snapshots.cc steps.cc workload.cc
    interface_rounds.cc interface_steps.cc ${model}_history.cc ${model}_model.cc ${model}_plan.cc
  LINK picket_client fmt::fmt nlohmann_json::nlohmann_json CLI11::CLI11)
