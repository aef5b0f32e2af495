// Converts Prometheus results to Grafana's data frames.
import { createDataFrame, type DataFrame, FieldType } from '@grafana/data';
import type { Query, Series, Target } from '../model';

export function samplesOf(series: Series): { time: number; value: number }[] {
  const samples = series.value ? [series.value] : (series.values ?? []);
  return samples.map(([seconds, text]) => ({ time: seconds * 1000, value: Number(text.replace('Inf', 'Infinity')) }));
}

export function toFrames(result: Series[], target: Target, query: Query): DataFrame[] {
  return result.map((series) => seriesFrame(series, target, query));
}

function seriesName({ metric }: Series, { legendFormat }: Target, { query }: Query): string {
  if (legendFormat && legendFormat !== '__auto') {
    return legendFormat.replace(/\{\{\s*(\w+)\s*\}\}/g, (_, label: string) => metric[label] ?? '');
  }
  const { __name__: name = '', ...labels } = metric;
  const pairs = Object.entries(labels).map(([label, value]) => `${label}="${value}"`);
  return pairs.length > 0 ? `${name}{${pairs.join(', ')}}` : name || query;
}

function seriesFrame(series: Series, target: Target, query: Query): DataFrame {
  const samples = samplesOf(series);
  const interval = 'step' in query ? query.step * 1000 : undefined;
  return createDataFrame({
    refId: target.refId,
    fields: [
      { name: 'Time', type: FieldType.time, config: { interval }, values: samples.map(({ time }) => time) },
      {
        name: 'Value',
        type: FieldType.number,
        labels: series.metric,
        config: { displayNameFromDS: seriesName(series, target, query) },
        values: samples.map(({ value }) => value),
      },
    ],
  });
}
