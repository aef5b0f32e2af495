// Draws #chart-data as a bar chart, and redraws it when the page changes.
"use strict";
(() => {
  const figure = document.getElementById("chart");
  if (!figure || !window.uPlot) return;
  const place = figure.querySelector("div"), told = figure.querySelector("p");
  const hint = told.textContent;
  const uses = ["offered", "used", "useful"]; // each is drawn over the one before it
  let bars = [], plot = null;

  const color = (name) => getComputedStyle(figure).getPropertyValue(name).trim();
  const paint = (name) => () => color(name);

  const format = (n, digits) => n.toLocaleString("en", digits).replaceAll(",", "\u202f");

  // The bars, the oldest first, in CPU-hours.
  const read = () => [...document.querySelectorAll("#chart-data li")].map((item) => {
    const bar = { name: item.textContent };
    for (const [use, us] of Object.entries(item.dataset)) bar[use] = { text: format(us / 3600e6, { minimumFractionDigits: 2, maximumFractionDigits: 2 }), hours: us / 3600e6 };
    return bar;
  });

  const say = (at) => {
    const bar = bars[at];
    told.textContent = bar ? bar.name + ": " + uses.filter((u) => bar[u]).map((u) => u + " " + bar[u].text).join(", ") : hint;
  };

  const size = () => ({ width: place.clientWidth, height: place.clientHeight });

  const draw = (shown) => new uPlot({
    ...size(),
    legend: { show: false },
    cursor: { y: false, points: { show: false }, drag: { setScale: false } },
    scales: { x: { time: false, range: () => [-0.6, Math.max(bars.length, 8) - 0.4] }, y: { range: (u, from, to) => [0, to * 1.05 || 1] } },
    axes: [
      {
        stroke: paint("--soft"), font: "12px system-ui, sans-serif", grid: { show: false }, ticks: { show: false }, space: 64, size: 28,
        incrs: [1, 2, 7, 14], values: (u, at) => at.map((n) => bars[n] ? bars[n].name.replace(/^\S+ /, "") : ""),
      },
      {
        stroke: paint("--soft"), font: "12px system-ui, sans-serif", grid: { stroke: paint("--line"), width: 1 }, ticks: { show: false }, size: 64,
        values: (u, at) => at.map((n) => format(n, { maximumSignificantDigits: 3 })),
      },
    ],
    series: [{}, ...shown.map((use) => ({
      label: use, fill: paint("--" + use), stroke: paint("--" + use), width: 0, points: { show: false }, paths: uPlot.paths.bars({ size: [0.7, 48] }),
    }))],
    hooks: { setCursor: [(u) => say(u.cursor.idx)] },
  }, [], place);

  let shown = [];
  const show = () => {
    bars = read();
    figure.hidden = bars.length === 0;
    if (figure.hidden) return;
    document.getElementById("chart-unit").textContent = document.getElementById("chart-data").dataset.unit;
    const now = uses.filter((u) => bars[0][u]);
    if (!plot || now.join() !== shown.join()) {
      if (plot) plot.destroy();
      shown = now;
      plot = draw(shown);
    }
    plot.setData([bars.map((_, n) => n), ...shown.map((u) => bars.map((d) => d[u].hours))]);
    say(plot.cursor.idx);
  };

  show();
  document.addEventListener("shown", show);
  new ResizeObserver(() => { if (plot && place.clientWidth) plot.setSize(size()); }).observe(place);
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => { if (plot) plot.redraw(); });
})();
