// Derives time ranges, query steps and the time variables from a dashboard's settings.
import { dateMath, dateTimeForTimeZone, rangeUtil, type TimeRange } from '@grafana/data';
import type { Dashboard, Panel, Query, RenderRequest, Target } from '../model';
import { unsupportedVariables } from '../supported';
import { panelBox } from './grid';

export function timeZoneOf({ timezone }: Dashboard): string {
  return !timezone || timezone === 'browser' ? 'utc' : timezone;
}

/** Returns the dashboard's range, or that of a panel with the given `timeFrom`. */
export function timeRange({ dashboard, nowSeconds }: RenderRequest, timeFrom?: string): TimeRange {
  // Grafana ignores timeFrom while the dashboard's range is absolute.
  const raw = timeFrom && dateMath.isMathString(dashboard.time.from) ? rangeUtil.describeTextRange(timeFrom) : dashboard.time;
  const parse = (text: string, roundUp: boolean) => {
    const time = dateMath.toDateTime(text, { roundUp, timezone: timeZoneOf(dashboard), now: nowSeconds * 1000 });
    if (!time?.isValid()) throw new Error(`invalid time "${text}"`);
    return time;
  };
  return { from: parse(raw.from, false), to: parse(raw.to, true), raw };
}

export function buildQuery(target: Target, panel: Panel, request: RenderRequest): Query {
  if (target.instant && target.range) throw new Error('unsupported combination of instant and range');
  const { dashboard, scrapeSeconds } = request;
  const range = timeRange(request, panel.timeFrom);
  const [from, to] = [range.from.valueOf() / 1000, range.to.valueOf() / 1000];
  const points = panel.maxDataPoints ?? panelBox(panel.gridPos).width;
  const step = Math.ceil(rangeUtil.calculateInterval(range, points, panel.interval ?? `${scrapeSeconds}s`).intervalMs / 1000);
  const query = replaceVariables(target.expr, {
    __interval: `${step}s`,
    __interval_ms: `${step * 1000}`,
    __rate_interval: `${Math.max(step + scrapeSeconds, 4 * scrapeSeconds)}s`,
    __range: `${Math.round(to - from)}s`,
    __range_s: `${Math.round(to - from)}`,
  });
  if (target.instant) return { query, time: to };

  // Both ends round down to a whole step, so the newest point of a daily chart is the last midnight.
  const utcOffset = dateTimeForTimeZone(timeZoneOf(dashboard), to * 1000).utcOffset() * 60;
  const align = (seconds: number) => Math.floor((seconds + utcOffset) / step) * step - utcOffset;
  return { query, start: align(from), end: align(to), step };
}

function replaceVariables(expression: string, values: Record<string, string | undefined>): string {
  const replaced = expression.replace(/\$__\w+|\$\{__\w+\}/g, (variable) => values[variable.replace(/[${}]/g, '')] ?? variable);
  const [problem] = unsupportedVariables(replaced);
  if (problem) throw new Error(problem);
  return replaced;
}
