// Builds small dashboards, and runs the command on them.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { text } from 'node:stream/consumers';
import type { PanelReport } from '../model';

export const midnight = Date.UTC(2026, 0, 31) / 1000;
export const now = midnight + 12 * 3600 + 100;

const panelOfType =
  (type: string, target: object, options: object = {}) =>
  (queries: string[], defaults: object = {}, overrides: object[] = []) => ({
    type,
    options,
    targets: queries.map((expr, index) => ({ expr, refId: 'ABC'[index], legendFormat: `{{pc}} ${'ABC'[index]}`, ...target })),
    fieldConfig: { defaults, overrides },
  });

export const stat = panelOfType('stat', { instant: true }, { graphMode: 'none' });
export const gauge = panelOfType('bargauge', { instant: true }, { orientation: 'horizontal' });
export const chart = panelOfType('timeseries', { range: true });

export const fixed = (fixedColor: string) => ({ color: { mode: 'fixed', fixedColor } });

export function override(matcher: string, options: string, properties: object): object {
  return { matcher: { id: matcher, options }, properties: Object.entries(properties).map(([id, value]) => ({ id, value })) };
}

/** Renders a dashboard named "sample". Its files stay in the build directory, which render.sh removes. */
export async function render(prometheusUrl: string, panelsByTitle: Record<string, object>, settings: object = {}) {
  const panels = Object.entries(panelsByTitle).map(([title, panel], index) => ({
    title,
    gridPos: { x: (index % 3) * 8, y: Math.floor(index / 3) * 6, w: 8, h: 6 },
    ...panel,
  }));
  const dir = mkdtempSync('test-');
  writeFileSync(`${dir}/sample.json`, JSON.stringify({ title: 'Sample', time: { from: 'now-30d', to: 'now' }, panels, ...settings }));
  const args = ['main.js', '--prometheus', prometheusUrl, '--out', `${dir}/out`, '--now', `${now}`, `${dir}/sample.json`];
  const child = spawn(process.execPath, args);
  const [stderr] = await Promise.all([text(child.stderr), once(child, 'close')]);
  if (child.exitCode === 2) throw new Error(stderr);
  const reports: PanelReport[] = JSON.parse(readFileSync(`${dir}/out/sample.json`, 'utf8'));
  return {
    stderr,
    exitCode: child.exitCode,
    reports: Object.fromEntries(reports.map((report) => [report.title, report])),
    pictureWidth: readFileSync(`${dir}/out/sample.png`).readUInt32BE(16),
  };
}
