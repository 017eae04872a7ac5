// Package grafana describes the dashboards, and writes the JSON that Grafana
// imports: the files beside it, which are what people use. It uses Grafana's
// Foundation SDK in test files only, so the SDK is not part of the program.
//
// A panel is its title, what it tells, its queries and how their values read.
// No panel says anything by colour alone: what has a colour has a word too.
package grafana

import (
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"strings"

	"github.com/grafana/grafana-foundation-sdk/go/cog"
	"github.com/grafana/grafana-foundation-sdk/go/common"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
	"github.com/grafana/grafana-foundation-sdk/go/prometheus"
	"github.com/grafana/grafana-foundation-sdk/go/stat"
	"github.com/grafana/grafana-foundation-sdk/go/statetimeline"
	"github.com/grafana/grafana-foundation-sdk/go/table"
	"github.com/grafana/grafana-foundation-sdk/go/timeseries"
)

// Dashboard is one page, its panels in reading order.
type Dashboard struct {
	UID, Title, Description string
	// PerHost: the page is about one host, the variable $host.
	PerHost bool
	// AllFleets: the page is about all fleets, and has no variable $fleet.
	AllFleets bool
	Panels    []Panel
}

// Panel is one picture. Width is of 24 columns, 0 for 12; Height in rows of 30
// pixels, 0 for 8.
type Panel struct {
	Title, Description string
	Kind               Kind
	Unit               Unit
	Width, Height      uint32
	Queries            []Query
	// Words are what numbers mean, and Steps from which number on it is what.
	Words map[string]Word
	Steps []Step
	// Min is the lower end of the axis, if it is set.
	Min *float64
	// Empty replaces "No data" in a panel that is often empty.
	Empty string
	// Logarithmic is for a chart that has to show milliseconds beside lost pings.
	Logarithmic bool
	// ValueTitle names the column of figures in a table of one query.
	ValueTitle string
	// Columns make one table of all queries, with a row for each fleet. The keys are the queries' legends.
	Columns map[string]Column
}

// Column is how the values of one query read in a table.
type Column struct {
	Unit  Unit
	Words map[string]Word
}

// Query is one PromQL expression, and what its series are called.
type Query struct{ Expr, Legend string }

// Kind is one of Grafana's panel types.
type Kind string

const (
	Stat     Kind = "stat"
	Series   Kind = "timeseries"
	Timeline Kind = "state-timeline"
	Table    Kind = "table"
)

// Unit is one of Grafana's.
type Unit string

const (
	Seconds Unit = "s"
	Bytes   Unit = "bytes"
	Share   Unit = "percentunit"
	Count   Unit = "none"
	Date    Unit = "dateTimeFromNow" // of milliseconds
)

// Word is what a number reads as.
type Word struct{ Text, Colour string }

// Step is a colour from a number on.
type Step struct {
	From   float64
	Colour string
}

var source = common.DataSourceRef{Type: new("prometheus"), Uid: new("${datasource}")}

// JSON is the page as Grafana imports it.
func (d Dashboard) JSON() ([]byte, error) {
	tags := []string{"suffrage"}
	//lint:ignore SA1019 Grafana 9 to 11 cannot import the newer schema.
	page := dashboard.NewDashboardBuilder(d.Title)
	page.Uid(d.UID).Description(d.Description).Tags(tags).Editable().
		Timezone("browser").Refresh("30s").Time("now-6h", "now").Tooltip(dashboard.DashboardCursorSyncCrosshair).
		Link(dashboard.NewDashboardLinkBuilder("Suffrage").Type(dashboard.DashboardLinkTypeDashboards).Tags(tags).KeepTime(true).IncludeVars(true)).
		WithVariable(dashboard.NewDatasourceVariableBuilder("datasource").Label("Prometheus").Type("prometheus"))
	if !d.AllFleets {
		// If no target has the label, the variable is empty, and that matches all targets.
		page.WithVariable(variable("fleet", "Fleet", "suffrage_leading"))
	}
	if d.PerHost {
		page.WithVariable(variable("host", "Host", `suffrage_agent_up{fleet="$fleet"}`))
	}
	var x, y, row uint32 // the SDK's own layout lets a wide panel run over the edge
	for i, p := range d.Panels {
		w, h := cmp.Or(p.Width, 12), cmp.Or(p.Height, 8)
		if x+w > 24 {
			x, y, row = 0, y+row, 0
		}
		page.WithPanel(placed{p, uint32(i + 1), dashboard.GridPos{X: x, Y: y, W: w, H: h}, d.AllFleets})
		x, row = x+w, max(row, h)
	}
	built, err := page.Build()
	if err != nil {
		return nil, err
	}
	built.Links[0].Placement = nil // the SDK's default hides the links in a menu
	b, err := json.MarshalIndent(built, "", " ")
	return append(b, '\n'), err
}

