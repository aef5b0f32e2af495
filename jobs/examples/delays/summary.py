"""Print the three destinations with the longest delays from one airport, and draw a chart of ten."""

import sys
from pathlib import Path

import pandas as pd  # type: ignore

from charts import bar_chart

MIN_FLIGHTS = 10


def main(path: Path) -> None:
    by_destination = pd.read_csv(path).groupby("destination")["delay"].agg(flights="count", minutes="mean").round(1)
    worst = by_destination[by_destination["flights"] >= MIN_FLIGHTS].sort_values(["minutes", "destination"], ascending=False)
    chart = bar_chart(f"Mean delay from {path.stem}, in minutes", worst["minutes"].head(10).to_dict())
    Path("figures", f"{path.stem}.svg").write_text(chart, encoding="utf-8")
    worst.head(3).to_csv(sys.stdout, lineterminator="\n")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
