// The interface that each panel type implements.
import type { DataFrame, TimeRange } from '@grafana/data';
import type { ReactNode } from 'react';
import type { Panel, ReportedValue } from '../model';

export interface PanelData {
  panel: Panel;
  frames: DataFrame[];
  range: TimeRange;
  timeZone: string;
}

export interface View {
  values: ReportedValue[];
  draw(width: number, height: number): ReactNode;
  /** Returns the problems specific to the panel type. Called once the page has been drawn. */
  inspect?(): string[];
}
