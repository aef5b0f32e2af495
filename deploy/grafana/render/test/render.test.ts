// Sound panels pass, and are queried and displayed as their settings require.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { chart, fixed, gauge, midnight, now, override, render, stat } from './fixtures';
import { startPrometheus } from './mock';

const steps = [
  { value: null, color: '#00ff00' },
  { value: 5, color: '#ff0000' },
];
const mappings = [
  { type: 'range', options: { from: 0, to: 0.01, result: { text: '< 0.01' } } },
  { type: 'value', options: { 1: { text: 'up' } } },
];
const stacked = { lineWidth: 0, fillOpacity: 80, showPoints: 'never', stacking: { mode: 'normal' } };
const rightAxis = { 'custom.axisPlacement': 'right', 'custom.axisLabel': 'cores', 'custom.lineStyle': { fill: 'dash' } };

const prometheus = await startPrometheus();
const { stderr, exitCode, reports, pictureWidth } = await render(prometheus.url, {
  heading: { type: 'row', collapsed: false, panels: [] },
  locale: stat(['12345.6 instant $__range'], { unit: 'locale', decimals: 0, ...fixed('#123456') }),
  thresholds: stat(['-1', '7'], { thresholds: { mode: 'absolute', steps } }),
  mappings: stat(['5e-7', '1'], { mappings }),
  overrides: gauge(['1', '2', '3'], { min: 0 }, [
    override('byName', 'pc0 A', { unit: 'suffix: h' }),
    override('byRegexp', '/B$/', { decimals: 2 }),
    override('byFrameRefID', 'C', { displayName: 'third' }),
  ]),
  'constant zero': chart(['0'], { min: 0, custom: { showPoints: 'never' } }),
  'grey area': chart(['1'], { ...fixed('#808080'), custom: stacked }),
  'single point': chart(['newest'], { custom: { showPoints: 'always' } }),
  'single bar': { ...chart(['newest daily'], { min: 0, custom: { ...stacked, drawStyle: 'bars' } }), interval: '1d' },
  'spanned gap': chart(['100', 'jump'], { min: 0, max: 1, custom: { spanNulls: true } }),
  'two axes': chart(['1', 'jump'], {}, [override('byFrameRefID', 'B', rightAxis)]),
  week: { ...chart(['1 week $__range ${__interval} $__rate_interval']), timeFrom: '7d' },
});
const texts = (title: string) => reports[title].values.map(({ text }) => text);
const request = (word: string) => prometheus.requests.find(({ query }) => query.includes(word));

test('sound panels pass', () => {
  assert.deepEqual({ stderr, exitCode, pictureWidth }, { stderr: '', exitCode: 0, pictureWidth: 1440 });
  assert.equal(reports.heading, undefined);
});

test('values are reported as displayed', () => {
  assert.deepEqual(reports.locale.values, [{ name: 'pc0 A', text: '12,346', number: 12345.6, color: '#123456' }]);
  assert.deepEqual(reports.thresholds.values.map(({ color }) => color), ['#00ff00', '#ff0000']);
  assert.deepEqual(texts('mappings'), ['< 0.01', 'up']);
  assert.deepEqual(texts('two axes'), ['1', '100']);
});

test('overrides apply', () => {
  assert.match(texts('overrides').join(), /^1 +h,2\.00,3$/);
  assert.equal(reports.overrides.values[2].name, 'third');
});

test('queries follow the time range, the width and the minimum step', () => {
  assert.deepEqual(request('instant'), { query: '12345.6 instant 2592000s', time: `${now}` });
  assert.deepEqual(request('daily'), { query: 'newest daily', start: `${midnight - 30 * 86400}`, end: `${midnight}`, step: '86400' });
  assert.equal(request('week')?.query, '1 week 604800s 1200s 1215s');
});
