// The stat panel: one large number for each series.
import { type DisplayValueAlignmentFactors, type FieldDisplay, getDisplayValueAlignmentFactors, VizOrientation } from '@grafana/data';
import type { Options } from '@grafana/schema/dist/esm/raw/composable/stat/panelcfg/x/StatPanelCfg_types.gen';
import { BigValue, BigValueColorMode, BigValueGraphMode, BigValueTextMode, VizRepeater } from '@grafana/ui';
import { theme } from './theme';
import { missingValueProblems, reduceSeries, reportSeries } from './values';
import type { PanelData, View } from './view';

export function statView(data: PanelData): View {
  const { panel } = data;
  const options: Partial<Options> = panel.options ?? {};
  const series = reduceSeries(data, options.reduceOptions?.calcs);
  const values = series.map(reportSeries);
  const { textMode = BigValueTextMode.Auto } = options;
  const needsName = textMode === BigValueTextMode.Auto && (panel.fieldConfig?.defaults.displayName || !panel.title);
  return {
    values,
    inspect: () => missingValueProblems(values),
    draw: (width, height) => (
      <VizRepeater<FieldDisplay, DisplayValueAlignmentFactors>
        width={width}
        height={height}
        source={series}
        renderCounter={0}
        itemSpacing={3}
        autoGrid
        orientation={options.orientation ?? VizOrientation.Auto}
        getValues={() => series}
        getAlignmentFactors={getDisplayValueAlignmentFactors}
        renderValue={({ value, ...cell }) => (
          <BigValue
            {...cell}
            theme={theme}
            value={value.display}
            text={options.text}
            textMode={needsName ? BigValueTextMode.ValueAndName : textMode}
            colorMode={options.colorMode ?? BigValueColorMode.Value}
            graphMode={BigValueGraphMode.None}
            justifyMode={options.justifyMode}
            disableWideLayout={options.wideLayout === false}
          />
        )}
      />
    ),
  };
}
