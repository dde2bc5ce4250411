# The protocol's model. Optimised in every build, as it visits millions of states; so without the precompiled header.
add_executable(picket-model
  cached_reader.cc checks.cc faults.cc files.cc grant.cc lifecycle.cc picket_model.cc quiet.cc recovery.cc replica.cc
  rules.cc world.cc writers.cc
  features/put_model.cc features/record_model.cc features/session_model.cc features/stream_model.cc
  features/group_members.cc features/group_model.cc features/refusal_model.cc features/watch_model.cc
  features/packing_model.cc features/restore_model.cc features/sharing_model.cc features/suspension_model.cc
  features/archive_model.cc features/attachment_model.cc features/coding_model.cc features/lock_model.cc
  features/guard_model.cc features/queue_model.cc features/token_model.cc
  features/holder_model.cc features/name_model.cc features/volume_model.cc
  features/object_model.cc features/order_model.cc features/publish_model.cc)
target_link_libraries(picket-model PRIVATE picket_options CLI11::CLI11)
target_compile_options(picket-model PRIVATE -O2)
picket_unity(picket-model)

# Small bounds, exhaustively: the protocol holds, and without each of its rules something breaks.
set(suite $<TARGET_FILE:picket-model> suite ${CMAKE_CURRENT_SOURCE_DIR}/configurations.txt)
picket_background_test(model_suite model 70 ${suite} --skip group names refusals restore watch)
picket_background_test(Model.Group model 20 ${suite} --only group)
picket_background_test(Model.Names model 20 ${suite} --only names)
picket_background_test(Model.Refusals model 20 ${suite} --only refusals)
picket_background_test(Model.Restore model 20 ${suite} --only restore)
picket_background_test(Model.Watch model 20 ${suite} --only watch)
