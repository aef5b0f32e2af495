// Parses the command line, and reads the dashboards that it names.
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { basename, join } from 'node:path';
import { parseArgs } from 'node:util';
import type { Dashboard } from './model';

export interface Arguments {
  prometheusUrl: string;
  outputDir: string;
  nowSeconds: number;
  scrapeSeconds: number;
  /** By file name, without the extension. */
  dashboards: Map<string, Dashboard>;
}

export function parseArguments(args: string[]): Arguments {
  const text = { type: 'string' } as const;
  const options = { prometheus: text, out: text, now: text, 'scrape-interval': text };
  const { values, positionals } = parseArgs({ args, options, allowPositionals: true });
  if (!values.prometheus || !values.out || positionals.length === 0) {
    throw new Error('--prometheus, --out and at least one dashboard are required; see --help');
  }
  if (!/^https?:\/\//.test(values.prometheus)) throw new Error('--prometheus must be an http:// or https:// URL');
  return {
    prometheusUrl: values.prometheus,
    outputDir: values.out,
    nowSeconds: values.now === undefined ? Date.now() / 1000 : parseSeconds('--now', values.now),
    scrapeSeconds: parseSeconds('--scrape-interval', values['scrape-interval'] ?? '15'),
    dashboards: readDashboards(positionals, values.out),
  };
}

function parseSeconds(flag: string, text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new Error(`${flag} must be a positive whole number of seconds, not "${text}"`);
  return Number(text);
}

function readDashboards(paths: string[], outputDir: string): Map<string, Dashboard> {
  const dashboards = new Map<string, Dashboard>();
  for (const path of paths) {
    const name = basename(path, '.json');
    if (dashboards.has(name)) throw new Error(`two dashboards are named ${name}`);
    dashboards.set(name, readDashboard(path));
    const report = join(outputDir, `${name}.json`);
    if (existsSync(report) && realpathSync(report) === realpathSync(path)) {
      throw new Error(`the report would overwrite ${path}; choose another --out`);
    }
  }
  return dashboards;
}

function readDashboard(path: string): Dashboard {
  try {
    const dashboard: Dashboard = JSON.parse(readFileSync(path, 'utf8'));
    if (!dashboard.time || !dashboard.panels?.length || !dashboard.panels.every((panel) => panel.gridPos)) {
      throw new Error('a dashboard needs a time range, and panels that each have a gridPos');
    }
    return dashboard;
  } catch (cause) {
    throw new Error(`cannot read ${path}`, { cause });
  }
}
