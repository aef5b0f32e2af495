// The page's entry point: loads the panels, draws them and reports on each.
import { GlobalStyles } from '@grafana/ui';
import { flushSync } from 'react-dom';
import { createRoot } from 'react-dom/client';
import type { PanelReport } from '../model';
import { DashboardPage } from './dashboard';
import { type LoadedPanel, loadPanel } from './load';
import { exponentProblems } from './values';

const quietFrames = 15;
const maxFrames = 1800;

/** Waits until the page stops changing. Icons load late, and a chart appears only after its legend has been measured. */
async function waitUntilStable(container: HTMLElement): Promise<void> {
  let unchangedFrames = 0;
  new MutationObserver(() => (unchangedFrames = 0)).observe(container, { subtree: true, childList: true, attributes: true });
  for (let frame = 0; unchangedFrames++ < quietFrames; frame++) {
    if (frame === maxFrames) throw new Error('the page keeps changing');
    await new Promise(requestAnimationFrame);
    await new Promise((resolve) => setTimeout(resolve)); // Lets React run between frames on a busy machine.
  }
}

function report({ panel, view, problems }: LoadedPanel): PanelReport {
  const texts = view.values.map(({ text }) => text);
  return {
    title: panel.title,
    values: view.values,
    problems: [...problems, ...(view.inspect?.() ?? []), ...exponentProblems('value', texts)],
  };
}

window.renderDashboard = async (request) => {
  // The components measure text only once, so the fonts that the styles declare must be loaded first.
  flushSync(() => createRoot(document.createElement('div')).render(<GlobalStyles />));
  await Promise.all([400, 500].map((weight) => document.fonts.load(`${weight} 14px Inter`)));

  const dataPanels = request.dashboard.panels.filter((panel) => panel.type !== 'row');
  const panels = await Promise.all(dataPanels.map((panel) => loadPanel(panel, request)));
  const container = document.getElementById('root')!;
  flushSync(() => createRoot(container).render(<DashboardPage request={request} panels={panels} />));
  await waitUntilStable(container);
  return panels.map(report);
};
