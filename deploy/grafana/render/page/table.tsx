// The table panel, as plain HTML in the theme's colours.
import { type DisplayValue, type Field, FieldType, formattedValueToString, getFieldDisplayName } from '@grafana/data';
import type { TableFieldOptions } from '@grafana/schema';
import type { CSSProperties } from 'react';
import { noDataView } from './message';
import { theme } from './theme';
import { reportValue } from './values';
import type { PanelData, View } from './view';

function cellStyle(field: Field): CSSProperties {
  const { align = 'auto', width }: Partial<TableFieldOptions> = field.config.custom ?? {};
  const automatic = field.type === FieldType.number ? 'right' : 'left';
  return {
    width,
    height: 36,
    padding: 6,
    textAlign: align === 'auto' ? automatic : align,
    borderBottom: `1px solid ${theme.colors.border.weak}`,
    whiteSpace: 'nowrap',
    overflow: 'hidden',
    textOverflow: 'ellipsis',
  };
}

export function tableView({ panel, frames }: PanelData): View {
  if (frames.length > 1) throw new Error('unsupported table of several results; use one query with the format "table"');
  const [frame] = frames;
  if (!frame?.length || frame.fields.length === 0) return { ...noDataView(panel), inspect: () => ['the table has no rows'] };
  const { fields } = frame;
  const names = fields.map((field) => getFieldDisplayName(field, frame));
  const rows: DisplayValue[][] = Array.from({ length: frame.length }, (_, row) =>
    fields.map((field, column) => ({ ...field.display!(field.values[row]), title: names[column], color: theme.colors.text.primary })),
  );
  const drawCells = (texts: string[]) =>
    texts.map((text, column) => (
      <td key={column} style={cellStyle(fields[column])}>
        {text}
      </td>
    ));
  return {
    values: rows.flatMap((cells) => cells.filter((_, column) => fields[column].type === FieldType.number)).map(reportValue),
    draw: (width, height) => (
      <div style={{ height, overflow: 'hidden' }}>
        <table style={{ width, tableLayout: 'fixed' }}>
          <tbody>
            <tr style={{ color: theme.colors.text.secondary, fontWeight: 500 }}>{drawCells(names)}</tr>
            {rows.map((cells, row) => (
              <tr key={row}>{drawCells(cells.map(formattedValueToString))}</tr>
            ))}
          </tbody>
        </table>
      </div>
    ),
  };
}
