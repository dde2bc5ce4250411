if(TARGET picket_csi_failover)
  picket_test(unit_csi SOURCES failover_test.cc LINK picket_csi_failover)
endif()
