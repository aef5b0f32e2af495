// The command behind render.sh: writes a picture and a report for each dashboard.
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Browser } from 'playwright-core';
import { type Arguments, parseArguments } from './arguments';
import { launchBrowser, openPage } from './browser';
import { describeError } from './errors';
import type { Dashboard } from './model';
import { unsupportedInDashboard } from './supported';

/** Returns the dashboard's problems as "panel: problem" lines. */
async function render(browser: Browser, name: string, dashboard: Dashboard, args: Arguments): Promise<string[]> {
  const { prometheusUrl, outputDir, nowSeconds, scrapeSeconds } = args;
  const pageProblems = unsupportedInDashboard(dashboard);
  const page = await openPage(browser, prometheusUrl, pageProblems);
  const reports = await page
    .evaluate((json) => window.renderDashboard(JSON.parse(json)), JSON.stringify({ dashboard, nowSeconds, scrapeSeconds }))
    .catch((error: unknown) => {
      pageProblems.push(`page error: ${describeError(error)}`);
      return [];
    });
  await page.screenshot({ path: join(outputDir, `${name}.png`), fullPage: true });
  await page.close();
  await writeFile(join(outputDir, `${name}.json`), JSON.stringify(reports, null, 2) + '\n');
  return [{ title: '(page)', problems: [...new Set(pageProblems)] }, ...reports].flatMap(({ title, problems }) =>
    problems.map((problem) => `${title}: ${problem}`),
  );
}

async function main(args: Arguments): Promise<void> {
  await mkdir(args.outputDir, { recursive: true });
  const browser = await launchBrowser();
  try {
    for (const [name, dashboard] of args.dashboards) {
      for (const problem of await render(browser, name, dashboard, args)) {
        console.error(`${name}: ${problem}`);
        process.exitCode = 1;
      }
    }
  } finally {
    await browser.close();
  }
}

try {
  await main(parseArguments(process.argv.slice(2)));
} catch (error) {
  console.error(`render.sh: ${describeError(error)}`);
  process.exitCode = 2;
}
