// Runs a panel's queries and builds its view. A failure becomes a problem of that panel, so the others are still drawn.
import type { DataFrame } from '@grafana/data';
import { describeError } from '../errors';
import type { Panel, RenderRequest, Target } from '../model';
import { unsupportedInPanel } from '../supported';
import { barGaugeView } from './bargauge';
import { configureFrames } from './fields';
import { samplesOf, toFrames } from './frames';
import { messageView } from './message';
import { statView } from './stat';
import { buildQuery, timeRange, timeZoneOf } from './time';
import { timeSeriesView } from './timeseries';
import type { PanelData, View } from './view';

export interface LoadedPanel {
  panel: Panel;
  view: View;
  problems: string[];
}

const views: Record<string, (data: PanelData) => View> = {
  stat: statView,
  bargauge: barGaugeView,
  timeseries: timeSeriesView,
};

async function runQuery(target: Target, panel: Panel, request: RenderRequest): Promise<{ frames: DataFrame[]; problem?: string }> {
  try {
    const query = buildQuery(target, panel, request);
    const result = await window.queryPrometheus(query);
    const frames = toFrames(result, target, query);
    if (result.flatMap(samplesOf).some(({ value }) => Number.isFinite(value))) return { frames };
    return { frames, problem: `query ${target.refId} returned ${result.length === 0 ? 'no series' : 'only NaN or infinity'}` };
  } catch (error) {
    return { frames: [], problem: `query ${target.refId} failed: ${describeError(error)}` };
  }
}

export async function loadPanel(panel: Panel, request: RenderRequest): Promise<LoadedPanel> {
  const failed = (problems: string[]) => ({ panel, problems, view: messageView(problems.join('; ')) });
  try {
    const unsupported = unsupportedInPanel(panel);
    if (unsupported.length > 0) return failed(unsupported);
    if (!panel.targets?.length) return failed(['the panel has no queries']);
    const results = await Promise.all(panel.targets.map((target) => runQuery(target, panel, request)));
    const timeZone = timeZoneOf(request.dashboard);
    const frames = configureFrames(results.flatMap((result) => result.frames), panel, timeZone);
    const view = views[panel.type]({ panel, frames, timeZone, range: timeRange(request, panel.timeFrom) });
    return { panel, view, problems: results.flatMap(({ problem }) => problem ?? []) };
  } catch (error) {
    return failed([describeError(error)]);
  }
}
