// Types shared by the command and the page that it opens in Chromium.
import type { FieldConfigSource } from '@grafana/data';
import type { GridPos } from '@grafana/schema';

export const pageWidth = 1440;

export interface Target {
  refId: string;
  expr: string;
  legendFormat?: string;
  instant?: boolean;
  range?: boolean;
}

export interface Panel {
  type: string;
  title: string;
  description?: string;
  transparent?: boolean;
  gridPos: GridPos;
  timeFrom?: string;
  hideTimeOverride?: boolean;
  interval?: string;
  maxDataPoints?: number;
  targets?: Target[];
  fieldConfig?: FieldConfigSource;
  options?: object;
}

export interface Dashboard {
  title: string;
  time: { from: string; to: string };
  timezone?: string;
  panels: Panel[];
}

export interface RenderRequest {
  dashboard: Dashboard;
  nowSeconds: number;
  scrapeSeconds: number;
}

export interface ReportedValue {
  name: string;
  text: string;
  /** Null if the value is missing or not finite. */
  number: number | null;
  color: string;
}

export interface PanelReport {
  title: string;
  values: ReportedValue[];
  problems: string[];
}

export type Sample = [seconds: number, value: string];

/** One element of a Prometheus result: instant queries have `value`, range queries `values`. */
export interface Series {
  metric: Record<string, string>;
  value?: Sample;
  values?: Sample[];
}

export type Query = { query: string; time: number } | { query: string; start: number; end: number; step: number };

declare global {
  interface Window {
    /** Provided by the page. Resolves when all panels are drawn. */
    renderDashboard(request: RenderRequest): Promise<PanelReport[]>;
    /** Provided by the command, because the page has no network access. */
    queryPrometheus(query: Query): Promise<Series[]>;
  }
}
