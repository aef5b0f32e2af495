// The bar gauge panel: one horizontal bar for each series.
import { type DisplayValueAlignmentFactors, type FieldDisplay, getDisplayValueAlignmentFactors, VizOrientation } from '@grafana/data';
import { BarGaugeDisplayMode, BarGaugeNamePlacement, BarGaugeSizing } from '@grafana/schema';
import type { Options } from '@grafana/schema/dist/esm/raw/composable/bargauge/panelcfg/x/BarGaugePanelCfg_types.gen';
import { BarGauge, VizRepeater } from '@grafana/ui';
import { theme } from './theme';
import { missingValueProblems, reduceSeries, reportSeries } from './values';
import type { PanelData, View } from './view';

export function barGaugeView(data: PanelData): View {
  const options: Partial<Options> = data.panel.options ?? {};
  const series = reduceSeries(data, options.reduceOptions?.calcs);
  const values = series.map(reportSeries);
  const { minVizHeight = 16, maxVizHeight = 300 } = options.sizing === BarGaugeSizing.Manual ? options : {};
  // Grafana names a single bar only if the panel sets a display name.
  const showsNames = series.length > 1 || data.panel.fieldConfig?.defaults.displayName;
  return {
    values,
    inspect: () => missingValueProblems(values),
    draw: (width, height) => (
      <VizRepeater<FieldDisplay, DisplayValueAlignmentFactors>
        width={width}
        height={height}
        source={series}
        renderCounter={0}
        itemSpacing={10}
        minVizHeight={minVizHeight}
        maxVizHeight={maxVizHeight}
        orientation={VizOrientation.Horizontal}
        getValues={() => series}
        getAlignmentFactors={getDisplayValueAlignmentFactors}
        renderValue={({ value, ...cell }) => (
          <BarGauge
            {...cell}
            theme={theme}
            value={value.display}
            field={value.field}
            display={value.view?.getFieldDisplayProcessor(value.colIndex ?? 0)}
            text={options.text}
            displayMode={options.displayMode ?? BarGaugeDisplayMode.Gradient}
            valueDisplayMode={options.valueMode}
            namePlacement={showsNames ? options.namePlacement : BarGaugeNamePlacement.Hidden}
            showUnfilled={options.showUnfilled ?? true}
          />
        )}
      />
    ),
  };
}
