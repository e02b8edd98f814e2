# Alert rules for Prometheus. They expect a scrape job with the name anwansi.
groups:
  - name: anwansi
    rules:
      - alert: AnwansiDown
        expr: up{job="anwansi"} == 0
        for: 2m
        annotations:
          summary: The node is not running. Its log has the reason.
      - alert: AnwansiNoFinalBlock
        expr: time() - anwansi_chain_head_timestamp_seconds > 60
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
          summary: At the present rate, the disk will be full within two weeks. The setting history.keep_days prunes old blocks.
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
