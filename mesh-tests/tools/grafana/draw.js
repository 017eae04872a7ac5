// Says what a reader would see in Grafana's panels. Grafana's own library does the work: transformations, overrides, units,
// value mappings, thresholds and the names of series.
//
// The input is a JSON list of {panel, results}: a panel of a dashboard, and Prometheus's result for each of its queries.
// The output is a list of what each shows. mesh-tests/prometheus/grafana_test.go has its types.
"use strict";
const fs = require("node:fs");
const grafana = require("@grafana/data");
const { lastValueFrom } = require("rxjs");

// The library expects a browser.
globalThis.window = {};
globalThis.navigator ??= { language: "en", languages: ["en"] };

const theme = grafana.createTheme();
const replaceVariables = (text) => text;

// Grafana's application fills these two registries at its start.
grafana.standardTransformersRegistry.setInit(() => {
  const byID = new Map(Object.values(grafana.standardTransformers).map((t) => [t.id, t]));
  return [...byID.values()].map((t) => ({ id: t.id, name: t.name, transformation: async () => t }));
});
grafana.standardFieldConfigEditorRegistry.setInit(() => {
  const option = (id, process, shouldApply = () => true) => ({ id, path: id, name: id, process, shouldApply });
  return [
    option("unit", grafana.unitOverrideProcessor),
    option("min", grafana.numberOverrideProcessor, (field) => field.type === "number"),
    option("displayName", grafana.displayNameOverrideProcessor),
    option("noValue", grafana.stringOverrideProcessor),
    option("color", grafana.identityOverrideProcessor),
    option("links", grafana.dataLinksOverrideProcessor),
    option("mappings", grafana.valueMappingsOverrideProcessor),
    option("thresholds", grafana.thresholdsOverrideProcessor),
  ];
});

// The next three functions stand in for Grafana's Prometheus data source, which is not in the library.

const numberOf = (text) => Number(text.replace("Inf", "Infinity"));

// seriesFrames has one frame for each series.
function seriesFrames(target, result) {
  return result.map(({ metric, value, values = [value] }) => {
    const config = { displayNameFromDS: grafana.renderLegendFormat(target.legendFormat, metric) };
    const fields = [
      { name: "Time", type: "time", values: values.map(([at]) => at * 1000) },
      { name: "Value", type: "number", labels: metric, config, values: values.map(([, v]) => numberOf(v)) },
    ];
    return grafana.createDataFrame({ refId: target.refId, fields });
  });
}

// tableFrame has a column for each label. So an empty result has only the columns of the time and the value.
function tableFrame(target, result, isAlone) {
  const labels = [...new Set(result.flatMap(({ metric }) => Object.keys(metric).sort()))];
  const fields = [
    { name: "Time", type: "time", values: result.map(({ value }) => value[0] * 1000) },
    ...labels.map((name) => ({ name, type: "string", values: result.map(({ metric }) => metric[name] ?? "") })),
    { name: isAlone ? "Value" : `Value #${target.refId}`, type: "number", values: result.map(({ value }) => numberOf(value[1])) },
  ];
  return grafana.createDataFrame({ refId: target.refId, fields });
}

function framesOf({ targets }, results) {
  return targets.flatMap((target, i) =>
    target.format === "table" ? tableFrame(target, results[i], targets.length === 1) : seriesFrames(target, results[i]),
  );
}

// checkNames throws on a name that Grafana would ignore without a word.
function checkNames({ transformations = [], fieldConfig }) {
  for (const { id } of transformations) grafana.standardTransformersRegistry.get(id);

  const properties = fieldConfig.overrides?.flatMap((o) => o.properties) ?? [];
  for (const { id } of properties) if (!id.startsWith("custom.")) grafana.standardFieldConfigEditorRegistry.get(id);

  const units = [fieldConfig.defaults.unit, ...properties.filter((p) => p.id === "unit").map((p) => p.value)];
  for (const unit of units) if (!grafana.getValueFormatterIndex()[unit]) throw new Error(`Grafana has no unit ${unit}`);
}

const cellOf = (shown) => ({ text: grafana.formattedValueToString(shown), colour: shown.color, number: String(shown.numeric) });

// columnsOf lists the values of each field, as a table, a chart's tooltip or a timeline shows them.
function columnsOf(frame, data, withTime) {
  return frame.fields
    .filter((field) => withTime || field.type !== "time")
    .map((field) => ({ name: grafana.getFieldDisplayName(field, frame, data), cells: field.values.map((v) => cellOf(field.display(v))) }));
}

async function draw({ panel, results }) {
  checkNames(panel);
  const { fieldConfig, options, transformations = [] } = panel;
  const transformed = await lastValueFrom(grafana.transformDataFrame(transformations, framesOf(panel, results)));
  const data = grafana.applyFieldOverrides({ data: transformed, fieldConfig, replaceVariables, theme, timeZone: "utc" });

  if (data.every((frame) => frame.length === 0)) return { columns: [] }; // "No data"
  if (panel.type === "table") return { tables: data.length, columns: columnsOf(data[0], data, true) };
  if (panel.type !== "stat") return { columns: data.flatMap((frame) => columnsOf(frame, data, false)) };

  const figures = grafana.getFieldDisplayValues({ data, fieldConfig, reduceOptions: options.reduceOptions, replaceVariables, theme });
  return { columns: figures.map(({ display }) => ({ name: display.title, cells: [cellOf(display)] })) };
}

Promise.all(JSON.parse(fs.readFileSync(0, "utf8")).map(draw)).then((all) => process.stdout.write(JSON.stringify(all)));
