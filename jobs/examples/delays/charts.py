"""Draw charts as SVG."""

from html import escape

ROW_HEIGHT = 24
LONGEST_BAR = 300


def bar_chart(title: str, values: dict[str, float]) -> str:
    """Return a chart with one horizontal bar for each value. A negative value has only its label."""
    scale = LONGEST_BAR / max([1.0, *values.values()])
    parts = [f'<text x="8" y="18" font-weight="bold">{escape(title)}</text>']
    for row, (label, value) in enumerate(values.items(), start=1):
        top, width = row * ROW_HEIGHT + 6, max(0.0, value * scale)
        parts.append(f'<text x="8" y="{top + 14}">{escape(label)}</text>')
        parts.append(f'<rect x="50" y="{top}" width="{width:.1f}" height="18" fill="steelblue"/>')
        parts.append(f'<text x="{width + 56:.1f}" y="{top + 14}">{value}</text>')
    size = f'width="{LONGEST_BAR + 110}" height="{(len(values) + 1) * ROW_HEIGHT + 8}"'
    return f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="13">{"".join(parts)}</svg>\n'
