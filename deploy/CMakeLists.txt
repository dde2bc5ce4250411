# What is installed beside the programs.
install(FILES man/picket.1 man/picket-torture.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES man/picket-master.8 man/picket-chunkserver.8 man/picket-gateway.8 man/picket-mount.8
        DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)
install(FILES completion/picket DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions)
install(FILES config/master.toml config/chunkserver.toml config/gateway.toml config/client.toml
        DESTINATION ${CMAKE_INSTALL_DATADIR}/picket/config)
# Not left to the installation, which may run as root.
file(MAKE_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/systemd)
foreach(unit picket-master.service picket-chunkserver@.service picket-gateway.service picket-etcd.service
             picket-mirror@.service)
  # The units contain absolute paths, and `cmake --install --prefix` chooses the prefix after configuration.
  install(CODE "
    set(CMAKE_INSTALL_BINDIR \"${CMAKE_INSTALL_BINDIR}\")
    set(CMAKE_INSTALL_LIBDIR \"${CMAKE_INSTALL_LIBDIR}\")
    set(CMAKE_INSTALL_SYSCONFDIR \"${CMAKE_INSTALL_SYSCONFDIR}\")
    include(GNUInstallDirs)
    configure_file(\"${CMAKE_CURRENT_SOURCE_DIR}/systemd/${unit}.in\" \"${CMAKE_CURRENT_BINARY_DIR}/systemd/${unit}\" @ONLY)")
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/systemd/${unit} DESTINATION lib/systemd/system)
endforeach()
install(FILES systemd/sysusers.conf DESTINATION lib/sysusers.d RENAME picket.conf)
install(FILES systemd/tmpfiles.conf DESTINATION lib/tmpfiles.d RENAME picket.conf)
# monitoring/ has links to these, because Helm warns of links in a chart.
install(FILES kubernetes/chart/files/alerts.yml kubernetes/chart/files/dashboard.json
  DESTINATION ${CMAKE_INSTALL_DATADIR}/picket/monitoring)
install(FILES systemd/postgresql-on-volume.service DESTINATION ${CMAKE_INSTALL_DATADIR}/picket/examples)
