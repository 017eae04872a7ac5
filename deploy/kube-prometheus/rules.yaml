# Written from ../prometheus/suffrage.rules.yml by go test ./deploy/prometheus -rewrite.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: suffrage
spec:
  groups:
    - name: suffrage-fleet
      rules:
        - alert: SuffrageNoQuorum
          expr: >-
            max by (fleet) (etcd_server_has_leader{job="suffrage-member"} unless etcd_server_is_learner == 1) == 0
            or max by (fleet) (up{job="suffrage-member"})
            unless max by (fleet) (etcd_server_has_leader{job="suffrage-member"} unless etcd_server_is_learner == 1)
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: "No member of the fleet's etcd reports a leader: etcd has no quorum, or its metrics are out of reach{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "Without a quorum every write fails. Bring back the voters that are down or cut off. Do not remove or reset a member before you know the cause."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageNoQuorum.md
        - alert: SuffrageWritesFail
          expr: >-
            max by (fleet, subject) (suffrage_refusal_age_seconds{code="alarm"}
            or label_replace(suffrage_election_blocked{reason!="other"}, "subject", "$1", "reason", "(.*)")) >= 0
          labels: {severity: critical}
          annotations:
            summary: "The fleet's etcd refuses every write: it has raised the alarm {{ $labels.subject }}{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "NOSPACE means that a voter's database is full. CORRUPT means that the voters have different data."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageWritesFail.md
        - alert: SuffrageAddressGone
          expr: max by (fleet) (max_over_time(suffrage_address_held[6h])) >= 0 unless max by (fleet) (suffrage_address_held) == 1
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: "No host holds the fleet's virtual IP, so clients that use it cannot connect{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "A host takes the address only if its server answers, etcd has a quorum, and no other machine uses the address."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageAddressGone.md
        - alert: SuffrageAddressTaken
          expr: max by (fleet) (suffrage_address_others) == 1
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: "Another machine answers for the fleet's virtual IP{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "Clients may reach the wrong machine. Suffrage does not take the address while that machine answers."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageAddressTaken.md
        - alert: SuffrageDatabaseFills
          expr: max by (fleet, host) (etcd_mvcc_db_total_size_in_bytes{job="suffrage-member"} / etcd_server_quota_backend_bytes{job="suffrage-member"}) > 0.8
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "The database of {{ $labels.host }} has reached {{ $value | humanizePercentage }} of its quota{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "When it reaches the quota, etcd refuses every write."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageDatabaseFills.md
        - alert: SuffrageNoTolerance
          expr: >-
            max by (fleet) (suffrage_tolerance) <= 0 and max by (fleet) (suffrage_voters) >= 3
            unless on (fleet) max by (fleet) (suffrage_downtime_until_timestamp_seconds) > time()
          for: 5m
          labels: {severity: critical}
          annotations:
            summary: "The fleet cannot lose another voter: one more failure stops every write{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "Just enough voters answer for a quorum. Do not stop or restart any of them. Bring the others back."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageNoTolerance.md
        - alert: SuffrageVoterDown
          expr: >-
            min by (fleet, host) (suffrage_voter_up) == 0
            unless on (fleet, host) max by (fleet, host) (suffrage_downtime_until_timestamp_seconds) > time()
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: "The voter on {{ $labels.host }} is down, or cut off from the other voters{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "etcd can lose one voter fewer until it is back. Suffrage starts no swap meanwhile."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageVoterDown.md
        - alert: SuffrageDataDiffers
          expr: max by (fleet, subject) (suffrage_refusal_age_seconds{code="data-differs"}) >= 0
          labels: {severity: warning}
          annotations:
            summary: "The data of {{ with $labels.subject }}{{ . }} differ from those of most voters{{ else }}the voters differ, and no majority agrees{{ end }}{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "Clients may read wrong values. suffrage plan has the command that replaces a damaged voter."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageDataDiffers.md
        - alert: SuffrageVoterUnfit
          expr: >-
            max by (fleet, host) (suffrage_verdict{verdict="unfit"}) == 1 and on (fleet, host) max by (fleet, host) (suffrage_host_role{role=~"leader|voter"}) == 1
            unless on (fleet, host) max by (fleet, host) (suffrage_voter_unfit) == 0
            unless on (fleet, host) min by (fleet, host) (suffrage_voter_up) == 0
            unless on (fleet, host) max by (fleet, host) (suffrage_downtime_until_timestamp_seconds) > time()
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.host }} holds a vote and is unfit{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "It misses a limit for its links, disk, CPU, memory or restarts. Writes are slow while it leads, or while the quorum needs it. For the figures, run suffrage explain {{ $labels.host }}"
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageVoterUnfit.md
        - alert: SuffrageHostUnknown
          expr: >-
            max by (fleet, host) (suffrage_verdict{verdict="unknown"}) == 1
            unless on (fleet, host) max by (fleet, host) (suffrage_downtime_until_timestamp_seconds) > time()
          for: 30m
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.host }} has no verdict, because recent measurements are missing{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "Until they arrive, the host gets no vote. If it is a voter, no vote moves."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageHostUnknown.md
        - alert: SuffrageRefusalWaits
          expr: >-
            max by (fleet, code, subject) (suffrage_refusal_age_seconds) > 6 * 3600
            unless on (fleet, subject) label_replace(max by (fleet, host) (suffrage_downtime_until_timestamp_seconds) > time(), "subject", "$1", "host", "(.*)")
          labels: {severity: info}
          annotations:
            summary: "The refusal {{ $labels.code }}{{ with $labels.subject }} for {{ . }}{{ end }} has blocked Suffrage for {{ $value | humanizeDuration }}{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "Suffrage may be waiting for you. Run suffrage plan to see the next step."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageRefusalWaits.md
        - alert: SuffragePlanWaits
          expr: max by (fleet, out, in, regrade, to) (suffrage_plan_age_seconds) > 900
          labels: {severity: info}
          annotations:
            summary: "For {{ $value | humanizeDuration }} Suffrage would{{ with $labels.out }} take the vote of {{ . }}{{ end }}{{ if and $labels.out $labels.in }} and{{ end }}{{ with $labels.in }} give {{ . }} a vote{{ end }}{{ with $labels.regrade }} make {{ . }} {{ $labels.to }}{{ end }}{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "Only mode active carries out a plan. If the mode is active, something blocks the start: read the controller's log."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffragePlanWaits.md
        - alert: SuffrageOperationStuck
          expr: max by (fleet, out, in, regrade, to) (suffrage_operation_age_seconds) > 1800
          labels: {severity: warning}
          annotations:
            summary: "The operation to{{ with $labels.out }} take the vote of {{ . }}{{ end }}{{ if and $labels.out $labels.in }} and{{ end }}{{ with $labels.in }} give {{ . }} a vote{{ end }}{{ with $labels.regrade }} make {{ . }} {{ $labels.to }}{{ end }} has been open for {{ $value | humanizeDuration }}{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "It waits at a safe step, with as many voters as before or one more. No other operation starts meanwhile."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageOperationStuck.md
        - alert: SuffrageOperationFailed
          expr: time() - max by (fleet, outcome, out, in, regrade, to) (suffrage_operation_last_ended_timestamp_seconds{outcome=~"undone|stopped"}) < 3600
          labels: {severity: warning}
          annotations:
            summary: "The operation to{{ with $labels.out }} take the vote of {{ . }}{{ end }}{{ if and $labels.out $labels.in }} and{{ end }}{{ with $labels.in }} give {{ . }} a vote{{ end }}{{ with $labels.regrade }} make {{ . }} {{ $labels.to }}{{ end }} was {{ $labels.outcome }}{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "After an undo, the voters are the same as before. After a stop, the members stay as they were at that moment, so check them."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageOperationFailed.md
    - name: suffrage-controller
      rules:
        - alert: SuffrageNoLeader
          expr: >-
            (sum by (fleet) (suffrage_leading) or 0 * max by (fleet) (up{job="suffrage-controller"})
            or vector(0) unless on () (suffrage_leading or up{job="suffrage-controller"})) == 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "No controller leads the fleet, so Suffrage makes no decisions{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "Either no controller runs, or etcd has no quorum and cannot elect one. Check the quorum first."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageNoLeader.md
        - alert: SuffrageControllerHangs
          expr: time() - suffrage_last_round_timestamp_seconds > 300
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: "The controller {{ $labels.instance }} leads, and its last round is {{ $value | humanizeDuration }} old{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "Its verdicts and metrics are out of date. Restart it, so that another controller can take over."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageControllerHangs.md
        - alert: SuffrageDecisionSwings
          expr: sum by (fleet) (increase(suffrage_lasting_changes_total[1h])) > 30
          labels: {severity: warning}
          annotations:
            summary: "The fleet's decision changed {{ printf \"%.0f\" $value }} times within an hour{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "A fault or a plan comes and goes. The controller's log says which."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageDecisionSwings.md
        - alert: SuffrageRecordsLost
          expr: increase(suffrage_record_failures_total[1h]) > 0
          labels: {severity: warning}
          annotations:
            summary: "The controller {{ $labels.instance }} could not save the inputs of a decision{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "The decision is still valid, but you cannot replay it. Check the controller's disk."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageRecordsLost.md
    - name: suffrage-host
      rules:
        - alert: SuffrageAgentDown
          expr: >-
            (min by (fleet, host) (suffrage_agent_up) == 0 or min by (fleet, host) (up{job="suffrage-agent"}) == 0)
            unless on (fleet, host) max by (fleet, host) (suffrage_downtime_until_timestamp_seconds) > time()
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "Suffrage's agent on {{ $labels.host }} does not answer{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "The host cannot get a vote until its agent answers. If it is a voter, its etcd does not depend on the agent."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageAgentDown.md
        - alert: SuffrageProbeFails
          expr: min by (fleet, host, probe) (suffrage_agent_probe_success) == 0
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: "The probe {{ $labels.probe }} fails on {{ $labels.host }}{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "The measurement is missing until the probe has worked for a whole window. The agent's log has the error."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageProbeFails.md
        - alert: SuffrageAgentLate
          expr: max by (fleet, host) (suffrage_agent_tick_late_max_seconds) > 1
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: "Suffrage's agent on {{ $labels.host }} runs up to {{ $value | humanizeDuration }} late{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "The host is probably short of CPU or memory. Late samples do not count, so its verdict may become unknown."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageAgentLate.md
        - alert: SuffrageClockOff
          expr: max by (fleet, host) (abs(suffrage_agent_clock_offset_p50_seconds)) > 0.5
          for: 30m
          labels: {severity: warning}
          annotations:
            summary: "The clocks of {{ $labels.host }} and of one of its peers differ by {{ $value | humanizeDuration }}{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "This moves no vote, but it affects certificates and the times in logs. Check the time synchronisation."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageClockOff.md
        - alert: SuffrageExpiresSoon
          expr: >-
            min by (fleet, host, what) (
            label_replace(suffrage_agent_certificate_expiry_timestamp_seconds, "what", "certificate", "", "")
            or label_replace(suffrage_agent_overlay_key_expiry_timestamp_seconds, "what", "Tailscale key", "", "")
            ) - time() < 14 * 86400
          labels: {severity: warning}
          annotations:
            summary: "The {{ $labels.what }} of {{ $labels.host }} {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}{{ else }}has expired{{ end }}{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "Without it the host is cut off from etcd or from the other hosts. Theirs may expire on the same day, and then the quorum is lost."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageExpiresSoon.md
        - alert: SuffrageExpired
          expr: >-
            min by (fleet, host) (suffrage_agent_certificate_expiry_timestamp_seconds) < time()
            unless on (fleet, host) suffrage_host_role{role="standby"} == 1
          labels: {severity: critical}
          annotations:
            summary: "The certificate of {{ $labels.host }} has expired, so its etcd gets no new connections{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "Open connections still work, so restart nothing before you renew it. If most voters lose their connections, every write fails."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageExpired.md
        - alert: SuffrageDiskFills
          expr: min by (fleet, host) (suffrage_agent_disk_free_bytes) < 2^30
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "etcd's disk on {{ $labels.host }} has only {{ $value | humanize1024 }}B free{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "etcd stops when it cannot create its next write-ahead log file, which takes 64 MiB."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageDiskFills.md
        - alert: SuffrageTimeoutsDiffer
          expr: max by (fleet) (suffrage_member_election_timeout_seconds) != min by (fleet) (suffrage_member_election_timeout_seconds)
          for: 30m
          labels: {severity: warning}
          annotations:
            summary: "The fleet's members run with different election timeouts, up to {{ $value | humanizeDuration }}{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "The member with the shortest timeout starts needless elections."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageTimeoutsDiffer.md
        - alert: SuffrageSnapshotFailed
          expr: increase(suffrage_snapshot_failures_total[1d]) > 0
          labels: {severity: warning}
          annotations:
            summary: "A scheduled snapshot on {{ $labels.host }} failed in the last 24 hours{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "Earlier snapshots are kept. The log of Suffrage's agent on that host has the error."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageSnapshotFailed.md
        - alert: SuffrageBackupUnproven
          expr: |
            time() - max by (fleet) (max_over_time(suffrage_backup_proven_timestamp_seconds[14d]) != 0) > 9 * 86400
            or max by (fleet) (suffrage_backup_failing) == 1
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: "The fleet's backup {{ if gt $value 1.0 }}was last proven {{ $value | humanizeDuration }} ago{{ else }}fails{{ end }}{{ with $labels.fleet }} (fleet {{ . }}){{ end }}"
            description: "Earlier backups are kept. Run suffrage status to see what fails."
            runbook_url: file:///usr/share/doc/suffrage/docs/runbooks/SuffrageBackupUnproven.md
