package main

import (
	"net/netip"
	"strings"
	"time"

	"suffrage/internal/base/identity"
	"suffrage/internal/daemon/page"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/host/compose"
	"suffrage/internal/owner/firewall"
	"suffrage/internal/service/admission"
	"suffrage/internal/show/observe"
	"suffrage/internal/show/report"
	"suffrage/internal/show/support"
	"suffrage/internal/show/view"
	"suffrage/internal/show/view/dbview"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/rollout"
	"suffrage/membership/timeline"
	"suffrage/snapshots"
)

// otherOutputs are the JSON values that no command prints, by the name of their schema.
var otherOutputs = map[string]struct {
	title string
	value any
}{
	"inputs":    {"A file NAME.inputs.json of the controller", membership.Inputs{}},
	"timeline":  {"A line of a file DAY.timeline.jsonl of the controller", timeline.Moment{}},
	"api-fleet": {"GET /v1/fleet of the web UI", page.Model{}},
	"api-host":  {"GET /v1/hosts/NAME of the web UI", page.HostModel{}},
}

// commandOutputs has a value of each type that a command prints with -o json. Commas separate commands that print the same.
var commandOutputs = splitCommands(map[string][]any{
	"authority copies, authority take": {admission.Copied{}},
	"authority replace":                {admission.Replacement{}},
	"authority reset":                  {view.AuthorityReset{}},
	"client add":                       {dbview.ClientAdded{}},
	"client list":                      {dbview.ClientList{}},
	"client remove":                    {etcd.Client{}},
	"cluster accept": {struct {
		ClusterID string   `json:"cluster_id"`
		Voters    []string `json:"voters"`
	}{}},
	"cluster adopt, cluster release": {dbview.MoveResult{}},
	"cluster cancel-downgrade": {struct {
		Version string `json:"cluster_version"`
	}{}},
	"cluster create": {founding.Plan{}},
	"cluster readdress": {struct {
		Members map[string]string `json:"members"`
	}{}, struct {
		Host    string     `json:"host"`
		Address netip.Addr `json:"address"`
	}{}},
	"cluster reset":  {founding.Plan{}, view.RestoreResult{}},
	"config check":   {view.ConfigCheck{}},
	"config example": {map[string]any{}},
	"config show":    {view.SharedSettings{}},
	"config set, config unset, snapshot import-s3": {view.SettingsChanged{}},
	"container install": {struct {
		Path string `json:"path"`
	}{}},
	"container service": {struct {
		Services []string `json:"services"`
	}{}},
	"container setup": {compose.Result{}},
	"db defrag, rollout reboot, rollout restart, rollout run, rollout status, rollout stop": {rollout.Rollout{}},
	"db repair":   {dbview.Repair{}},
	"db status":   {dbview.Database{}},
	"demo":        {membership.Decision{}, DemoLed{}, DemoSwap{}},
	"explain":     {view.Explanation{}},
	"history":     {[]etcd.HistoryEntry{}},
	"host admit":  {identity.RosterHost{}},
	"host cancel": {admission.OwnerRequest{}},
	"host down":   {view.HostDown{}},
	"host eligible, host ineligible, host pin, host unpin": {view.HostMark{}, []view.HostMark{}},
	"host witness, host unwitness, clear-quarantine":       {view.HostMark{}, []view.HostMark{}},
	"host firewall": {[]firewall.Rule{}},
	"host invite":   {admission.Invited{}},
	"host list":     {[]view.HostMark{}},
	"host pending":  {admission.Open{}},
	"host reboot":   {view.HostUp{}, view.HostDown{}},
	"host remove":   {view.HostRemoved{}},
	"host replace":  {view.HostReplaced{}},
	"host up":       {view.HostUp{}},
	"identity ca init": {struct {
		CertificateFile string    `json:"certificate_file"`
		Key             string    `json:"key"`
		NotAfter        time.Time `json:"not_after"`
	}{}},
	"identity check": {checkedCertificate{}},
	"identity datastore": {struct {
		Host            string    `json:"host"`
		CertificateFile string    `json:"certificate_file"`
		Key             string    `json:"key"`
		CA              string    `json:"ca"`
		NotAfter        time.Time `json:"not_after"`
	}{}},
	"identity init, identity show": {shownIdentity{}},
	"identity request": {struct {
		Host        string `json:"host"`
		Address     string `json:"address"`
		Fingerprint string `json:"fingerprint"`
		Request     string `json:"request"`
	}{}},
	"identity sign": {struct {
		Host        string    `json:"host"`
		NotAfter    time.Time `json:"not_after"`
		Certificate string    `json:"certificate"`
	}{}},
	"init":            {view.InitResult{}, view.RestoreResult{}},
	"join":            {view.JoinResult{}, []view.NearbyFleet{}},
	"lead":            {membership.LeaderMove{}},
	"mode":            {view.Mode{}},
	"notify test":     {[]view.NotifyResult{}},
	"observe":         {observe.Report{}},
	"operations list": {[]view.OperationRecord{}},
	"operations stop": {membership.Stop{}},
	"operations show, operations retry, operations undo": {view.OperationRecord{}},
	"operations withdraw": {struct {
		Host     string `json:"host"`
		AskedFor bool   `json:"asked_for"`
	}{}},
	"pause, resume":                          {view.Pause{}},
	"plan, decide":                           {membership.Decision{}},
	"qualify":                                {[]view.Qualified{}},
	"replay":                                 {Replayed{}},
	"report":                                 {report.Report{}, support.Archive{}},
	"snapshot backup":                        {view.Backup{}},
	"snapshot key":                           {view.BundleKeys{}},
	"snapshot list":                          {[]snapshots.File{}},
	"snapshot restore":                       {snapshots.Restored{}},
	"snapshot save":                          {view.SavedSnapshot{}},
	"snapshot verify":                        {view.Verified{}},
	"standby check":                          {view.StandbyCheck{}},
	"standby prepare, standby remove, leave": {view.StandbyDone{}},
	"status":                                 {view.Status{}},
	"swap, regrade, remove-dead":             {view.OperationRecord{}, membership.Decision{}},
	"target":                                 {view.Target{}, membership.Decision{}},
	"version":                                {VersionOutput{}},
	"versions":                               {view.Versions{}},
})

func splitCommands(grouped map[string][]any) map[string][]any {
	outputs := map[string][]any{}
	for commands, values := range grouped {
		for command := range strings.SplitSeq(commands, ", ") {
			outputs[command] = values
		}
	}
	return outputs
}

// schemaName returns the name of a command's schema.
func schemaName(command string) string { return strings.ReplaceAll(command, " ", "-") }
