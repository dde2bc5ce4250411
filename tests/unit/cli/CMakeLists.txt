picket_test(unit_cli
  SOURCES arguments_test.cc commands_test.cc exit_code_test.cc fsck_report_test.cc glob_test.cc local_file_test.cc
          mode_test.cc process_test.cc progress_test.cc remote_path_test.cc text_test.cc value_text_test.cc
  LINK picket_cli)
