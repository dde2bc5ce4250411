picket_library(picket_sequencer
  SOURCES fenced_credential.cc sequencer_text.cc
  LINK picket_base picket_proto)

picket_library(picket_identity
  SOURCES aead.cc archive_name.cc cluster_secret.cc data_dir.cc directory_probe.cc encryption_watch.cc
    restore_report_text.cc server_proof.cc token_signer.cc
  LINK picket_env picket_obs picket_sequencer OpenSSL::Crypto fmt::fmt)