// variable lets the reader choose among the values that a label has in a metric.
func variable(label, title, metric string) *dashboard.QueryVariableBuilder {
	return dashboard.NewQueryVariableBuilder(label).Label(title).Datasource(source).
		Query(dashboard.StringOrMap{Map: map[string]any{"query": "label_values(" + metric + ", " + label + ")", "refId": label}}).
		Refresh(dashboard.VariableRefreshOnTimeRangeChanged).Sort(dashboard.VariableSortAlphabeticalAsc)
}

var selector = regexp.MustCompile(`\b(?:suffrage|etcd|process)_[a-z0-9_]+\b(\{)?`)

// ofFleet asks each metric of an expression for the fleet that is chosen.
func ofFleet(expr string) string {
	return selector.ReplaceAllStringFunc(expr, func(m string) string {
		if name, more := strings.CutSuffix(m, "{"); more {
			return name + `{fleet="$fleet", `
		}
		return m + `{fleet="$fleet"}`
	})
}

// placed is a panel with its ID and position on the page.
type placed struct {
	Panel
	id        uint32
	at        dashboard.GridPos
	allFleets bool
}

// Build adds to the visualization what all kinds have in common.
func (p placed) Build() (dashboard.Panel, error) {
	v, err := p.visualization().Build()
	if err != nil {
		return v, err
	}
	b := dashboard.NewPanelBuilder().Type(v.Type).Options(v.Options).Transformations(v.Transformations).
		Id(p.id).Title(p.Title).Description(p.Description).Datasource(source).GridPos(p.at).
		Unit(string(p.Unit)).Mappings(mappings(p.Words)).Thresholds(p.thresholds()).ColorScheme(p.colours())
	if v.FieldConfig != nil {
		b.Custom(v.FieldConfig.Defaults.Custom)
	}
	if p.Min != nil {
		b.Min(*p.Min)
	}
	if p.Empty != "" {
		b.NoValue(p.Empty)
	}
	for i, q := range p.Queries {
		ref := string(rune('A' + i))
		if !p.allFleets {
			q.Expr = ofFleet(q.Expr)
		}
		if c, set := p.Columns[q.Legend]; set {
			q.Expr = ofEachFleet(q.Expr)
			b.OverrideByName("Value #"+ref, c.properties(q.Legend))
		}
		query := prometheus.NewDataqueryBuilder().RefId(ref).Datasource(source).Expr(q.Expr).LegendFormat(q.Legend)
		switch p.Kind {
		case Stat:
			query.Instant()
		case Table:
			query.Instant().Format(prometheus.PromQueryFormatTable)
		default:
			query.Range()
		}
		b.WithTarget(query)
	}
	if p.ValueTitle != "" {
		b.OverrideByName("Value", []dashboard.DynamicConfigValue{{Id: "displayName", Value: p.ValueTitle}})
	}
	if p.Columns != nil {
		byFleet := map[string]any{"sort": []map[string]string{{"field": "fleet"}}}
		b.WithTransformation(dashboard.DataTransformerConfig{Id: "merge", Options: map[string]any{}}).
			WithTransformation(dropColumn(sharedLabel)).
			WithTransformation(dashboard.DataTransformerConfig{Id: "sortBy", Options: byFleet})
		b.OverrideByName("fleet", []dashboard.DynamicConfigValue{{Id: "links", Value: []map[string]string{{"title": "Open this fleet", "url": fleetURL}}}})
	}
	return b.Build()
}

const (
	// sharedLabel is a label that all queries of a merged table have.
	sharedLabel = "shared"
	// unknownCell is the value of a fleet for which a query has no result.
	unknownCell = "-1000"
)

// ofEachFleet gives a query a row for each fleet. Grafana merges queries only by a column that all of them have.
// A query without a result has none, and a fleet need not have the label fleet.
func ofEachFleet(expr string) string {
	unknown := `0 * max by (fleet) (up{job=~"suffrage-.+"}) + ` + unknownCell
	return `label_replace(` + expr + ` or ` + unknown + `, "` + sharedLabel + `", "1", "", "")`
}

