// Each kind of problem is detected, printed and reported.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { launchBrowser, openPage } from '../browser';
import { chart, fixed, gauge, override, render, stat } from './fixtures';
import { startPrometheus } from './mock';

const noLines = /^the chart draws no lines, bars or points$/;
const cases: Record<string, [panel: object, problem: RegExp]> = {
  'a query error': [stat(['error']), /query A failed: parse error/],
  'no queries': [chart([]), /no queries/],
  'no series': [chart(['nothing']), /query A returned no series/],
  'only NaN': [chart(['NaN']), /only NaN/],
  infinity: [stat(['+Inf']), /only NaN or infinity/],
  'one NaN series of several': [gauge(['partlyNaN']), /instead of a number/],
  'a stat showing noValue': [stat(['nothing'], { noValue: '0' }), /shows "0" instead of a number/],
  'one empty query of several': [chart(['1', 'nothing']), /^query B returned no series$/],
  'lines without width': [chart(['1'], { custom: { lineWidth: 0, showPoints: 'never' } }), noLines],
  'transparent lines': [chart(['1'], fixed('transparent')), noLines],
  'lines beyond the axis': [chart(['100'], { min: 0, max: 1 }), noLines],
  'only a gap in view': [chart(['100', 'jump'], { min: 0, max: 1 }), noLines],
  'a step longer than the range': [{ ...chart(['1']), timeFrom: '3m', interval: '1d' }, noLines],
  'an exponent in a stat': [stat(['5.37e-7']), /value in exponent notation: 5.37e-7/],
  'an exponent on an axis': [chart(['1000'], { unit: 'sci' }), /axis in exponent notation/],
  'an invalid colour': [chart(['1'], { ...fixed('greenish'), custom: { fillOpacity: 50 } }), /greenish/],
  'an unsupported panel type': [{ type: 'piechart' }, /unsupported panel type/],
  'an unsupported panel option': [{ ...stat(['1']), options: { graphMode: 'area' } }, /unsupported .*graphMode "area"/],
  'an unsupported default': [{ ...gauge(['1']), options: {} }, /unsupported .*orientation "auto"/],
  'an unsupported field option': [chart(['1'], { custom: { fillBelowTo: 'A' } }), /unsupported .*fillBelowTo/],
  'an unsupported override': [stat(['1'], {}, [override('byName', 'A', { links: [] })]), /unsupported override links/],
  'an unsupported matcher': [stat(['1'], {}, [override('byType', 'number', {})]), /unsupported .*byType/],
  'an unsupported transformation': [{ ...stat(['1']), transformations: [{ id: 'merge' }] }, /unsupported .*transformations/],
  'a variable in a query': [stat(['1 $job']), /unsupported variable \$job/],
  'a variable in a name': [stat(['1'], { displayName: '${__field.name}' }), /unsupported variable/],
};

const prometheus = await startPrometheus();
const panels = Object.fromEntries(Object.entries(cases).map(([title, [panel]]) => [title, panel]));
const result = await render(prometheus.url, panels, { templating: { list: [{ type: 'query', name: 'job' }] } });

for (const [title, [, expected]] of Object.entries(cases)) {
  test(`detects ${title}`, () => {
    const { problems } = result.reports[title];
    assert.match(problems.join('\n'), expected);
    assert.ok(result.stderr.includes(`sample: ${title}: ${problems[0]}\n`));
  });
}

test('exits with 1, and still writes the picture', () => {
  assert.equal(result.exitCode, 1);
  assert.equal(result.pictureWidth, 1440);
});

test('prints problems of the whole page', () => {
  assert.match(result.stderr, /sample: \(page\): unsupported dashboard.templating.list.type "query"/);
  assert.match(result.stderr, /sample: \(page\): console error/);
});

test('detects uncaught errors, and blocks requests of the page', async (context) => {
  const otherServer = await startPrometheus();
  const browser = await launchBrowser();
  context.after(() => browser.close());
  const problems: string[] = [];
  const page = await openPage(browser, prometheus.url, problems);
  await page.evaluate(() => reportError(new Error('uncaught')));
  await assert.rejects(page.evaluate((url) => fetch(url), otherServer.url));
  assert.ok(problems.includes('page error: uncaught'));
  assert.ok(problems.includes(`blocked request: ${otherServer.url}/`));
  assert.deepEqual(otherServer.requests, []);
});
