// Applies a panel's field options and overrides to its data.
import {
  applyFieldOverrides,
  type DataFrame,
  type Field,
  FieldColorModeId,
  type FieldConfig,
  FieldConfigOptionsRegistry,
  type FieldConfigSource,
  FieldType,
  type ThresholdsConfig,
  ThresholdsMode,
} from '@grafana/data';
import type { Panel } from '../model';
import { customFieldOptions, standardFieldOptions } from '../supported';
import { theme } from './theme';

// The packages ship with empty registries, which Grafana's application fills. Pictures need no editors.
const noEditor = () => null;

const defaultThresholds: ThresholdsConfig = {
  mode: ThresholdsMode.Absolute,
  steps: [
    { value: -Infinity, color: 'green' },
    { value: 80, color: 'red' },
  ],
};

/** The first step has no lower bound, which JSON writes as null. */
function withBaseStep({ mode, steps: [base, ...steps] }: ThresholdsConfig): ThresholdsConfig {
  return { mode, steps: [{ ...base, value: -Infinity }, ...steps] };
}

function optionRegistry(panelType: string): FieldConfigOptionsRegistry {
  const option = (path: string, isCustom: boolean) => ({
    id: isCustom ? `custom.${path}` : path,
    name: path,
    path,
    isCustom,
    editor: noEditor,
    override: noEditor,
    process: path === 'thresholds' ? withBaseStep : (value: unknown) => value,
    shouldApply: (field: Field) => field.type !== FieldType.time,
  });
  return new FieldConfigOptionsRegistry(() => [
    ...Object.keys(standardFieldOptions).map((path) => option(path, false)),
    ...Object.keys(customFieldOptions[panelType] ?? {}).map((path) => option(path, true)),
  ]);
}

export function fieldConfigOf({ type, fieldConfig }: Panel): FieldConfigSource {
  const defaults: FieldConfig = { thresholds: defaultThresholds, ...fieldConfig?.defaults };
  if (type === 'timeseries') {
    defaults.color ??= { mode: FieldColorModeId.PaletteClassic };
    defaults.custom = { drawStyle: 'line', lineWidth: 1, pointSize: 5, ...defaults.custom };
  }
  return { defaults, overrides: fieldConfig?.overrides ?? [] };
}

export function configureFrames(frames: DataFrame[], panel: Panel, timeZone: string): DataFrame[] {
  return applyFieldOverrides({
    data: frames,
    fieldConfig: fieldConfigOf(panel),
    fieldConfigRegistry: optionRegistry(panel.type),
    replaceVariables: (text) => text,
    theme,
    timeZone,
  });
}
