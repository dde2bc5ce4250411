picket_test(unit_fragments SOURCES placement_test.cc plan_test.cc LINK picket_master)
