// The time series panel: a chart of lines, bars or points.
import { applyNullInsertThreshold, type DataFrame, nullToValue, type TimeRange } from '@grafana/data';
import { LegendDisplayMode, type VizLegendOptions } from '@grafana/schema';
import { TimeSeries, type UPlotConfigBuilder } from '@grafana/ui';
import { noDataView } from './message';
import { watchSeries } from './pixels';
import { exponentProblems, reduceSeries, reportSeries } from './values';
import type { PanelData, View } from './view';

const defaultLegend: VizLegendOptions = { showLegend: true, displayMode: LegendDisplayMode.List, placement: 'bottom', calcs: [] };

/** Turns missing and non-finite samples into gaps. TimeSeries itself inserts gaps only into its first frame. */
function withGaps(frame: DataFrame, range: TimeRange): DataFrame {
  const fields = frame.fields.map((field) => ({
    ...field,
    values: field.values.map((value) => (Number.isFinite(value) ? value : null)),
  }));
  const limits = { refFieldPseudoMin: range.from.valueOf(), refFieldPseudoMax: range.to.valueOf() };
  return nullToValue(applyNullInsertThreshold({ frame: { ...frame, fields }, ...limits }));
}

export function timeSeriesView(data: PanelData): View {
  const { panel, range, timeZone } = data;
  if (data.frames.length === 0) return noDataView(panel);
  const options: { legend?: VizLegendOptions } = panel.options ?? {};
  const legend = { ...defaultLegend, ...options.legend };
  const frames = data.frames.map((frame) => withGaps(frame, range));
  const reduce = (calc: string) => reduceSeries({ ...data, frames }, [calc]).map(reportSeries);
  const legendTexts = legend.calcs.flatMap(reduce).map(({ text }) => text);

  let hasVisibleSeries = false;
  let axisTexts: string[] = [];
  let watched: UPlotConfigBuilder | undefined;
  const watch = (config: UPlotConfigBuilder) => {
    if (config === watched) return null;
    watched = config;
    watchSeries(config, (isVisible) => (hasVisibleSeries = isVisible));
    config.addHook('draw', ({ axes }) => {
      // uPlot has no public accessor for the tick labels that it drew.
      axisTexts = axes.flatMap((axis) => (axis as { _values?: string[] })._values ?? []);
    });
    return null;
  };

  return {
    values: reduce('lastNotNull'),
    inspect: () => [
      ...(hasVisibleSeries ? [] : ['the chart draws no lines, bars or points']),
      ...exponentProblems('axis', axisTexts),
      ...exponentProblems('legend', legendTexts),
    ],
    draw: (width, height) => (
      <TimeSeries frames={frames} width={width} height={height} timeRange={range} timeZone={timeZone} legend={legend} structureRev={1}>
        {watch}
      </TimeSeries>
    ),
  };
}
