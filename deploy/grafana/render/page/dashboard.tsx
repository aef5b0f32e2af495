// Lays out the header, the row headings and the panels.
import { dateTimeFormat, rangeUtil, ThemeContext } from '@grafana/data';
import { ErrorBoundary, Icon, PanelChrome } from '@grafana/ui';
import type { CSSProperties } from 'react';
import { describeError } from '../errors';
import type { Panel, RenderRequest } from '../model';
import { headerHeight, margin, panelBox } from './grid';
import type { LoadedPanel } from './load';
import { messageView } from './message';
import { theme } from './theme';
import { timeRange, timeZoneOf } from './time';

const inLine: CSSProperties = { display: 'flex', alignItems: 'center', gap: 8, whiteSpace: 'nowrap' };

function Header({ request }: { request: RenderRequest }) {
  const timeZone = timeZoneOf(request.dashboard);
  const { raw, to } = timeRange(request);
  return (
    <div style={{ ...inLine, height: headerHeight, paddingInline: margin }}>
      <span style={{ ...theme.typography.h3, flexGrow: 1 }}>{request.dashboard.title}</span>
      <Icon name="clock-nine" />
      {rangeUtil.describeTimeRange(raw, timeZone)}
      <span style={{ color: theme.colors.text.secondary }}>until {dateTimeFormat(to, { timeZone, format: 'YYYY-MM-DD HH:mm z' })}</span>
    </div>
  );
}

function RowHeading({ row }: { row: Panel }) {
  return (
    <div style={{ ...inLine, ...theme.typography.h5, fontWeight: 500, position: 'absolute', ...panelBox(row.gridPos) }}>
      <Icon name="angle-down" />
      {row.title}
    </div>
  );
}

function TimeHint({ timeFrom }: { timeFrom: string }) {
  return (
    <span style={{ ...inLine, ...theme.typography.bodySmall, gap: 4, paddingInline: 8, color: theme.colors.text.link }}>
      <Icon name="clock-nine" size="sm" />
      {rangeUtil.describeTextRange(timeFrom).display}
    </span>
  );
}

function PanelFrame({ panel, view, problems }: LoadedPanel) {
  const box = panelBox(panel.gridPos);
  return (
    <div style={{ position: 'absolute', ...box }}>
      <PanelChrome
        width={box.width}
        height={box.height}
        title={panel.title}
        description={panel.description}
        displayMode={panel.transparent ? 'transparent' : 'default'}
        padding={panel.type === 'stat' ? 'none' : 'md'}
        titleItems={panel.timeFrom && !panel.hideTimeOverride && <TimeHint timeFrom={panel.timeFrom} />}
      >
        {(width, height) => (
          <ErrorBoundary onError={(error) => problems.push(`cannot draw: ${describeError(error)}`)}>
            {({ error }) => (error ? messageView(describeError(error)) : view).draw(width, height)}
          </ErrorBoundary>
        )}
      </PanelChrome>
    </div>
  );
}

export function DashboardPage({ request, panels }: { request: RenderRequest; panels: LoadedPanel[] }) {
  const rows = request.dashboard.panels.filter((panel) => panel.type === 'row');
  const boxes = request.dashboard.panels.map((panel) => panelBox(panel.gridPos));
  const height = Math.max(...boxes.map((box) => box.top + box.height)) + margin;
  return (
    <ThemeContext.Provider value={theme}>
      <div style={{ position: 'relative', height, background: theme.colors.background.canvas }}>
        <Header request={request} />
        {rows.map((row, index) => (
          <RowHeading key={index} row={row} />
        ))}
        {panels.map((loaded, index) => (
          <PanelFrame key={index} {...loaded} />
        ))}
      </div>
    </ThemeContext.Provider>
  );
}
