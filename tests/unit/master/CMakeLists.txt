file(GLOB_RECURSE unit_master_sources CONFIGURE_DEPENDS *.cc)
picket_test(unit_master SOURCES ${unit_master_sources} LINK picket_master picket_client_core picket_sim)
