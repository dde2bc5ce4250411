file(GLOB sources CONFIGURE_DEPENDS *.cc)
picket_test(unit_gateway SOURCES ${sources} LINK picket_gateway picket_sim)
