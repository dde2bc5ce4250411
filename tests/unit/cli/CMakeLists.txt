file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cc)
picket_test(unit_cli SOURCES ${sources} LINK picket_cli)
