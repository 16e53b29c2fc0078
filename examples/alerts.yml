# Alerts for Prometheus on the metrics of the workload manager, which docs/reference/server.md describes.
# To scrape them:  scrape_configs: [{job_name: workloadmanager, static_configs: [{targets: ["127.0.0.1:9901"]}]}]

groups:
  - name: workloadmanager
    rules:
      - alert: WorkloadManagerDown
        expr: up{job="workloadmanager"} == 0
        for: 1m
        annotations: {summary: "The server does not answer: check that it runs, and its log."}

      - alert: ActorsDown
        expr: workloadmanager_actors_down > 0
        for: 2m
        annotations: {summary: "An actor does not restart: the log has the cause."}

      - alert: DiskRefuses
        expr: increase(workloadmanager_commit_failures_total[5m]) > 0
        annotations: {summary: "The disk refuses changes: free some space. Acknowledged changes are stored."}

      - alert: StoreNearlyFull
        expr: workloadmanager_store_in_use_bytes / workloadmanager_store_map_bytes > 0.8
        annotations: {summary: "Restart the server with a larger map_size, before the store refuses changes."}

      - alert: DeadlinesOverdue
        expr: workloadmanager_deadline_oldest_overdue_seconds > 180
        annotations: {summary: "Deadlines are not applied: see `deadlines could not be applied` in the log."}

      - alert: ChangesWait
        expr: workloadmanager_changes_waiting > 5000
        for: 1m
        annotations: {summary: "Callers are faster than the disk. At 10000 waiting changes, calls are refused."}

      - alert: CommitsSlow
        expr: histogram_quantile(0.99, rate(workloadmanager_commit_seconds_bucket[5m])) > 0.25
        for: 5m
        annotations: {summary: "The disk is slow: commits take over 0.25 s."}

      - alert: CertificateExpires
        expr: workloadmanager_certificate_expires_seconds - time() < 14 * 86400
        annotations: {summary: "The TLS certificate expires soon: renew it."}

      - alert: Faults
        expr: increase(workloadmanager_refusals_total{kind="internal"}[10m]) > 0
        annotations: {summary: "A call failed with an internal error: the log has the traceback, with the name of the request."}

      - alert: CallsTurnedAway
        expr: sum(rate(workloadmanager_refusals_total{kind="overloaded"}[5m])) > 1
        for: 5m
        annotations: {summary: "Calls are refused, because the server is overloaded."}

      - alert: NodeDoesNotFetch
        expr: workloadmanager_node_queue_oldest_seconds > 3600
        annotations: {summary: "Work waits for {{ $labels.node }}: check that it runs and reaches the server."}

      - alert: NodesSilent
        expr: workloadmanager_nodes_silent{seconds="600"} / ignoring(seconds) workloadmanager_nodes_seen > 0.1
        for: 10m
        annotations: {summary: "Many nodes do not poll: check the network between them and the server."}
