// Opens the page in a Chromium that can load only the renderer's own files.
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { type Browser, chromium, type Page, type Route } from 'playwright-core';
import { describeError } from './errors';
import { pageWidth, type Query } from './model';
import { queryPrometheus } from './prometheus';

const origin = 'http://renderer.invalid';
const fonts = 'node_modules/@fontsource/inter/files';
const files: Record<string, string | undefined> = {
  '/': 'page/index.html',
  '/page.js': 'page.js',
  '/page.css': 'page.css',
  '/public/fonts/inter/Inter-Regular.woff2': `${fonts}/inter-latin-400-normal.woff2`,
  '/public/fonts/inter/Inter-Medium.woff2': `${fonts}/inter-latin-500-normal.woff2`,
};

export function launchBrowser(): Promise<Browser> {
  return chromium.launch({
    executablePath: process.env.CHROMIUM,
    args: [
      '--disable-gpu',
      '--disable-lcd-text',
      '--font-render-hinting=none',
      // These also stop Chromium's background requests.
      '--host-resolver-rules=MAP * ~NOTFOUND',
      '--no-proxy-server',
    ],
  });
}

/** Opens the page. Errors and blocked requests are added to `problems` until it closes. */
export async function openPage(browser: Browser, prometheusUrl: string, problems: string[]): Promise<Page> {
  const page = await browser.newPage({ viewport: { width: pageWidth, height: 100 }, locale: 'en-US', timezoneId: 'UTC' });
  page.on('pageerror', (error) => problems.push(`page error: ${describeError(error)}`));
  page.on('console', (message) => {
    if (message.type() === 'error') problems.push(`console error: ${describeError(message.text())}`);
  });
  await page.route('**/*', (route) => serveFile(route, problems));
  await page.exposeFunction('queryPrometheus', (query: Query) => queryPrometheus(prometheusUrl, query));
  await page.goto(origin);
  return page;
}

function serveFile(route: Route, problems: string[]): Promise<void> {
  const url = new URL(route.request().url());
  const icon = url.pathname.match(/\/img\/icons\/\w+\/[\w-]+\.svg$/);
  const file = icon ? `node_modules/@grafana/ui/dist/public${icon[0]}` : files[url.pathname];
  const path = file && fileURLToPath(new URL(file, import.meta.url));
  if (url.origin === origin && path && existsSync(path)) return route.fulfill({ path });
  problems.push(`blocked request: ${url}`);
  return route.abort();
}
