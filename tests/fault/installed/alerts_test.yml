# For `promtool test rules`. The job picket-good stays just inside every threshold and must raise nothing.
rule_files: [../../../deploy/monitoring/alerts.yml]
evaluation_interval: 1m
tests:
  - name: thresholds of single processes
    interval: 1m
    input_series:
      - {series: 'up{job="picket-good", instance="m"}', values: 1x70}
      - {series: 'picket_metadata_revision{job="picket-good", instance="m"}', values: 1+1x70}
      - {series: 'picket_healthy{job="picket-good", instance="m"}', values: 1x70}
      - {series: 'picket_healthy{job="picket-good", instance="standby"}', values: 1x70}
      - {series: 'picket_certificate_days_left{job="picket-good", instance="m"}', values: 30x70}
      - {series: 'process_open_fds{job="picket-good", instance="m"}', values: 40x70}
      - {series: 'process_max_fds{job="picket-good", instance="m"}', values: 100x70}

      # Another program's job is not judged.
      - {series: 'up{job="node", instance="n"}', values: 0x70}
      - {series: 'process_open_fds{job="node", instance="n"}', values: 99x70}
      - {series: 'process_max_fds{job="node", instance="n"}', values: 100x70}

      - {series: 'up{job="picket-down", instance="m"}', values: 0x70}

      - {series: 'up{job="picket-bad", instance="m"}', values: 1x70}
      - {series: 'picket_metadata_revision{job="picket-bad", instance="m"}', values: 1x70}
      - {series: 'picket_healthy{job="picket-bad", instance="m"}', values: 0x70}
      - {series: 'picket_healthy{job="picket-bad", instance="standby"}', values: 1x70}
      - {series: 'picket_healthy{job="picket-bad", instance="c1"}', values: 0x70}
      - {series: 'picket_healthy{job="picket-bad", instance="c2"}', values: 1x70}
      - {series: 'picket_check_failures{job="picket-bad", instance="m", check="chunks_readable"}', values: 7x70}
      - {series: 'picket_certificate_days_left{job="picket-bad", instance="m"}', values: 29x70}
      - {series: 'process_open_fds{job="picket-bad", instance="m"}', values: 41x70}
      - {series: 'process_max_fds{job="picket-bad", instance="m"}', values: 100x70}
    alert_rule_test:
      - alertname: PicketChunksUnreadable
        eval_time: 4m
      - alertname: PicketChunksUnreadable
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: picket-bad, severity: critical}
            exp_annotations:
              summary: "Unreadable chunks in picket-bad: 7."
              remedy: Bring back the servers or disks that held the replicas. Restore what is lost with 'picket chunk mend', or delete the files, also from snapshots and the trash.
              action: Run `picket fsck /`.
    promql_expr_test:
      - expr: count by (alertname, job, instance) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="PicketNoActiveMaster", job="picket-down"}', value: 1}
          - {labels: '{alertname="PicketScrapeFailing", job="picket-down", instance="m"}', value: 1}
          - {labels: '{alertname="PicketMasterUnhealthy", job="picket-bad", instance="m"}', value: 1}
          - {labels: '{alertname="PicketChunksUnreadable", job="picket-bad"}', value: 1}
          - {labels: '{alertname="PicketServerUnhealthy", job="picket-bad", instance="c1"}', value: 1}
          - {labels: '{alertname="PicketCertificateExpiring", job="picket-bad", instance="m"}', value: 1}
          - {labels: '{alertname="PicketDescriptorsLow", job="picket-bad", instance="m"}', value: 1}

  - name: a fail-over and the restart of a single master raise nothing
    interval: 1m
    input_series:
      - {series: 'up{job="picket", instance="a"}', values: 1 1 0 1x20}
      - {series: 'up{job="picket", instance="b"}', values: 1x23}
      - {series: 'picket_metadata_revision{job="picket", instance="a"}', values: 1 2 stale}
      - {series: 'picket_metadata_revision{job="picket", instance="b"}', values: _ _ _ 3+1x20}
      - {series: 'up{job="picket-single", instance="m"}', values: 1 1 0 1x20}
      - {series: 'picket_metadata_revision{job="picket-single", instance="m"}', values: 1 2 stale 3+1x20}
      - {series: 'picket_healthy{job="picket-single", instance="m"}', values: 1 1 stale 0 0 1x18}
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[20m])
        eval_time: 20m

  - name: a margin that has fallen to nothing, and one that never was more
    interval: 1m
    input_series:
      - {series: 'picket_margin{job="picket", instance="m", level="rack"}', values: 1x2 0x18}
      - {series: 'picket_margin{job="picket", instance="m", level="host"}', values: 0x20}
      - {series: 'picket_check_failures{job="picket", instance="m", check="placement"}', values: 1x20}
      - {series: 'picket_margin{job="picket-setrep", instance="m", level="server"}', values: 2x2 0x18}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="PicketMarginLost", job="picket", level="rack"}', value: 1}

  - name: alerts about one server keep the labels of its target
    interval: 1m
    input_series:
      - {series: 'picket_check_failures{job="picket", instance="m", site="a", check="metadata_writable"}', values: 1x20}
      - {series: 'picket_check_failures{job="picket", instance="m", site="a", check="metadata_space"}', values: 1x20}
      - {series: 'picket_check_failures{job="picket", instance="m", site="a", check="etcd_space"}', values: 1x20}
      - {series: 'picket_check_failures{job="picket", instance="m", site="a", check="certificates"}', values: 1x20}
      - {series: 'picket_certificate_days_left{job="picket", instance="c", site="b"}', values: 29x20}
      - {series: 'picket_check_failures{job="picket-own", instance="m", check="certificates"}', values: 0x20}
      - {series: 'picket_certificate_days_left{job="picket-own", instance="standby"}', values: 6x20}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="PicketMetadataReadOnly", job="picket", instance="m", site="a"}', value: 1}
          - {labels: '{alertname="PicketMetadataDiskLow", job="picket", instance="m", site="a"}', value: 1}
          - {labels: '{alertname="PicketEtcdFilling", job="picket", instance="m", site="a"}', value: 1}
          - {labels: '{alertname="PicketCertificateExpiring", job="picket", instance="c", site="b"}', value: 1}
          - {labels: '{alertname="PicketCertificateExpiring", job="picket-own", instance="standby"}', value: 1}
