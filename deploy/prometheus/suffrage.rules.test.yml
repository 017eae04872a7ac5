# Unit tests of suffrage.rules.yml: promtool test rules suffrage.rules.test.yml
# Each alert once before its time, or where it must be quiet, and once when it fires.
rule_files: [suffrage.rules.yml]
evaluation_interval: 1m
tests:
  # Two voters of three end; the third has no leader from then on, then ends too. A learner notices nothing.
  - name: SuffrageNoQuorum
    interval: 1m
    input_series:
      - series: 'etcd_server_has_leader{job="suffrage-member",host="h1"}'
        values: '1x10 stale'
      - series: 'etcd_server_has_leader{job="suffrage-member",host="h2"}'
        values: '1x5 stale'
      - series: 'etcd_server_has_leader{job="suffrage-member",host="h3"}'
        values: '1x10 0x5 stale'
      - series: 'up{job="suffrage-member",host="h1"}'
        values: '1x10 0x20'
      - series: 'up{job="suffrage-member",host="h2"}'
        values: '1x5 0x25'
      - series: 'up{job="suffrage-member",host="h3"}'
        values: '1x15 0x15'
      - series: 'etcd_server_has_leader{job="suffrage-member",host="h4"}'
        values: '1x30'
      - series: 'etcd_server_is_learner{job="suffrage-member",host="h4"}'
        values: '1x30'
      - series: 'up{job="suffrage-member",host="h4"}'
        values: '1x30'
    alert_rule_test:
      - {eval_time: 11m, alertname: SuffrageNoQuorum}
      - eval_time: 13m
        alertname: SuffrageNoQuorum
        exp_alerts: &lost
          - exp_labels: {severity: "critical"}
            exp_annotations:
              summary: "No member of the fleet's etcd reports a leader: etcd has no quorum, or its metrics are out of reach"
              description: "Without a quorum every write fails. Bring back the voters that are down or cut off. Do not remove or reset a member before you know the cause."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageNoQuorum.md
      - {eval_time: 20m, alertname: SuffrageNoQuorum, exp_alerts: *lost}
  - name: SuffrageNoQuorum when the agents answer for members that have ended
    interval: 1m
    input_series:
      - series: 'etcd_server_has_leader{job="suffrage-member",host="h1"}'
        values: '1x10 stale'
      - series: 'up{job="suffrage-member",host="h1"}'
        values: '1x30'
      - series: 'up{job="suffrage-member",host="h4"}'
        values: '1x30'
    alert_rule_test:
      - {eval_time: 10m, alertname: SuffrageNoQuorum}
      - {eval_time: 13m, alertname: SuffrageNoQuorum, exp_alerts: *lost}
  - name: SuffrageNoTolerance
    interval: 1m
    input_series:
      - series: 'suffrage_tolerance{instance="h1:7402"}'
        values: '1x10 0x20'
      - series: 'suffrage_voters{instance="h1:7402"}'
        values: '3x30'
    alert_rule_test:
      - {eval_time: 14m, alertname: SuffrageNoTolerance}
      - eval_time: 17m
        alertname: SuffrageNoTolerance
        exp_alerts:
          - exp_labels: {severity: "critical"}
            exp_annotations:
              summary: "The fleet cannot lose another voter: one more failure stops every write"
              description: "Just enough voters answer for a quorum. Do not stop or restart any of them. Bring the others back."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageNoTolerance.md
  - name: SuffrageVoterDown
    interval: 1m
    input_series:
      - series: 'suffrage_voter_up{host="h3",instance="h1:7402"}'
        values: '1x10 0x20'
      - series: 'suffrage_voter_up{host="h2",instance="h1:7402"}'
        values: '1x30'
    alert_rule_test:
      - {eval_time: 12m, alertname: SuffrageVoterDown}
      - eval_time: 14m
        alertname: SuffrageVoterDown
        exp_alerts:
          - exp_labels: {severity: "warning", host: "h3"}
            exp_annotations:
              summary: "The voter on h3 is down, or cut off from the other voters"
              description: "etcd can lose one voter fewer until it is back. Suffrage starts no swap meanwhile."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageVoterDown.md
  - name: SuffrageVoterUnfit
    interval: 1m
    input_series:
      - series: 'suffrage_verdict{host="h3",verdict="unfit",instance="h1:7402"}'
        values: '0x10 1x40'
      - series: 'suffrage_host_role{host="h3",role="voter",instance="h1:7402"}'
        values: '1x50'
      - series: 'suffrage_verdict{host="h5",verdict="unfit",instance="h1:7402"}'
        values: '1x50'
      - series: 'suffrage_host_role{host="h5",role="standby",instance="h1:7402"}'
        values: '1x50'
      - series: 'suffrage_host_role{host="h5",role="voter",instance="h1:7402"}'
        values: '0x50'
    alert_rule_test:
      - {eval_time: 24m, alertname: SuffrageVoterUnfit}
      - eval_time: 27m
        alertname: SuffrageVoterUnfit
        exp_alerts:
          - exp_labels: {severity: "warning", host: "h3"}
            exp_annotations:
              summary: "h3 holds a vote and is unfit"
              description: "It misses a limit for its links, disk, CPU, memory or restarts. Writes are slow while it leads, or while the quorum needs it. For the figures, run suffrage explain h3"
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageVoterUnfit.md
  - name: SuffrageHostUnknown
    interval: 1m
    input_series:
      - series: 'suffrage_verdict{host="h4",verdict="unknown",instance="h1:7402"}'
        values: '1x20 _x40'
      - series: 'suffrage_verdict{host="h4",verdict="unknown",instance="h2:7402"}'
        values: '_x20 1x40'
    alert_rule_test:
      - {eval_time: 29m, alertname: SuffrageHostUnknown}
      - eval_time: 31m
        alertname: SuffrageHostUnknown
        exp_alerts:
          - exp_labels: {severity: "warning", host: "h4"}
            exp_annotations:
              summary: "h4 has no verdict, because recent measurements are missing"
              description: "Until they arrive, the host gets no vote. If it is a voter, no vote moves."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageHostUnknown.md
  - name: SuffrageRefusalWaits
    interval: 1m
    input_series:
      - series: 'suffrage_refusal_age_seconds{code="no-candidate",subject="h4",instance="h1:7402"}'
        values: '0+60x400'
    alert_rule_test:
      - {eval_time: 6h, alertname: SuffrageRefusalWaits}
      - eval_time: 6h2m
        alertname: SuffrageRefusalWaits
        exp_alerts:
          - exp_labels: {severity: "info", code: "no-candidate", subject: "h4"}
            exp_annotations:
              summary: "The refusal no-candidate for h4 has blocked Suffrage for 6h 2m 0s"
              description: "Suffrage may be waiting for you. Run suffrage plan to see the next step."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageRefusalWaits.md
  - name: SuffragePlanWaits
    interval: 1m
    input_series:
      - series: 'suffrage_plan_age_seconds{out="h3",in="h4",instance="h1:7402"}'
        values: '0+60x60'
    alert_rule_test:
      - {eval_time: 15m, alertname: SuffragePlanWaits}
      - eval_time: 16m
        alertname: SuffragePlanWaits
        exp_alerts:
          - exp_labels: {severity: "info", out: "h3", in: "h4"}
            exp_annotations:
              summary: "For 16m 0s Suffrage would take the vote of h3 and give h4 a vote"
              description: "Only mode active carries out a plan. If the mode is active, something blocks the start: read the controller's log."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffragePlanWaits.md
  - name: SuffragePlanWaits, a regrading
    interval: 1m
    input_series:
      - series: 'suffrage_plan_age_seconds{out="",in="",regrade="h2",to="etcd-only",instance="h1:7402"}'
        values: '0+60x60'
    alert_rule_test:
      - eval_time: 16m
        alertname: SuffragePlanWaits
        exp_alerts:
          - exp_labels: {severity: "info", regrade: "h2", to: "etcd-only"}
            exp_annotations:
              summary: "For 16m 0s Suffrage would make h2 etcd-only"
              description: "Only mode active carries out a plan. If the mode is active, something blocks the start: read the controller's log."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffragePlanWaits.md
  - name: SuffrageOperationStuck, a regrading
    interval: 1m
    input_series:
      - series: 'suffrage_operation_age_seconds{regrade="h2",to="full",instance="h1:7402"}'
        values: '0+60x60'
    alert_rule_test:
      - eval_time: 31m
        alertname: SuffrageOperationStuck
        exp_alerts:
          - exp_labels: {severity: "warning", regrade: "h2", to: "full"}
            exp_annotations:
              summary: "The operation to make h2 full has been open for 31m 0s"
              description: "It waits at a safe step, with as many voters as before or one more. No other operation starts meanwhile."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageOperationStuck.md
  - name: SuffrageOperationStuck
    interval: 1m
    input_series:
      - series: 'suffrage_operation_age_seconds{out="h3",in="h4",regrade="",to="",instance="h1:7402"}'
        values: '0+60x60'
    alert_rule_test:
      - {eval_time: 30m, alertname: SuffrageOperationStuck}
      - eval_time: 31m
        alertname: SuffrageOperationStuck
        exp_alerts:
          - exp_labels: {severity: "warning", out: "h3", in: "h4"}
            exp_annotations:
              summary: "The operation to take the vote of h3 and give h4 a vote has been open for 31m 0s"
              description: "It waits at a safe step, with as many voters as before or one more. No other operation starts meanwhile."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageOperationStuck.md
  - name: SuffrageOperationFailed
    interval: 1m
    input_series:
      - series: 'suffrage_operation_last_ended_timestamp_seconds{outcome="undone",out="h3",in="h4",instance="h1:7402"}'
        values: '600x120'
      - series: 'suffrage_operation_last_ended_timestamp_seconds{outcome="completed",out="h2",in="h4",instance="h1:7402"}'
        values: '600x120'
    alert_rule_test:
      - {eval_time: 71m, alertname: SuffrageOperationFailed}
      - eval_time: 20m
        alertname: SuffrageOperationFailed
        exp_alerts:
          - exp_labels: {severity: "warning", outcome: "undone", out: "h3", in: "h4"}
            exp_annotations:
              summary: "The operation to take the vote of h3 and give h4 a vote was undone"
              description: "After an undo, the voters are the same as before. After a stop, the members stay as they were at that moment, so check them."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageOperationFailed.md
  - name: SuffrageNoLeader
    interval: 1m
    input_series:
      - series: 'suffrage_leading{instance="h1:7402"}'
        values: '1x10 0x20'
      - series: 'suffrage_leading{instance="h2:7402"}'
        values: '0x30'
    alert_rule_test:
      - {eval_time: 14m, alertname: SuffrageNoLeader}
      - eval_time: 17m
        alertname: SuffrageNoLeader
        exp_alerts:
          - exp_labels: {severity: "warning"}
            exp_annotations:
              summary: "No controller leads the fleet, so Suffrage makes no decisions"
              description: "Either no controller runs, or etcd has no quorum and cannot elect one. Check the quorum first."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageNoLeader.md
  - name: SuffrageControllerHangs
    interval: 1m
    input_series:
      - series: 'suffrage_last_round_timestamp_seconds{instance="h1:7402"}'
        values: '600x20'
    alert_rule_test:
      - {eval_time: 15m, alertname: SuffrageControllerHangs}
      - eval_time: 17m
        alertname: SuffrageControllerHangs
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "h1:7402"}
            exp_annotations:
              summary: "The controller h1:7402 leads, and its last round is 7m 0s old"
              description: "Its verdicts and metrics are out of date. Restart it, so that another controller can take over."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageControllerHangs.md
  - name: SuffrageDecisionSwings
    interval: 1m
    input_series:
      - series: 'suffrage_lasting_changes_total{instance="h1:7402"}'
        values: '0x60 1+1x60'
    alert_rule_test:
      - {eval_time: 1h, alertname: SuffrageDecisionSwings}
      - eval_time: 2h
        alertname: SuffrageDecisionSwings
        exp_alerts:
          - exp_labels: {severity: "warning"}
            exp_annotations:
              summary: "The fleet's decision changed 60 times within an hour"
              description: "A fault or a plan comes and goes. The controller's log says which."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageDecisionSwings.md
  - name: SuffrageRecordsLost
    interval: 1m
    input_series:
      - series: 'suffrage_record_failures_total{instance="h1:7402"}'
        values: '0x30 1x30'
    alert_rule_test:
      - {eval_time: 20m, alertname: SuffrageRecordsLost}
      - eval_time: 40m
        alertname: SuffrageRecordsLost
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "h1:7402"}
            exp_annotations:
              summary: "The controller h1:7402 could not save the inputs of a decision"
              description: "The decision is still valid, but you cannot replay it. Check the controller's disk."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageRecordsLost.md
  - name: SuffrageAgentDown
    interval: 1m
    input_series:
      - series: 'suffrage_agent_up{host="h5",instance="h1:7402"}'
        values: '1x10 0x20'
      - series: 'suffrage_agent_up{host="h4",instance="h1:7402"}'
        values: '1x30'
    alert_rule_test:
      - {eval_time: 14m, alertname: SuffrageAgentDown}
      - eval_time: 17m
        alertname: SuffrageAgentDown
        exp_alerts:
          - exp_labels: {severity: "warning", host: "h5"}
            exp_annotations:
              summary: "Suffrage's agent on h5 does not answer"
              description: "The host cannot get a vote until its agent answers. If it is a voter, its etcd does not depend on the agent."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageAgentDown.md
  - name: SuffrageProbeFails
    interval: 1m
    input_series:
      - series: 'suffrage_agent_probe_success{host="h4",probe="wal_fsync",job="suffrage-agent"}'
        values: '1x10 0x30'
    alert_rule_test:
      - {eval_time: 24m, alertname: SuffrageProbeFails}
      - eval_time: 27m
        alertname: SuffrageProbeFails
        exp_alerts:
          - exp_labels: {severity: "warning", host: "h4", probe: "wal_fsync"}
            exp_annotations:
              summary: "The probe wal_fsync fails on h4"
              description: "The measurement is missing until the probe has worked for a whole window. The agent's log has the error."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageProbeFails.md
  - name: SuffrageAgentLate
    interval: 1m
    input_series:
      - series: 'suffrage_agent_tick_late_max_seconds{host="h4",job="suffrage-agent"}'
        values: '0x10 2.5x30'
    alert_rule_test:
      - {eval_time: 24m, alertname: SuffrageAgentLate}
      - eval_time: 27m
        alertname: SuffrageAgentLate
        exp_alerts:
          - exp_labels: {severity: "warning", host: "h4"}
            exp_annotations:
              summary: "Suffrage's agent on h4 runs up to 2.5s late"
              description: "The host is probably short of CPU or memory. Late samples do not count, so its verdict may become unknown."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageAgentLate.md
  - name: SuffrageDataDiffers
    interval: 1m
    input_series:
      - series: 'suffrage_refusal_age_seconds{code="data-differs",subject="h3"}'
        values: '_x5 0+60x5'
      - series: 'suffrage_refusal_age_seconds{code="cooldown"}'
        values: '0+60x10'
    alert_rule_test:
      - {eval_time: 4m, alertname: SuffrageDataDiffers}
      - eval_time: 6m
        alertname: SuffrageDataDiffers
        exp_alerts:
          - exp_labels: {severity: "warning", subject: "h3"}
            exp_annotations:
              summary: "The data of h3 differ from those of most voters"
              description: "Clients may read wrong values. suffrage plan has the command that replaces a damaged voter."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageDataDiffers.md
  - name: SuffrageClockOff
    interval: 1m
    input_series:
      - series: 'suffrage_agent_clock_offset_p50_seconds{host="h4",peer="h1"}'
        values: '0x10 -0.75x60'
      - series: 'suffrage_agent_clock_offset_p50_seconds{host="h4",peer="h2"}'
        values: '0x70'
    alert_rule_test:
      - {eval_time: 39m, alertname: SuffrageClockOff}
      - eval_time: 42m
        alertname: SuffrageClockOff
        exp_alerts:
          - exp_labels: {severity: "warning", host: "h4"}
            exp_annotations:
              summary: "The clocks of h4 and of one of its peers differ by 750ms"
              description: "This moves no vote, but it affects certificates and the times in logs. Check the time synchronisation."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageClockOff.md
  # 14 days are 1209600 s.
  - name: SuffrageExpiresSoon
    interval: 1m
    input_series:
      - series: 'suffrage_agent_certificate_expiry_timestamp_seconds{host="h1",instance="h1:7401",job="suffrage-agent"}'
        values: '1210200x20'
      - series: 'suffrage_agent_overlay_key_expiry_timestamp_seconds{host="h1",instance="h1:7401",job="suffrage-agent"}'
        values: '1210200x20'
      - series: 'suffrage_agent_certificate_expiry_timestamp_seconds{host="h2",instance="h2:7401",job="suffrage-agent"}'
        values: '31536000x15 660x5'
    alert_rule_test:
      - {eval_time: 10m, alertname: SuffrageExpiresSoon}
      - eval_time: 20m
        alertname: SuffrageExpiresSoon
        exp_alerts:
          - exp_labels: {severity: "warning", host: "h1", what: "certificate"}
            exp_annotations:
              summary: "The certificate of h1 expires in 13d 23h 50m 0s"
              description: "Without it the host is cut off from etcd or from the other hosts. Theirs may expire on the same day, and then the quorum is lost."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageExpiresSoon.md
          - exp_labels: {severity: "warning", host: "h1", what: "Tailscale key"}
            exp_annotations:
              summary: "The Tailscale key of h1 expires in 13d 23h 50m 0s"
              description: "Without it the host is cut off from etcd or from the other hosts. Theirs may expire on the same day, and then the quorum is lost."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageExpiresSoon.md
          - exp_labels: {severity: "warning", host: "h2", what: "certificate"}
            exp_annotations:
              summary: "The certificate of h2 has expired"
              description: "Without it the host is cut off from etcd or from the other hosts. Theirs may expire on the same day, and then the quorum is lost."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageExpiresSoon.md
  - name: SuffrageTimeoutsDiffer
    interval: 1m
    input_series:
      - series: 'suffrage_member_election_timeout_seconds{host="h1"}'
        values: '1x60'
      - series: 'suffrage_member_election_timeout_seconds{host="h2"}'
        values: '1x10 5x50'
    alert_rule_test:
      - {eval_time: 40m, alertname: SuffrageTimeoutsDiffer}
      - eval_time: 42m
        alertname: SuffrageTimeoutsDiffer
        exp_alerts:
          - exp_labels: {severity: "warning"}
            exp_annotations:
              summary: "The fleet's members run with different election timeouts, up to 5s"
              description: "The member with the shortest timeout starts needless elections."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageTimeoutsDiffer.md
  - name: SuffrageSnapshotFailed
    interval: 1m
    input_series:
      - series: 'suffrage_snapshot_failures_total{host="h2",instance="h2:7401",job="suffrage-agent"}'
        values: '0x30 1x30'
    alert_rule_test:
      - {eval_time: 20m, alertname: SuffrageSnapshotFailed}
      - eval_time: 40m
        alertname: SuffrageSnapshotFailed
        exp_alerts:
          - exp_labels: {severity: "warning", host: "h2", instance: "h2:7401", job: "suffrage-agent"}
            exp_annotations:
              summary: "A scheduled snapshot on h2 failed in the last 24 hours"
              description: "Earlier snapshots are kept. The log of Suffrage's agent on that host has the error."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageSnapshotFailed.md
  # The proof of h1 is 9 days old at 6h. h1 fails from 2h to 5h, and then is gone. h2 has no key.
  - name: SuffrageBackupUnproven
    interval: 5m
    input_series:
      - series: 'suffrage_backup_proven_timestamp_seconds{host="h1"}'
        values: '-756000x62'
      - series: 'suffrage_backup_proven_timestamp_seconds{host="h2"}'
        values: '0x100'
      - series: 'suffrage_backup_failing{host="h1"}'
        values: '0x24 1x35 0'
    alert_rule_test:
      - {eval_time: 150m, alertname: SuffrageBackupUnproven}
      - eval_time: 4h
        alertname: SuffrageBackupUnproven
        exp_alerts:
          - exp_labels: {severity: "warning"}
            exp_annotations:
              summary: "The fleet's backup fails"
              description: "Earlier backups are kept. Run suffrage status to see what fails."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageBackupUnproven.md
      - {eval_time: 6h, alertname: SuffrageBackupUnproven}
      - eval_time: 8h
        alertname: SuffrageBackupUnproven
        exp_alerts:
          - exp_labels: {severity: "warning"}
            exp_annotations:
              summary: "The fleet's backup was last proven 9d 2h 0m 0s ago"
              description: "Earlier backups are kept. Run suffrage status to see what fails."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageBackupUnproven.md
  # Nobody leads at first, and a candidate tells of the alarm; then one leads and tells of it.
  - name: SuffrageWritesFail
    interval: 1m
    input_series:
      - series: 'suffrage_election_blocked{reason="other",instance="h1:7402"}'
        values: '1x5 stale'
      - series: 'suffrage_election_blocked{reason="NOSPACE",instance="h1:7402"}'
        values: '_x5 1x5 stale'
      - series: 'suffrage_refusal_age_seconds{code="alarm",subject="NOSPACE",instance="h2:7402"}'
        values: '_x11 0+60x5'
    alert_rule_test:
      - {eval_time: 4m, alertname: SuffrageWritesFail}
      - eval_time: 8m
        alertname: SuffrageWritesFail
        exp_alerts: &full
          - exp_labels: {severity: "critical", subject: "NOSPACE"}
            exp_annotations:
              summary: "The fleet's etcd refuses every write: it has raised the alarm NOSPACE"
              description: "NOSPACE means that a voter's database is full. CORRUPT means that the voters have different data."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageWritesFail.md
      - {eval_time: 14m, alertname: SuffrageWritesFail, exp_alerts: *full}
  - name: SuffrageDatabaseFills
    interval: 1m
    input_series:
      - series: 'etcd_mvcc_db_total_size_in_bytes{job="suffrage-member",host="h2",instance="h2:2381"}'
        values: '700x10 850x20'
      - series: 'etcd_server_quota_backend_bytes{job="suffrage-member",host="h2",instance="h2:2381"}'
        values: '1000x30'
    alert_rule_test:
      - {eval_time: 14m, alertname: SuffrageDatabaseFills}
      - eval_time: 17m
        alertname: SuffrageDatabaseFills
        exp_alerts:
          - exp_labels: {severity: "warning", host: "h2"}
            exp_annotations:
              summary: "The database of h2 has reached 85% of its quota"
              description: "When it reaches the quota, etcd refuses every write."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageDatabaseFills.md
  - name: SuffrageDiskFills
    interval: 1m
    input_series:
      - series: 'suffrage_agent_disk_free_bytes{host="h2",instance="h2:7401",job="suffrage-agent"}'
        values: '2147483648x10 536870912x20'
    alert_rule_test:
      - {eval_time: 14m, alertname: SuffrageDiskFills}
      - eval_time: 17m
        alertname: SuffrageDiskFills
        exp_alerts:
          - exp_labels: {severity: "warning", host: "h2"}
            exp_annotations:
              summary: "etcd's disk on h2 has only 512MiB free"
              description: "etcd stops when it cannot create its next write-ahead log file, which takes 64 MiB."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageDiskFills.md
  # h1 votes; h5 does not, and needs no certificate.
  - name: SuffrageExpired
    interval: 1m
    input_series:
      - series: 'suffrage_agent_certificate_expiry_timestamp_seconds{host="h1",instance="h1:7401",job="suffrage-agent"}'
        values: '600x20'
      - series: 'suffrage_agent_certificate_expiry_timestamp_seconds{host="h5",instance="h5:7401",job="suffrage-agent"}'
        values: '600x20'
      - series: 'suffrage_host_role{host="h5",role="standby",instance="h1:7402"}'
        values: '1x20'
      - series: 'suffrage_host_role{host="h1",role="standby",instance="h1:7402"}'
        values: '0x20'
    alert_rule_test:
      - {eval_time: 9m, alertname: SuffrageExpired}
      - eval_time: 12m
        alertname: SuffrageExpired
        exp_alerts:
          - exp_labels: {severity: "critical", host: "h1"}
            exp_annotations:
              summary: "The certificate of h1 has expired, so its etcd gets no new connections"
              description: "Open connections still work, so restart nothing before you renew it. If most voters lose their connections, every write fails."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageExpired.md
  # Two fleets: attic is lost, and barn is well.
  - name: SuffrageNoQuorum, SuffrageNoTolerance and SuffrageNoLeader of one of two fleets
    interval: 1m
    input_series:
      - series: 'up{fleet="attic",job="suffrage-member",host="h1"}'
        values: '0x30'
      - series: 'up{fleet="attic",job="suffrage-controller",instance="h1:7402"}'
        values: '0x30'
      - series: 'up{fleet="barn",job="suffrage-member",host="h1"}'
        values: '1x30'
      - series: 'etcd_server_has_leader{fleet="barn",job="suffrage-member",host="h1"}'
        values: '1x30'
      - series: 'suffrage_leading{fleet="barn",instance="h1:7402"}'
        values: '1x30'
      - series: 'suffrage_tolerance{fleet="barn",instance="h1:7402"}'
        values: '1x30'
      - series: 'suffrage_tolerance{fleet="cellar",instance="h1:7402"}'
        values: '0x30'
      - series: 'suffrage_voters{fleet="cellar",instance="h1:7402"}'
        values: '3x30'
      - series: 'suffrage_leading{fleet="cellar",instance="h1:7402"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 10m
        alertname: SuffrageNoQuorum
        exp_alerts:
          - exp_labels: {severity: "critical", fleet: "attic"}
            exp_annotations:
              summary: "No member of the fleet's etcd reports a leader: etcd has no quorum, or its metrics are out of reach (fleet attic)"
              description: "Without a quorum every write fails. Bring back the voters that are down or cut off. Do not remove or reset a member before you know the cause."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageNoQuorum.md
      - eval_time: 10m
        alertname: SuffrageNoLeader
        exp_alerts:
          - exp_labels: {severity: "warning", fleet: "attic"}
            exp_annotations:
              summary: "No controller leads the fleet, so Suffrage makes no decisions (fleet attic)"
              description: "Either no controller runs, or etcd has no quorum and cannot elect one. Check the quorum first."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageNoLeader.md
      - eval_time: 10m
        alertname: SuffrageNoTolerance
        exp_alerts:
          - exp_labels: {severity: "critical", fleet: "cellar"}
            exp_annotations:
              summary: "The fleet cannot lose another voter: one more failure stops every write (fleet cellar)"
              description: "Just enough voters answer for a quorum. Do not stop or restart any of them. Bring the others back."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageNoTolerance.md
  # Nothing is scraped of any controller.
  - name: SuffrageNoLeader of nobody
    interval: 1m
    input_series:
      - series: 'up{job="suffrage-member",host="h1"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 10m
        alertname: SuffrageNoLeader
        exp_alerts:
          - exp_labels: {severity: "warning"}
            exp_annotations:
              summary: "No controller leads the fleet, so Suffrage makes no decisions"
              description: "Either no controller runs, or etcd has no quorum and cannot elect one. Check the quorum first."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageNoLeader.md
  # h3 is in maintenance for 20 minutes, and does not come back.
  - name: a host that is in maintenance
    interval: 1m
    input_series:
      - series: 'suffrage_downtime_until_timestamp_seconds{host="h3",instance="h1:7402"}'
        values: '1200x40'
      - series: 'suffrage_voter_up{host="h3",instance="h1:7402"}'
        values: '0x40'
      - series: 'suffrage_agent_up{host="h3",instance="h1:7402"}'
        values: '0x40'
      - series: 'suffrage_tolerance{instance="h1:7402"}'
        values: '0x40'
      - series: 'suffrage_voters{instance="h1:7402"}'
        values: '3x40'
      - series: 'suffrage_refusal_age_seconds{code="down-on-purpose",subject="h3",instance="h1:7402"}'
        values: '22000x40'
    alert_rule_test:
      - {eval_time: 19m, alertname: SuffrageVoterDown}
      - {eval_time: 19m, alertname: SuffrageAgentDown}
      - {eval_time: 19m, alertname: SuffrageNoTolerance}
      - {eval_time: 19m, alertname: SuffrageRefusalWaits}
      - eval_time: 23m
        alertname: SuffrageVoterDown
        exp_alerts:
          - exp_labels: {severity: "warning", host: "h3"}
            exp_annotations:
              summary: "The voter on h3 is down, or cut off from the other voters"
              description: "etcd can lose one voter fewer until it is back. Suffrage starts no swap meanwhile."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageVoterDown.md
  # The host that has the address stops, and no other one takes it. Then nobody tells anything.
  - name: SuffrageAddressGone
    interval: 1m
    input_series:
      - series: 'suffrage_address_held{host="h1"}'
        values: '1x5 stale'
      - series: 'suffrage_address_held{host="h2"}'
        values: '0x20 stale'
    alert_rule_test:
      - {eval_time: 6m, alertname: SuffrageAddressGone}
      - eval_time: 10m
        alertname: SuffrageAddressGone
        exp_alerts: &gone
          - exp_labels: {severity: "critical"}
            exp_annotations:
              summary: "No host holds the fleet's virtual IP, so clients that use it cannot connect"
              description: "A host takes the address only if its server answers, etcd has a quorum, and no other machine uses the address."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageAddressGone.md
      - {eval_time: 30m, alertname: SuffrageAddressGone, exp_alerts: *gone}
  - name: SuffrageAddressTaken
    interval: 1m
    input_series:
      - series: 'suffrage_address_others{host="h1"}'
        values: '0x5 1x20'
      - series: 'suffrage_address_others{host="h2"}'
        values: '0x30'
    alert_rule_test:
      - {eval_time: 6m, alertname: SuffrageAddressTaken}
      - eval_time: 8m
        alertname: SuffrageAddressTaken
        exp_alerts:
          - exp_labels: {severity: "warning"}
            exp_annotations:
              summary: "Another machine answers for the fleet's virtual IP"
              description: "Clients may reach the wrong machine. Suffrage does not take the address while that machine answers."
              runbook_url: file:///usr/local/share/doc/suffrage/runbooks/SuffrageAddressTaken.md
  # Equal disks miss their limit for a day. Then h3 dies, and h2 gets trouble of its own.
  - name: a limit that all hosts miss
    interval: 5m
    input_series:
      - series: 'suffrage_voters'
        values: '3x300'
      - series: 'suffrage_tolerance'
        values: '1x288 0x11'
      - series: 'suffrage_verdict{host="h2",verdict="unfit"}'
        values: '1x300'
      - series: 'suffrage_host_role{host="h2",role="voter"}'
        values: '1x300'
      - series: 'suffrage_voter_unfit{host="h2"}'
        values: '0x294 1x5'
      - series: 'suffrage_voter_up{host="h3"}'
        values: '1x288 0x11'
      - series: 'suffrage_decision_changes_total'
        values: '0+4x300'
      - series: 'suffrage_lasting_changes_total'
        values: '2x300'
      - series: 'suffrage_leading'
        values: '1x300'
    promql_expr_test:
      - {eval_time: 24h, expr: 'count_over_time(ALERTS[1d])'}
      - eval_time: 25h
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="SuffrageNoTolerance"}', value: 1}
          - {labels: '{alertname="SuffrageVoterDown"}', value: 1}
          - {labels: '{alertname="SuffrageVoterUnfit"}', value: 1}

  - name: a voter that is down is not also called unfit
    interval: 1m
    input_series:
      - {series: 'suffrage_verdict{host="h3",verdict="unfit"}', values: '1x30'}
      - {series: 'suffrage_host_role{host="h3",role="voter"}', values: '1x30'}
      - {series: 'suffrage_voter_unfit{host="h3"}', values: '1x30'}
      - {series: 'suffrage_voter_up{host="h3"}', values: '0x30'}
    alert_rule_test:
      - {eval_time: 20m, alertname: SuffrageVoterUnfit, exp_alerts: []}
