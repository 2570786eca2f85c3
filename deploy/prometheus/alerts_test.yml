# Tests of alerts.yml: promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: a healthy region of three nodes raises nothing
    interval: 1m
    input_series:
      - {series: 'up{job="trent",instance="n1"}', values: '1x180'}
      - {series: 'up{job="trent",instance="n2"}', values: '1x20 0 1x160'} # a restart
      - {series: 'trent_raft_is_leader{instance="n1"}', values: '1x20 0x160'}
      - {series: 'trent_raft_is_leader{instance="n2"}', values: '0x20 0 1x160'}
      - {series: 'trent_raft_commit_index{instance="n1"}', values: '0+500x180'}
      - {series: 'trent_raft_applied_index{instance="n1"}', values: '0+500x180'}
      - {series: 'trent_raft_applied_index{instance="n2"}', values: '0+499x180'}
      - {series: 'trent_requests_total{operation="Encrypt",code="OK"}', values: '0+9000x180'}
      - {series: 'trent_requests_total{operation="Encrypt",code="KeyUnavailableException"}', values: '0x20 3x160'}
      - {series: 'trent_hsm_calls_total{instance="n1",method="Encrypt",class="ok"}', values: '0+9000x180'}
      - {series: 'trent_hsm_calls_total{instance="n1",method="Encrypt",class="invalid_input"}', values: '0+900x180'}
      - {series: 'trent_seal_ok{instance="n1"}', values: '1 0x5 1x180'}
      - {series: 'trent_audit_red{instance="n1"}', values: '0x180'}
      - {series: 'trent_audit_free_bytes{instance="n1"}', values: '90000000000-100000x180'}
      - {series: 'trent_certificate_expiry_timestamp_seconds{instance="n1",listener="api"}', values: '1728000x180'}
      - {series: 'trent_kmip_certificate_expiry_timestamp_seconds{instance="n1"}', values: '10454400x180'}
      - {series: 'trent_client_certificate_expiry_timestamp_seconds{instance="n1",account="111122223333"}', values: '2678400x180'}
      - {series: 'trent_snapshot_last_success_timestamp_seconds{instance="n1"}', values: '0x180'}
      - {series: 'trent_kms_seconds_until_key_material_expiration{account="111122223333",key_id="k"}', values: '8640000-60x180'}
      - {series: 'trent_quota_requests_total{account="111122223333",quota="q",outcome="granted"}', values: '0+600x180'}
      - {series: 'trent_quota_limit{account="111122223333",quota="q"}', values: '100x180'}
      - {series: 'trent_federation_last_contact_timestamp_seconds{peer="eu-west-1"}', values: '0+60x180'}
      - {series: 'trent_federation_sync_lag_seconds{peer="eu-west-1"}', values: '1x180'}
      - {series: 'trent_identity_staleness_seconds{instance="n1"}', values: '2x180'}
      - {series: 'trent_federation_sync_delay_seconds_bucket{peer="eu-west-1",le="0.1"}', values: '0+60x180'}
      - {series: 'trent_federation_sync_delay_seconds_bucket{peer="eu-west-1",le="+Inf"}', values: '0+60x180'}
      - {series: 'trent_federation_missing_changes{peer="eu-west-1"}', values: '0 3 0 1x3 0x180'}
      - {series: 'trent_federation_untaken_age_seconds{peer="eu-west-1"}', values: '0 1 0x180'}
      - {series: 'trent_federation_unforgotten{peer="us-east-1",in="eu-west-1"}', values: '0 1x3 0x180'}
      - {series: 'trent_federation_pending_changes{peer="eu-west-1"}', values: '0 2x5 0x180'}
      - {series: 'trent_kms_xks_proxy_certificate_expiry_timestamp_seconds{custom_key_store_id="cks-1",certificate_name="xks"}', values: '7776000x180'}
      - {series: 'trent_kms_xks_proxy_latency_seconds_sum{custom_key_store_id="cks-1"}', values: '0+0.6x180'}
      - {series: 'trent_kms_xks_proxy_latency_seconds_count{custom_key_store_id="cks-1"}', values: '0+60x180'}
      - {series: 'trent_kms_xks_proxy_requests_total{custom_key_store_id="cks-1",error_type="N/A"}', values: '0+60x180'}
      - {series: 'trent_kms_xks_proxy_requests_total{custom_key_store_id="cks-1",error_type="Retryable"}', values: '0x20 2x160'}
      - {series: 'trent_served_request_duration_seconds_bucket{store="aws",le="0.025"}', values: '0+60x180'}
      - {series: 'trent_served_request_duration_seconds_bucket{store="aws",le="+Inf"}', values: '0+60x180'}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"}) or vector(0)', eval_time: 10m, exp_samples: [{value: 0}]}
      - {expr: 'count(ALERTS{alertstate="firing"}) or vector(0)', eval_time: 22m, exp_samples: [{value: 0}]}
      - {expr: 'count(ALERTS{alertstate="firing"}) or vector(0)', eval_time: 3h, exp_samples: [{value: 0}]}

  - name: a backup is verified, fails, cannot be verified, or falls behind
    interval: 1m
    input_series:
      # One upload fails, and a node restarts.
      - {series: 'trent_backup_state{region="good",instance="a1",state="failing"}', values: '0x20 1 0x280'}
      - {series: 'trent_backup_state{region="good",instance="a1",state="pending"}', values: '0x40 1x5 0x260'}
      - {series: 'trent_backup_restorable_timestamp_seconds{region="good",instance="a1"}', values: '1+60x300'}
      - {series: 'trent_backup_covered_timestamp_seconds{region="good",instance="a1"}', values: '0+60x300'}
      - {series: 'trent_backup_state{region="refused",instance="b1",state="failing"}', values: '1x300'}
      - {series: 'trent_backup_restorable_timestamp_seconds{region="refused",instance="b1"}', values: '1x300'}
      - {series: 'trent_backup_covered_timestamp_seconds{region="refused",instance="b1"}', values: '0+60x300'}
      - {series: 'trent_backup_state{region="write-only",instance="c1",state="unknown"}', values: '1x300'}
      - {series: 'trent_backup_state{region="write-only",instance="c1",state="pending"}', values: '0x300'}
      - {series: 'trent_backup_restorable_timestamp_seconds{region="write-only",instance="c1"}', values: '0x300'}
      - {series: 'trent_backup_covered_timestamp_seconds{region="write-only",instance="c1"}', values: '0+60x300'}
      - {series: 'trent_backup_state{region="command",instance="e1",state="unverified"}', values: '1x300'}
      - {series: 'trent_backup_state{region="command",instance="e1",state="unknown"}', values: '0x300'}
      # Without segments, a backup is as old as its last snapshot.
      - {series: 'trent_backup_restorable_timestamp_seconds{region="snapshots",instance="d1"}', values: '1x300'}
    promql_expr_test:
      - expr: 'count by (alertname, region) (max_over_time(ALERTS{alertstate="firing"}[6m]))'
        eval_time: 6m
        exp_samples: [{labels: '{alertname="TrentBackupFailing",region="refused"}', value: 1}]
      - expr: 'count by (alertname, region) (max_over_time(ALERTS{alertstate="firing"}[4h]))'
        eval_time: 4h
        exp_samples:
          - {labels: '{alertname="TrentBackupFailing",region="refused"}', value: 1}
          - {labels: '{alertname="TrentBackupStale",region="refused"}', value: 1}
          - {labels: '{alertname="TrentBackupNotVerified",region="write-only"}', value: 1}

  - name: regions are not compared with each other
    interval: 1m
    input_series:
      - {series: 'trent_raft_is_leader{region="eu-west-1",instance="a1"}', values: '1x60'}
      - {series: 'trent_raft_is_leader{region="eu-central-1",instance="b1"}', values: '0x60'}
      - {series: 'trent_raft_commit_index{region="eu-west-1",instance="a1"}', values: '900000x60'}
      - {series: 'trent_raft_applied_index{region="eu-west-1",instance="a1"}', values: '900000x60'}
      - {series: 'trent_raft_commit_index{region="eu-central-1",instance="b1"}', values: '50x60'}
      - {series: 'trent_raft_applied_index{region="eu-central-1",instance="b1"}', values: '50x60'}
      - {series: 'trent_quota_requests_total{region="eu-west-1",account="111122223333",quota="q",outcome="granted"}', values: '0+3000x60'}
      - {series: 'trent_quota_requests_total{region="eu-central-1",account="111122223333",quota="q",outcome="granted"}', values: '0+3000x60'}
      - {series: 'trent_quota_limit{region="eu-west-1",account="111122223333",quota="q"}', values: '100x60'}
      - {series: 'trent_quota_limit{region="eu-central-1",account="111122223333",quota="q"}', values: '100x60'}
    promql_expr_test:
      - expr: 'count by (alertname, region) (ALERTS{alertstate="firing"})'
        eval_time: 1h
        exp_samples: [{labels: '{alertname="TrentNoLeader",region="eu-central-1"}', value: 1}]

  - name: everything is wrong
    interval: 1m
    input_series:
      - {series: 'up{job="trent",instance="n1"}', values: '0x120'}
      - {series: 'trent_raft_is_leader{instance="n2"}', values: '0x120'}
      - {series: 'trent_raft_commit_index{instance="n1"}', values: '20000x120'}
      - {series: 'trent_raft_applied_index{instance="n2"}', values: '5x120'}
      - {series: 'trent_requests_total{operation="Encrypt",code="KeyUnavailableException"}', values: '0+60x120'}
      - {series: 'trent_hsm_calls_total{instance="n1",method="Encrypt",class="unavailable"}', values: '0+60x120'}
      - {series: 'trent_seal_ok{instance="n1"}', values: '0x120'}
      - {series: 'trent_audit_red{instance="n1"}', values: '1x120'}
      - {series: 'trent_raft_unreachable_voters{instance="n2"}', values: '1x120'}
      - {series: 'trent_standby_lag_seconds{instance="n1",node_name="kms4",node_site="dc2"}', values: '0+60x120'}
      - {series: 'trent_raft_snapshots_damaged_total{instance="n2"}', values: '0x100 1x20'}
      - {series: 'trent_volume_free_bytes{instance="n1",volume="data"}', values: '200000000x120'}
      - {series: 'trent_volume_free_inodes{instance="n1",volume="data"}', values: '900x120'}
      - {series: 'trent_volume_inodes{instance="n1",volume="data"}', values: '65536x120'}
      - {series: 'trent_audit_free_bytes{instance="n1"}', values: '9000000000-4000000x120'}
      - {series: 'trent_certificate_expiry_timestamp_seconds{instance="n1",listener="api"}', values: '432000x120'}
      - {series: 'trent_kmip_certificate_expiry_timestamp_seconds{instance="n1"}', values: '10281600x120'}
      - {series: 'trent_client_certificate_expiry_timestamp_seconds{instance="n1",account="111122223333"}', values: '2505600x120'}
      - {series: 'trent_snapshot_last_success_timestamp_seconds{instance="n1"}', values: '-200000x120'}
      - {series: 'trent_backup_unshipped_age_seconds{instance="n1"}', values: '0+60x120'}
      - {series: 'trent_backup_covered_timestamp_seconds{instance="n1"}', values: '0x120'}
      - {series: 'trent_backup_gaps_total{instance="n1"}', values: '0x100 1x20'}
      - {series: 'trent_kms_seconds_until_key_material_expiration{account="111122223333",key_id="k"}', values: '864000x120'}
      - {series: 'trent_kms_pending_deletion_uses_total{account="111122223333",instance="n1"}', values: '0+1x120'}
      - {series: 'trent_quota_requests_total{account="111122223333",quota="q",outcome="granted"}', values: '0+5400x120'}
      - {series: 'trent_quota_limit{account="111122223333",quota="q"}', values: '100x120'}
      - {series: 'trent_federation_last_contact_timestamp_seconds{peer="eu-west-1"}', values: '0x120'}
      - {series: 'trent_federation_sync_lag_seconds{peer="eu-west-1"}', values: '100x120'}
      - {series: 'trent_identity_staleness_seconds{instance="n1"}', values: '60x120'}
      - {series: 'trent_federation_sync_delay_seconds_bucket{peer="eu-west-1",le="10"}', values: '0x120'}
      - {series: 'trent_federation_sync_delay_seconds_bucket{peer="eu-west-1",le="30"}', values: '0+60x120'}
      - {series: 'trent_federation_sync_delay_seconds_bucket{peer="eu-west-1",le="+Inf"}', values: '0+60x120'}
      - {series: 'trent_federation_missing_changes{peer="eu-west-1"}', values: '3x120'}
      - {series: 'trent_federation_untaken_age_seconds{peer="eu-west-1"}', values: '100+60x120'}
      - {series: 'trent_federation_unforgotten{peer="us-east-1",in="eu-west-1"}', values: '1x120'}
      - {series: 'trent_federation_pending_changes{peer="eu-west-1"}', values: '2x300'}
      - {series: 'trent_kms_xks_proxy_certificate_expiry_timestamp_seconds{custom_key_store_id="cks-1",certificate_name="xks"}', values: '432000x120'}
      - {series: 'trent_kms_xks_proxy_latency_seconds_sum{custom_key_store_id="cks-1"}', values: '0+14x120'}
      - {series: 'trent_kms_xks_proxy_latency_seconds_count{custom_key_store_id="cks-1"}', values: '0+60x120'}
      - {series: 'trent_kms_xks_proxy_requests_total{custom_key_store_id="cks-1",error_type="Retryable"}', values: '0+60x120'}
      - {series: 'trent_kms_xks_proxy_requests_total{custom_key_store_id="cks-1",error_type="Non-retryable"}', values: '0+60x120'}
      - {series: 'trent_served_request_duration_seconds_bucket{store="aws",le="0.05"}', values: '0x120'}
      - {series: 'trent_served_request_duration_seconds_bucket{store="aws",le="0.1"}', values: '0+60x120'}
      - {series: 'trent_served_request_duration_seconds_bucket{store="aws",le="+Inf"}', values: '0+60x120'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="TrentNodeDown"}', value: 1}
          - {labels: '{alertname="TrentNoLeader"}', value: 1}
          - {labels: '{alertname="TrentNodeLags"}', value: 1}
          - {labels: '{alertname="TrentVoterUnreachable"}', value: 1}
          - {labels: '{alertname="TrentStandbyLags"}', value: 1}
          - {labels: '{alertname="TrentRaftSnapshotDamaged"}', value: 1}
          - {labels: '{alertname="TrentDataVolumeFull"}', value: 1}
          - {labels: '{alertname="TrentInodesLow"}', value: 1}
          - {labels: '{alertname="TrentErrors"}', value: 1}
          - {labels: '{alertname="TrentHSMFails"}', value: 1}
          - {labels: '{alertname="TrentSealFails"}', value: 1}
          - {labels: '{alertname="TrentAuditVolumeFull"}', value: 1}
          - {labels: '{alertname="TrentAuditVolumeFills"}', value: 1}
          - {labels: '{alertname="TrentCertificateExpires"}', value: 1}
          - {labels: '{alertname="TrentKMIPCertificateExpires"}', value: 1}
          - {labels: '{alertname="TrentClientCertificateExpires"}', value: 1}
          - {labels: '{alertname="TrentSnapshotOld"}', value: 1}
          - {labels: '{alertname="TrentBackupBehind"}', value: 1}
          - {labels: '{alertname="TrentBackupSilent"}', value: 1}
          - {labels: '{alertname="TrentBackupGap"}', value: 1}
          - {labels: '{alertname="TrentMaterialExpires"}', value: 1}
          - {labels: '{alertname="TrentKeyPendingDeletionUsed"}', value: 1}
          - {labels: '{alertname="TrentQuotaNear"}', value: 1}
          - {labels: '{alertname="TrentRegionUnreachable"}', value: 1}
          - {labels: '{alertname="TrentRegionBehind"}', value: 1}
          - {labels: '{alertname="TrentIdentitiesStale"}', value: 1}
          - {labels: '{alertname="TrentSyncSlow"}', value: 1}
          - {labels: '{alertname="TrentChangesMissing"}', value: 1}
          - {labels: '{alertname="TrentChangesUntaken"}', value: 1}
          - {labels: '{alertname="TrentForgetUnfinished"}', value: 1}
          - {labels: '{alertname="TrentReplicasWait"}', value: 1}
          - {labels: '{alertname="TrentXksCertificateExpires"}', value: 1}
          - {labels: '{alertname="TrentXksSlow"}', value: 1}
          - {labels: '{alertname="TrentXksRetryableErrors"}', value: 1}
          - {labels: '{alertname="TrentXksErrors"}', value: 1}
          - {labels: '{alertname="TrentServedSlow"}', value: 1}
