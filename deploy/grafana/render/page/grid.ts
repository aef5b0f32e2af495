// The geometry of Grafana's dashboard grid, in pixels.
import type { GridPos } from '@grafana/schema';
import { pageWidth } from '../model';

export const margin = 16;
export const headerHeight = 48;
const gap = 8;
const rowPitch = 30 + gap;
const columnPitch = (pageWidth - 2 * margin + gap) / 24;

export function panelBox({ x, y, w, h }: GridPos) {
  return {
    left: margin + Math.round(x * columnPitch),
    top: headerHeight + y * rowPitch,
    width: Math.round(w * columnPitch) - gap,
    height: h * rowPitch - gap,
  };
}
