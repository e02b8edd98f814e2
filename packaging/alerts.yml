# Alert rules for Prometheus. They expect the scrape jobs anwansi for nodes, and anwansi-mirror for mirrors.
groups:
  - name: anwansi
    rules:
      - alert: AnwansiDown
        expr: up{job="anwansi"} == 0
        for: 2m
        annotations:
          summary: The node is not running. Its log has the reason.
      # The age is taken at the scrape. With time(), it would include the wait for the next scrape.
      - alert: AnwansiNoFinalBlock
        expr: timestamp(anwansi_chain_head_timestamp_seconds) - anwansi_chain_head_timestamp_seconds > 60
        for: 1m
        annotations:
          summary: No new final block for a minute, or chain time is catching up. See `anwansi node status`.
      - alert: AnwansiNoSpareValidator
        expr: anwansi_validators_online <= anwansi_validators_quorum
        for: 2m
        annotations:
          summary: The network cannot lose another validator. `anwansi node status` shows which are offline.
      - alert: AnwansiValidatorOffline
        expr: anwansi_validators_online < anwansi_validators
        for: 15m
        annotations:
          summary: A validator is offline. `anwansi node status` shows which one.
      # The next three need rules 7. The label seat is own or other.
      - alert: AnwansiValidatorPassedOver
        expr: anwansi_validators_passed_over > 0
        for: 15m
        annotations:
          summary: A validator's votes never count in the lanes of tables. `anwansi node doctor` shows which one.
      - alert: AnwansiValidatorOutvoted
        expr: increase(anwansi_lane_turns_total{seat="other", outcome="outvoted"}[1h]) > 0
        annotations:
          summary: Another validator signed a result that was not accepted. `anwansi node doctor` shows which one.
      - alert: AnwansiResultDiffers
        expr: increase(anwansi_results_differing_total[1h]) > 0
        annotations:
          summary: This validator's result differs from an accepted one. See `anwansi node doctor`.
      - alert: AnwansiNotSynced
        expr: anwansi_sync_state < 2
        for: 10m
        annotations:
          summary: The node is not catching up with the chain. See `anwansi node status`.
      - alert: AnwansiFewPeers
        expr: sum without (transport) (anwansi_peers) < 2
        for: 5m
        annotations:
          summary: Fewer than two peers are connected. See `anwansi node peers`.
      - alert: AnwansiDiskLow
        expr: anwansi_disk_free_bytes < 5 * 1024 ^ 3
        for: 5m
        annotations:
          summary: Less than 5 GiB are free. At zero the node stops.
      - alert: AnwansiDiskFilling
        expr: anwansi_disk_full_days < 14
        for: 1h
        annotations:
          summary: At the present rate, the disk will be full in {{ $value | printf "%.1f" }} days. To prune old blocks, set or lower history.keep_days.
      - alert: AnwansiRestarts
        expr: changes(anwansi_node_start_time_seconds[1h]) > 3
        annotations:
          summary: The node keeps restarting. Its log has the reason.
      - alert: AnwansiPagesUnderreplicated
        expr: anwansi_table_pages_underreplicated > 0
        for: 30m
        annotations:
          summary: Table pages have too few copies. `anwansi table status` shows which holder lacks them.
      - alert: AnwansiPagesUnavailable
        expr: anwansi_table_pages_unavailable > 0
        for: 10m
        annotations:
          summary: No reachable holder has some table pages. Start the holders, or use `anwansi table restore`.
      - alert: AnwansiPagesDamaged
        expr: increase(anwansi_table_pages_damaged_total[1h]) > 0
        annotations:
          summary: The node found damaged table pages and fetches them again. Check its disk.
      - alert: AnwansiTableSpaceLow
        expr: anwansi_table_space_full_days < 90 or anwansi_table_space_used_bytes > 0.9 * anwansi_table_space_limit_bytes
        for: 15m
        annotations:
          summary: The space for tables is running out. See `anwansi explain TABLES_NEARLY_FULL`.
      - alert: AnwansiOrdersWaiting
        expr: anwansi_table_orders_waiting > 1000 or (anwansi_table_orders_waiting > 0 and sum without (outcome) (rate(anwansi_table_orders_finished_total[5m])) == 0)
        for: 5m
        annotations:
          summary: Orders pile up, or none finishes. `anwansi table status` shows what a table waits for.
      - alert: AnwansiOrdersFailing
        expr: sum without (outcome) (rate(anwansi_table_orders_finished_total{outcome="failed"}[5m])) > 0.1 * sum without (outcome) (rate(anwansi_table_orders_finished_total[5m]))
        for: 10m
        annotations:
          summary: More than a tenth of the orders fail. Their writers get the reasons.
      - alert: AnwansiScheduleStalled
        expr: anwansi_table_schedules_stalled > 0
        for: 5m
        annotations:
          summary: A table's scheduled calls or scans are not running. `anwansi table status` says what they need.
      - alert: AnwansiWritesSlow
        expr: histogram_quantile(0.95, rate(anwansi_table_write_seconds_bucket[5m])) > 10
        for: 10m
        annotations:
          summary: More than 5% of the writes take over 10 seconds. Check the load, and whether a validator is offline.
      # 210,000 tokens pay for about 10,000 writes at the default fee. The forecast extends the last
      # day's mean change in five minutes to a week. It leaves out the largest drop, because one transfer
      # is not a trend.
      - alert: AnwansiBalanceLow
        expr: >-
          anwansi_account_tokens < 210000 or anwansi_account_tokens + 7 * 24 * 12
          * (sum_over_time((anwansi_account_tokens - anwansi_account_tokens offset 5m)[1d:5m])
          - min_over_time((anwansi_account_tokens - anwansi_account_tokens offset 5m)[1d:5m]))
          / (count_over_time((anwansi_account_tokens - anwansi_account_tokens offset 5m)[1d:5m]) - 1) < 0
        for: 30m
        annotations:
          summary: The account {{ $labels.account }} is low on tokens, or will run out within a week. Use `anwansi account send`.
      - alert: AnwansiMirrorBehind
        expr: anwansi_mirror_lag_seconds > 120 or up{job="anwansi-mirror"} == 0
        for: 5m
        annotations:
          summary: The mirror is more than two minutes behind, or is not running. See its output.
