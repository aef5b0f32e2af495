// Decides from a chart's canvas whether its series are visible.
import { colorManipulator } from '@grafana/data';
import type { UPlotConfigBuilder } from '@grafana/ui';
import { theme } from './theme';

/** The smallest change of a colour channel, out of 255, that counts as visible. */
const minContrast = 12;
const background = colorManipulator.decomposeColor(theme.components.panel.background).values;

interface Plot {
  ctx: CanvasRenderingContext2D;
  bbox: { left: number; top: number; width: number; height: number };
}

/** Returns RGBA bytes. Includes one more row at the top and bottom, because a line at zero is drawn on the edge. */
function readPlotArea({ ctx, bbox }: Plot): Uint8ClampedArray {
  if (bbox.width < 1 || bbox.height < 1) return new Uint8ClampedArray();
  return ctx.getImageData(bbox.left, bbox.top - 1, bbox.width, bbox.height + 2).data;
}

function overBackground(pixels: Uint8ClampedArray, offset: number, channel: number): number {
  const alpha = pixels[offset + 3] / 255;
  return pixels[offset + channel] * alpha + background[channel] * (1 - alpha);
}

function differVisibly(before: Uint8ClampedArray, after: Uint8ClampedArray): boolean {
  for (let offset = 0; offset < after.length; offset += 4) {
    for (let channel = 0; channel < 3; channel++) {
      const change = overBackground(after, offset, channel) - overBackground(before, offset, channel);
      if (Math.abs(change) >= minContrast) return true;
    }
  }
  return false;
}

/** Compares the plot area before and after the series are drawn, so that grid lines do not count but grey series do. */
export function watchSeries(config: UPlotConfigBuilder, onDraw: (isVisible: boolean) => void): void {
  let gridOnly: Uint8ClampedArray = new Uint8ClampedArray();
  config.addHook('drawAxes', (plot) => {
    gridOnly = readPlotArea(plot);
  });
  config.addHook('draw', (plot) => onDraw(differVisibly(gridOnly, readPlotArea(plot))));
}
