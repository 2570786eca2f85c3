# Alerts for Trent. Add this file to rule_files of Prometheus. The job that scrapes the "ops" listeners must be called trent. If it scrapes several
# regions, give the nodes of each region a label region.
# Each alert has its runbook in docs/operations/alerts.md. 'make alerts' runs the tests in alerts_test.yml.
groups:
  - name: trent-nodes
    rules:
      - alert: TrentNodeDown
        expr: up{job="trent"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The node {{ $labels.instance }} does not answer"
          runbook_url: docs/operations/alerts.md#trentnodedown
      - alert: TrentNoLeader
        expr: sum by (region) (trent_raft_is_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The region has no leader: nothing can be changed"
          runbook_url: docs/operations/alerts.md#trentnoleader
      - alert: TrentNodeLags
        expr: max by (region) (trent_raft_commit_index) - on (region) group_right () trent_raft_applied_index > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The node {{ $labels.instance }} is {{ $value | humanize }} changes behind"
          runbook_url: docs/operations/alerts.md#trentnodelags
      - alert: TrentVoterUnreachable
        expr: trent_raft_unreachable_voters > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The node {{ $labels.instance }} cannot reach {{ $value }} of the voters"
          runbook_url: docs/operations/alerts.md#trentvoterunreachable
      - alert: TrentStandbyLags
        expr: trent_standby_lag_seconds > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The standby node {{ $labels.node_name }} at {{ $labels.node_site }} is {{ $value | humanizeDuration }} behind"
          runbook_url: docs/operations/alerts.md#trentstandbylags
      - alert: TrentRaftSnapshotDamaged
        expr: increase(trent_raft_snapshots_damaged_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The node {{ $labels.instance }} found its Raft snapshot damaged"
          runbook_url: docs/operations/alerts.md#trentraftsnapshotdamaged
      - alert: TrentDataVolumeFull
        expr: trent_volume_free_bytes{volume="data"} < 512 * 1024 * 1024
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The data volume of {{ $labels.instance }} is nearly full: the node will refuse writes"
          runbook_url: docs/operations/alerts.md#trentdatavolumefull
      - alert: TrentInodesLow
        expr: trent_volume_free_inodes / trent_volume_inodes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.volume }} volume of {{ $labels.instance }} is running out of inodes"
          runbook_url: docs/operations/alerts.md#trentinodeslow
      - alert: TrentErrors
        expr: sum by (code) (rate(trent_requests_total{code=~"KMSInternalException|InternalFailure|KeyUnavailableException|ServiceUnavailable|DependencyTimeoutException"}[5m])) > 0.1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Clients get {{ $labels.code }} errors"
          runbook_url: docs/operations/alerts.md#trenterrors
      - alert: TrentHSMFails
        expr: sum by (instance, class) (rate(trent_hsm_calls_total{class!~"ok|invalid_input"}[5m])) > 0.1
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "Calls to the HSM of {{ $labels.instance }} fail ({{ $labels.class }})"
          runbook_url: docs/operations/alerts.md#trenthsmfails
      - alert: TrentSealFails
        expr: trent_seal_ok == 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} still serves, but its PIN or seal would not open its HSM at a restart"
          runbook_url: docs/operations/alerts.md#trentsealfails
      - alert: TrentAuditVolumeFull
        expr: trent_audit_red == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The audit volume of {{ $labels.instance }} is nearly full: the node will refuse calls"
          runbook_url: docs/operations/alerts.md#trentauditvolumefull
      - alert: TrentAuditVolumeFills
        expr: predict_linear(trent_audit_free_bytes[6h], 3 * 86400) < 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The audit volume of {{ $labels.instance }} will be full within three days"
          runbook_url: docs/operations/alerts.md#trentauditvolumefills
      - alert: TrentCertificateExpires
        expr: trent_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of listener {{ $labels.listener }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          runbook_url: docs/operations/alerts.md#trentcertificateexpires
      - alert: TrentKMIPCertificateExpires
        expr: min by (region) (trent_kmip_certificate_expiry_timestamp_seconds) - time() < 120 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The region's KMIP certificate expires in {{ $value | humanizeDuration }}"
          runbook_url: docs/operations/alerts.md#trentkmipcertificateexpires
      - alert: TrentClientCertificateExpires
        expr: min by (region, account) (trent_client_certificate_expiry_timestamp_seconds) - time() < 30 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A client certificate of account {{ $labels.account }} expires in {{ $value | humanizeDuration }}"
          runbook_url: docs/operations/alerts.md#trentclientcertificateexpires
      - alert: TrentSnapshotOld
        # For a snapshot each day. Set it to twice the interval in your backup block.
        expr: time() - max by (region) (trent_snapshot_last_success_timestamp_seconds) > 2 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The last good snapshot of the region is {{ $value | humanizeDuration }} old"
          runbook_url: docs/operations/alerts.md#trentsnapshotold
      - alert: TrentBackupFailing
        expr: max by (region) (trent_backup_state{state="failing"}) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "An upload or a verification of the region's backup fails; trent operator status has the error"
          runbook_url: docs/operations/alerts.md#trentbackupfailing
      - alert: TrentBackupNotVerified
        # Not for "unverified": to ship by a command alone is a choice, which the risks list.
        expr: min by (region) (sum without (state) (trent_backup_state{state=~"pending|unknown"})) == 1
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "Nothing shows that the region's backup can be restored"
          runbook_url: docs/operations/alerts.md#trentbackupnotverified
      - alert: TrentBackupStale
        # For continuous backup that is verified hourly. Set it to three times verify_every.
        expr: |
          time() - max by (region) (trent_backup_restorable_timestamp_seconds > 0) > 3 * 3600
            and on (region) count by (region) (trent_backup_covered_timestamp_seconds)
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "The region is known to be restorable only up to {{ $value | humanizeDuration }} ago"
          runbook_url: docs/operations/alerts.md#trentbackupstale
      - alert: TrentBackupBehind
        expr: trent_backup_unshipped_age_seconds > 60
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has not shipped a change that is {{ $value | humanizeDuration }} old"
          runbook_url: docs/operations/alerts.md#trentbackupbehind
      - alert: TrentBackupSilent
        expr: time() - trent_backup_covered_timestamp_seconds > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} ships no segments, not even heartbeats"
          runbook_url: docs/operations/alerts.md#trentbackupsilent
      - alert: TrentBackupGap
        expr: increase(trent_backup_gaps_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The segments of {{ $labels.instance }} have a gap, and begin again with a snapshot"
          runbook_url: docs/operations/alerts.md#trentbackupgap

  - name: trent-keys
    rules:
      - alert: TrentMaterialExpires
        expr: min by (account, key_id) (trent_kms_seconds_until_key_material_expiration) < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "Imported material of key {{ $labels.key_id }} in account {{ $labels.account }} expires in {{ $value | humanizeDuration }}"
          runbook_url: docs/operations/alerts.md#trentmaterialexpires
      - alert: TrentKeyPendingDeletionUsed
        # A series that is new has no increase: its first value counts.
        expr: >-
          sum by (account) (
            (trent_kms_pending_deletion_uses_total unless last_over_time(trent_kms_pending_deletion_uses_total[1d] offset 1h))
            or increase(trent_kms_pending_deletion_uses_total[1h])
          ) > 0
        labels: {severity: critical}
        annotations:
          summary: "Somebody in account {{ $labels.account }} needs a key that is about to be deleted"
          runbook_url: docs/operations/alerts.md#trentkeypendingdeletionused
      - alert: TrentQuotaNear
        expr: >-
          sum by (region, account, quota) (rate(trent_quota_requests_total[5m]))
          / on (region, account, quota) max by (region, account, quota) (trent_quota_limit) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Account {{ $labels.account }} uses {{ $value | humanizePercentage }} of its quota {{ $labels.quota }}"
          runbook_url: docs/operations/alerts.md#trentquotanear

  - name: trent-regions
    rules:
      - alert: TrentRegionUnreachable
        expr: time() - trent_federation_last_contact_timestamp_seconds > 30
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The region {{ $labels.peer }} was last heard from {{ $value | humanizeDuration }} ago"
          runbook_url: docs/operations/alerts.md#trentregionunreachable
      - alert: TrentRegionBehind
        expr: trent_federation_sync_lag_seconds > 10
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Changes of region {{ $labels.peer }} arrive late"
          runbook_url: docs/operations/alerts.md#trentregionbehind
      - alert: TrentIdentitiesStale
        expr: trent_identity_staleness_seconds > 30
        for: 20s
        labels: {severity: warning}
        annotations:
          summary: "The identities on {{ $labels.instance }} are {{ $value | humanizeDuration }} old"
          runbook_url: docs/operations/alerts.md#trentidentitiesstale
      - alert: TrentSyncSlow
        expr: histogram_quantile(0.99, sum by (peer, le) (rate(trent_federation_sync_delay_seconds_bucket[10m]))) > 5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Changes of region {{ $labels.peer }} take {{ $value | humanizeDuration }} to arrive"
          runbook_url: docs/operations/alerts.md#trentsyncslow
      - alert: TrentChangesMissing
        expr: min_over_time(trent_federation_missing_changes[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} changes that region {{ $labels.peer }} reports have not been applied"
          runbook_url: docs/operations/alerts.md#trentchangesmissing
      - alert: TrentChangesUntaken
        expr: trent_federation_untaken_age_seconds > 60
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The region {{ $labels.peer }} lacks changes made here {{ $value | humanizeDuration }} ago"
          runbook_url: docs/operations/alerts.md#trentchangesuntaken
      - alert: TrentForgetUnfinished
        expr: min_over_time(trent_federation_unforgotten[10m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The region {{ $labels.peer }} must still be forgotten in {{ $labels.in }}"
          runbook_url: docs/operations/alerts.md#trentforgetunfinished
      - alert: TrentReplicasWait
        expr: min_over_time(trent_federation_pending_changes[2h]) > 0
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "Changes to shared keys have waited for region {{ $labels.peer }} for hours"
          runbook_url: docs/operations/alerts.md#trentreplicaswait

  - name: trent-key-stores
    rules:
      - alert: TrentXksCertificateExpires
        expr: max by (custom_key_store_id) (trent_kms_xks_proxy_certificate_expiry_timestamp_seconds) - time() < 10 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of the proxy of {{ $labels.custom_key_store_id }} expires in {{ $value | humanizeDuration }}"
          runbook_url: docs/operations/alerts.md#trentxkscertificateexpires
      - alert: TrentXksSlow
        expr: >-
          sum by (custom_key_store_id) (rate(trent_kms_xks_proxy_latency_seconds_sum[5m]))
          / sum by (custom_key_store_id) (rate(trent_kms_xks_proxy_latency_seconds_count[5m])) > 0.2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The proxy of {{ $labels.custom_key_store_id }} takes {{ $value | humanizeDuration }} to answer; above 250 ms its keys fail"
          runbook_url: docs/operations/alerts.md#trentxksslow
      - alert: TrentXksRetryableErrors
        expr: >-
          sum by (custom_key_store_id) (
            (trent_kms_xks_proxy_requests_total{error_type="Retryable"}
              unless last_over_time(trent_kms_xks_proxy_requests_total{error_type="Retryable"}[1d] offset 1m))
            or increase(trent_kms_xks_proxy_requests_total{error_type="Retryable"}[1m])
          ) > 5
        labels: {severity: warning}
        annotations:
          summary: "The proxy of {{ $labels.custom_key_store_id }} fails occasionally"
          runbook_url: docs/operations/alerts.md#trentxksretryableerrors
      - alert: TrentXksErrors
        expr: >-
          sum by (custom_key_store_id) (
            (trent_kms_xks_proxy_requests_total{error_type="Non-retryable"}
              unless last_over_time(trent_kms_xks_proxy_requests_total{error_type="Non-retryable"}[1d] offset 1m))
            or increase(trent_kms_xks_proxy_requests_total{error_type="Non-retryable"}[1m])
          ) > 5
        labels: {severity: critical}
        annotations:
          summary: "The proxy of {{ $labels.custom_key_store_id }} refuses requests"
          runbook_url: docs/operations/alerts.md#trentxkserrors
      - alert: TrentServedSlow
        expr: histogram_quantile(0.99, sum by (le) (rate(trent_served_request_duration_seconds_bucket[5m]))) > 0.035
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "One in a hundred answers to AWS KMS takes longer than {{ $value | humanizeDuration }}"
          runbook_url: docs/operations/alerts.md#trentservedslow