func dropColumn(name string) dashboard.DataTransformerConfig {
	return dashboard.DataTransformerConfig{Id: "organize", Options: map[string]any{"excludeByName": map[string]bool{name: true}}}
}

// fleetURL opens the dashboard of the fleet that a table's cell names.
const fleetURL = "/d/" + fleetUID + "?var-fleet=${__value.text}&var-datasource=${datasource}"

func (c Column) properties(title string) []dashboard.DynamicConfigValue {
	words := map[string]Word{unknownCell: {"unknown", grey}}
	maps.Copy(words, c.Words)
	return []dashboard.DynamicConfigValue{
		{Id: "displayName", Value: title},
		{Id: "unit", Value: c.Unit},
		{Id: "mappings", Value: mappings(words)},
		{Id: "custom.cellOptions", Value: common.NewTableColorTextCellOptions()},
	}
}

// visualization has the options of the panel's kind. It sets every choice, because the SDK writes ""
// for those that are left out, and Grafana then does not use its default.
func (p Panel) visualization() cog.Builder[dashboard.Panel] {
	last := []string{"lastNotNull"}
	legend := common.NewVizLegendOptionsBuilder().ShowLegend(true)
	tooltip := common.NewVizTooltipOptionsBuilder()
	switch p.Kind {
	case Stat:
		return stat.NewPanelBuilder().ReduceOptions(common.NewReduceDataOptionsBuilder().Calcs(last)).Orientation(common.VizOrientationAuto).
			TextMode(common.BigValueTextModeValueAndName).ColorMode(common.BigValueColorModeValue).GraphMode(common.BigValueGraphModeNone)
	case Series:
		chart := timeseries.NewPanelBuilder()
		if p.Logarithmic {
			chart.ScaleDistribution(common.NewScaleDistributionConfigBuilder().Type(common.ScaleDistributionLog).Log(10))
		}
		return chart.LineWidth(1).FillOpacity(0).ShowPoints(common.VisibilityModeNever).
			Legend(legend.DisplayMode(common.LegendDisplayModeTable).Placement(common.LegendPlacementRight).Calcs(last)).
			Tooltip(tooltip.Mode(common.TooltipDisplayModeMulti).Sort(common.SortOrderDescending))
	case Timeline:
		return statetimeline.NewPanelBuilder().LineWidth(0).FillOpacity(70).ShowValue(common.VisibilityModeAuto).RowHeight(0.9).MergeValues(true).DisablePagination().
			Legend(legend.DisplayMode(common.LegendDisplayModeList).Placement(common.LegendPlacementBottom)).
			Tooltip(tooltip.Mode(common.TooltipDisplayModeSingle).Sort(common.SortOrderNone))
	}
	// Every row of an instant query has the same time.
	return table.NewPanelBuilder().ShowHeader(true).Footer(common.NewTableFooterOptionsBuilder().Reducer([]string{})).
		WithTransformation(dropColumn("Time"))
}

// colours uses thresholds only if the panel has steps. In that mode a state timeline replaces each
// value by its step before it maps values to words, so one step would give one flat bar.
func (p Panel) colours() *dashboard.FieldColorBuilder {
	b := dashboard.NewFieldColorBuilder()
	switch {
	case p.Steps != nil:
		return b.Mode(dashboard.FieldColorModeIdThresholds)
	case p.Kind == Series:
		return b.Mode(dashboard.FieldColorModeIdPaletteClassic)
	}
	return b.Mode(dashboard.FieldColorModeIdFixed).FixedColor("text")
}

func mappings(of map[string]Word) []dashboard.ValueMapping {
	if of == nil {
		return nil
	}
	words := map[string]dashboard.ValueMappingResult{}
	for i, value := range sorted(of) {
		w := of[value]
		words[value] = dashboard.ValueMappingResult{Text: &w.Text, Color: &w.Colour, Index: new(int32(i))}
	}
	return []dashboard.ValueMapping{{ValueMap: &dashboard.ValueMap{Type: dashboard.MappingTypeValueToText, Options: words}}}
}

func (p Panel) thresholds() *dashboard.ThresholdsConfigBuilder {
	steps := []dashboard.Threshold{{Color: "text"}}
	for _, s := range p.Steps {
		steps = append(steps, dashboard.Threshold{Value: &s.From, Color: s.Colour})
	}
	return dashboard.NewThresholdsConfigBuilder().Mode(dashboard.ThresholdsModeAbsolute).Steps(steps)
}
