// Reduces series to the values that a panel displays, and checks their notation.
import { type DisplayValue, type FieldDisplay, formattedValueToString, getFieldDisplayValues } from '@grafana/data';
import type { ReportedValue } from '../model';
import { fieldConfigOf } from './fields';
import { theme } from './theme';
import type { PanelData } from './view';

export function reduceSeries({ panel, frames, timeZone }: PanelData, calcs = ['lastNotNull']): FieldDisplay[] {
  return getFieldDisplayValues({
    data: frames,
    fieldConfig: fieldConfigOf(panel),
    reduceOptions: { calcs },
    replaceVariables: (text) => text,
    theme,
    timeZone,
  });
}

export function reportValue(display: DisplayValue): ReportedValue {
  return {
    name: display.title ?? '',
    text: formattedValueToString(display),
    number: Number.isFinite(display.numeric) ? display.numeric : null,
    color: display.color ?? '',
  };
}

/** Reports the series that have no number. Grafana's placeholder for a panel without series counts as one. */
export function missingValueProblems(values: ReportedValue[]): string[] {
  return values.filter(({ number }) => number === null).map(({ text }) => `shows "${text}" instead of a number`);
}

export function reportSeries({ display, view }: FieldDisplay): ReportedValue {
  // The placeholder for a panel without series has no view, and a numeric value of zero.
  return reportValue(view ? display : { ...display, numeric: NaN });
}

export function exponentProblems(place: string, texts: string[]): string[] {
  const example = texts.find((text) => /\de[+-]\d/i.test(text));
  return example ? [`${place} in exponent notation: ${example}`] : [];
}
