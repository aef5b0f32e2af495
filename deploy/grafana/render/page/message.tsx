// Text that replaces a panel's content.
import type { Panel } from '../model';
import { theme } from './theme';
import type { View } from './view';

export function messageView(text: string, color = theme.colors.error.text): View {
  return {
    values: [],
    draw: (width, height) => <div style={{ width, height, color, display: 'grid', placeItems: 'center' }}>{text}</div>,
  };
}

export function noDataView(panel: Panel): View {
  return messageView(panel.fieldConfig?.defaults.noValue ?? 'No data', theme.colors.text.secondary);
}
