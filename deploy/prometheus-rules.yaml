# Alerts for Prometheus. The nodes of each cluster need a scrape job of their own.
groups:
  - name: hearsay
    rules:
      - alert: HearsayClusterDown
        # The other alerts need a node that reports. This one also works if the targets vanish, as pods do.
        expr: group by (job) (last_over_time(hearsay_joined[1d])) unless group by (job) (hearsay_joined)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.job }} answers Prometheus"
          description: Start the nodes. If they run, check their metrics address and the network from Prometheus.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayMetricsAbsent
        # For nodes that have never answered, and for an outage that outlasts the day of HearsayClusterDown.
        expr: absent(hearsay_joined)
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: Prometheus has no metrics of any hearsay node
          description: Start the nodes with a metrics address, and check the scrape job.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayNodeAlone
        expr: hearsay_joined == 0 or hearsay_isolated == 1 or hearsay_findings{kind="alone"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has not joined its cluster, or no other member answers it"
          description: Run "hearsay doctor" on that node, and then on a seed, which names the cause if it rejects the node.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayViewNotCurrent
        expr: hearsay_view_freshness{freshness!="current"} == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The view of {{ $labels.instance }} is {{ $labels.freshness }}, so it serves stale data or none"
          description: Run "hearsay doctor" on that node. It names the missing members, and the command to use if they are down.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsaySplit
        expr: max by (job) (hearsay_findings{kind="split"}) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The network of {{ $labels.job }} is probably partitioned"
          description: Run "hearsay doctor" to list the other side. Repair the network, and do not forget members that still run.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayQuorumUnavailable
        expr: hearsay_library_value{library="quorum",name="has_lease"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no lease from the quorum, so it neither leads nor holds shards"
          description: Run "hearsay quorum status" on that node. It names the missing voters, and the remedy.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayQuorumConflict
        # During a partition, only Prometheus can see both groups.
        expr: >-
          max by (job) (hearsay_findings{kind="quorum_conflict"}) > 0
          or sum by (job) (hearsay_library_value{library="quorum",name="is_leader"}) > 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has two quorums, so a lock can have two holders"
          description: Repair any partition. Then run "hearsay doctor", which names the members to stop.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayQuorumDegraded
        expr: max by (job) (hearsay_findings{kind="quorum_degraded"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The quorum of {{ $labels.job }} lacks a voter, so another failure can stop it"
          description: Run "hearsay quorum status". Start the missing voter, or another candidate.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayQuorumCandidateFaulty
        expr: hearsay_findings{kind=~"quorum_disk|quorum_hidden|quorum_expect|quorum_few_candidates|quorum_stalled|quorum_halted"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports {{ $labels.kind }}"
          description: Run "hearsay quorum status" on that node. It names the cause and the remedy.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayQuorumLeaseUnstable
        expr: increase(hearsay_library_events_total{library="quorum",name="leases_lost"}[15m]) >= 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps losing its lease, which interrupts its jobs"
          description: Run "hearsay doctor". Look for pauses and packet loss, on that node and on the voters.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayNoLeases
        expr: hearsay_findings{kind=~"gossip_lease|lease_without_quorum"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} holds no shards, because it or another member does not use the quorum"
          description: Run "hearsay doctor". It names the placement, and the setting or upgrade step that is missing.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayNoOwner
        expr: max by (job) (hearsay_findings{kind="no_owner"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No member of {{ $labels.job }} may own the shards of a placement"
          description: Run "hearsay doctor". It names the placement and its filter.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayFileUnusable
        expr: hearsay_findings{kind=~"reload_failed|state_file|changes_not_saved"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot load a key or certificate, or write one of its files"
          description: Run "hearsay status" on that node. Copy a lost key file from another node, before a restart.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayViewsDiffer
        expr: max by (job) (hearsay_view_hash) != min by (job) (hearsay_view_hash)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The nodes of {{ $labels.job }} see different members"
          description: Run "hearsay doctor". It distinguishes a partition from a quarantine.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayDataDiffers
        # hearsay_view_hash covers only the members. This covers their health and member state, too.
        expr: max by (job) (hearsay_findings{kind="views_differ"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The nodes of {{ $labels.job }} have different data, although no update is in flight"
          description: Run "hearsay doctor". It finds a path that loses large datagrams, or a quarantine.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayLinkFaulty
        expr: max by (job, instance) (hearsay_findings{kind=~"no_answer|excluded|packet_loss"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} loses packets, or cannot reach a running member"
          description: Run "hearsay doctor". It names the hosts. Check their links, their firewalls, and allow and deny.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayMemberDead
        expr: max by (job) (hearsay_members{status="dead"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Dead members of {{ $labels.job }}: {{ $value }}"
          description: Run "hearsay doctor" to list them, each with the cause.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayCertificateExpires
        # The finding begins in the last tenth of the lifetime, so a fresh short-lived certificate raises no alert.
        expr: >-
          hearsay_certificate_expiry_timestamp_seconds - time() < 7 * 86400
          unless on (job, instance) hearsay_findings{kind="certificate"} == 0
        labels: {severity: critical}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: Replace the certificate file. The node reloads it.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayCertificateProblem
        expr: >-
          hearsay_findings{kind="certificate"} > 0
          unless on (job, instance) hearsay_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} needs a new certificate, CA or revocation list"
          description: Run "hearsay status" on that node. It names the file, and the remedy.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayUnauthenticated
        expr: sum by (job, instance) (rate(hearsay_transport_dropped_total{cause="unauthenticated"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} receives messages that it cannot authenticate"
          description: A key or certificate is wrong, or an attacker sends them. The log of the node has their addresses.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayOverloaded
        expr: sum by (job, instance) (rate(hearsay_transport_dropped_total{cause=~"inbox_full|kernel|rate_limited"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} drops messages"
          description: The node has too little CPU time, or unknown addresses flood it.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayUpdatesLate
        expr: histogram_quantile(0.9, sum by (job, le) (rate(hearsay_convergence_wait_seconds_bucket[1h]))) > 5
        labels: {severity: warning}
        annotations:
          summary: "Updates take {{ $value | humanizeDuration }} to reach all members of {{ $labels.job }}"
          description: Check the network between the members, and alerts about single nodes.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayStateIncomplete
        expr: hearsay_state_gaps > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Members whose state is incomplete on {{ $labels.instance }}: {{ $value }}"
          description: Increase state_memory if the log has a warning about it.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayShardsShortOfReplicas
        expr: hearsay_library_value{name="shards_short_of_replicas"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has shards with too few replicas to accept writes"
          description: Run hearsay doctor. It names the shards, and the members that are missing.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayShardsDegraded
        expr: max by (job, kind) (hearsay_findings{kind=~"shard_below_copies|shard_clock_wrong|shard_disk_full|shard_disk_low|shard_disk_slow|shard_replica_abandoned|shard_settings_differ|shard_store_failed|shard_store_foreign"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A sharded service of {{ $labels.job }} reports {{ $labels.kind }}"
          description: Run "hearsay doctor". It names the members, and the remedy.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayShardDataMissing
        expr: >-
          hearsay_library_value{name="shards_waiting_for_data"} > 0
          or increase(hearsay_library_events_total{name="shards_begun_without_data"}[10m]) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} lacks the data of some shards"
          description: Run hearsay doctor. It names the shards, and the members that had their data.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayClusterStateBehind
        expr: hearsay_findings{kind=~"clusterstate-not-loaded|clusterstate-damaged|clusterstate-differs"} > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has not loaded the cluster state, or cannot replicate its changes"
          description: Run "hearsay doctor". It names the other member, and the cause.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayClusterStateFull
        expr: max by (job) (hearsay_findings{kind="clusterstate-full"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The cluster state of {{ $labels.job }} is full, or nearly so"
          description: Remove entries, or raise the limit on all members.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayClusterStateFile
        expr: hearsay_findings{kind="clusterstate-file"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write its cluster state file"
          description: Run "hearsay status" on that node. Free space on the disk, or repair it.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayServiceUnavailable
        expr: max by (job, service) (hearsay_service_unavailable) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No member of {{ $labels.job }} is available for the service {{ $labels.service }}"
          description: Run "hearsay doctor". It names the members, and why they are out.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayCheckFailing
        expr: hearsay_findings{kind=~"check_failing|check_warning|check_pending"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A health check of {{ $labels.instance }} does not pass"
          description: Run "hearsay checks" on that node.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayMemberUnhealthy
        expr: max by (job) (hearsay_live_members{health="unhealthy"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A member of {{ $labels.job }} stays unhealthy"
          description: Run "hearsay members". Repair the member, or end its drain.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayJobFailing
        expr: max by (job, kind) (hearsay_findings{kind=~"job_failed|job_overdue"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A periodic job of {{ $labels.job }} reports {{ $labels.kind }}"
          description: Run "hearsay doctor". It names the job, and the member whose log has the cause.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md

      - alert: HearsayHandlerFailing
        expr: hearsay_findings{kind=~"event_handler|message_handler|key_handler|call_handler"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A handler of {{ $labels.instance }} fails or cannot be stopped"
          description: Read that agent's log.
          runbook_url: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/findings.md
