// The settings that the renderer implements, or that cannot affect the panels in a picture. All others are refused,
// because a picture that ignored a setting would differ from Grafana's.
import type { Dashboard, Panel } from './model';

/** Allows any value (true), one of the listed values, or an object with these keys. Applies to each element of an array. */
type Rule = true | (string | number | boolean)[] | Rules;
type Rules = { [key: string]: Rule | undefined };

const allow = (...keys: string[]): Rules => Object.fromEntries(keys.map((key) => [key, true]));

export const standardFieldOptions: Rules = {
  ...allow('unit', 'decimals', 'min', 'max', 'noValue', 'displayName'),
  color: { mode: ['fixed', 'thresholds', 'palette-classic'], fixedColor: true },
  thresholds: { mode: ['absolute', 'percentage'], steps: allow('value', 'color') },
  mappings: { type: ['value', 'range', 'special'], options: true },
};

export const customFieldOptions: Record<string, Rules | undefined> = {
  timeseries: {
    ...allow('lineWidth', 'fillOpacity', 'spanNulls', 'pointSize', 'barAlignment', 'barWidthFactor'),
    ...allow('axisLabel', 'axisSoftMin', 'axisSoftMax', 'axisWidth'),
    drawStyle: ['line', 'bars', 'points'],
    lineInterpolation: ['linear', 'smooth', 'stepBefore', 'stepAfter'],
    lineStyle: { fill: ['solid', 'dash', 'dot'], dash: true },
    showPoints: ['auto', 'always', 'never'],
    stacking: { mode: ['none', 'normal', 'percent'], group: true },
    axisPlacement: ['auto', 'left', 'right', 'hidden'],
  },
};

const legend: Rules = { ...allow('showLegend', 'calcs'), displayMode: ['list', 'table'], placement: ['bottom', 'right'] };
const reducedValues: Rules = {
  reduceOptions: { calcs: true, fields: [''], values: [false] },
  text: allow('titleSize', 'valueSize'),
};

const panelOptions: Record<string, Rules | undefined> = {
  stat: {
    ...reducedValues,
    ...allow('wideLayout', 'percentChangeColorMode'),
    orientation: ['auto', 'horizontal', 'vertical'],
    textMode: ['auto', 'value', 'value_and_name', 'name'],
    colorMode: ['none', 'value', 'background', 'background_solid'],
    justifyMode: ['auto', 'center'],
    graphMode: ['none'],
    showPercentChange: [false],
  },
  bargauge: {
    ...reducedValues,
    ...allow('showUnfilled', 'minVizWidth', 'minVizHeight', 'maxVizHeight'),
    orientation: ['horizontal'],
    displayMode: ['basic', 'gradient'],
    valueMode: ['color', 'text'],
    namePlacement: ['auto', 'left', 'top', 'hidden'],
    sizing: ['auto', 'manual'],
    legend: { ...legend, showLegend: [false] },
  },
  timeseries: { legend, tooltip: true },
};

/** Defaults of Grafana that are not implemented, so a panel must set these options. */
const unsupportedDefaults: Record<string, object | undefined> = { stat: { graphMode: 'area' }, bargauge: { orientation: 'auto' } };

const datasource: Rules = { type: ['prometheus'], uid: true };
const placement: Rules = { ...allow('id', 'type', 'title'), gridPos: allow('x', 'y', 'w', 'h') };
const rowRules: Rules = { ...placement, collapsed: [false], panels: [] };
const panelRules: Rules = {
  ...placement,
  ...allow('description', 'transparent', 'timeFrom', 'hideTimeOverride', 'interval', 'maxDataPoints'),
  datasource,
  targets: { ...allow('refId', 'expr', 'legendFormat', 'instant', 'range'), datasource },
};
const dashboardRules: Rules = {
  ...allow('id', 'uid', 'title', 'description', 'tags', 'version', 'schemaVersion', 'editable', 'graphTooltip'),
  ...allow('links', 'refresh', 'time', 'timezone', 'panels'),
  timepicker: allow('hidden', 'refresh_intervals'),
  annotations: { list: [] },
  templating: { list: { type: ['datasource'], ...allow('name', 'label', 'query', 'current', 'hide', 'refresh') } },
};

function violations(value: unknown, rule: Rule | undefined, path: string): string[] {
  if (rule === true) return [];
  if (rule === undefined) return [`unsupported ${path}`];
  if (Array.isArray(value)) return value.flatMap((element) => violations(element, rule, path));
  if (!Array.isArray(rule) && typeof value === 'object' && value !== null) {
    return Object.entries(value).flatMap(([key, child]) => violations(child, rule[key], `${path}.${key}`));
  }
  const isListed = Array.isArray(rule) && rule.some((allowed) => allowed === value);
  return isListed ? [] : [`unsupported ${path} ${JSON.stringify(value)}`];
}

/** Finds $name, ${name} and [[name]], but not the $1 of label_replace. */
export function unsupportedVariables(text: string): string[] {
  const variables = text.match(/\$[a-z_]\w*|\$\{[a-z_][^}]*\}|\[\[\w+(:\w+)?\]\]/gi) ?? [];
  return variables.map((variable) => `unsupported variable ${variable}`);
}

/** Checks the dashboard's own settings and its rows. */
export function unsupportedInDashboard(dashboard: Dashboard): string[] {
  const rows = dashboard.panels.filter((panel) => panel.type === 'row');
  return [
    ...violations(dashboard, dashboardRules, 'dashboard'),
    ...violations(rows, rowRules, 'row'),
    ...unsupportedVariables(JSON.stringify(rows)),
  ];
}

export function unsupportedInPanel(panel: Panel): string[] {
  const options = panelOptions[panel.type];
  if (!options) return [`unsupported panel type "${panel.type}"`];
  const custom = customFieldOptions[panel.type] ?? {};
  const fieldConfig: Rules = {
    defaults: { ...standardFieldOptions, custom },
    overrides: { matcher: { id: ['byName', 'byRegexp', 'byFrameRefID'], options: true }, properties: true },
  };
  const ruleFor = (id: string) => (id.startsWith('custom.') ? custom[id.slice('custom.'.length)] : standardFieldOptions[id]);
  const overridden = panel.fieldConfig?.overrides?.flatMap((override) => override.properties) ?? [];
  // Variables in queries are checked after the supported ones have been replaced.
  const withoutQueries = JSON.stringify(panel, (key, value) => (key === 'expr' || key === 'datasource' ? undefined : value));
  const withDefaults = { ...panel, options: { ...unsupportedDefaults[panel.type], ...panel.options } };
  return [
    ...violations(withDefaults, { ...panelRules, options, fieldConfig }, 'panel'),
    ...overridden.flatMap(({ id, value }) => violations(value, ruleFor(id), `override ${id}`)),
    ...unsupportedVariables(withoutQueries),
  ];
}
