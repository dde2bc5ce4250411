picket_library(picket_obs COLD
  SOURCES background_tasks.cc bare_size.cc config.cc nearest.cc text_file.cc toml.cc units.cc
  LINK picket_env fmt::fmt tomlplusplus::tomlplusplus)

# For the servers.
picket_library(picket_metrics COLD
  SOURCES metrics.cc
  LINK picket_env ${PROMETHEUS_CORE_LIBRARY})

picket_library(picket_audit SOURCES audit_log.cc LINK picket_obs picket_metrics)
