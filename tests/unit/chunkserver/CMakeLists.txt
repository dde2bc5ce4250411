file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cc)
file(GLOB maintenance CONFIGURE_DEPENDS maintenance/*.cc)
file(GLOB coding CONFIGURE_DEPENDS coding/*.cc)
list(REMOVE_ITEM sources ${maintenance} ${coding})
picket_test(unit_chunkserver SOURCES ${sources} LINK picket_chunkserver picket_sim)
# What a server does for its replicas by itself.
picket_test(unit_chunkserver_upkeep SOURCES ${maintenance} LINK picket_chunkserver picket_sim)
picket_test(unit_chunkserver_coding SOURCES ${coding} LINK picket_chunkserver picket_sim)
