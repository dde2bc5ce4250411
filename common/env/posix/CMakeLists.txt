# The seam's production side: the only place of the product with sockets, files and threads.
picket_library(picket_env_posix
  SOURCES
    asio_impl.cc buffer_pool.cc database_env.cc disk_threads.cc frame_codec.cc log_sink.cc loop.cc os_user.cc posix_env.cc
    posix_file.cc posix_fs.cc send_queue.cc signals.cc solitude.cc splicer.cc tcp_conn.cc tcp_net.cc
    tcp_options.cc thread.cc timer_heap.cc wake.cc worker_pool.cc
    config_file.cc inbound_conns.cc listen.cc resolver.cc
  LINK picket_env Boost::filesystem leveldb::leveldb spdlog::spdlog nlohmann_json::nlohmann_json)
