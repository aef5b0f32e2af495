"""Combine the airports' intervals into one table, the longest mean delay first."""

from pathlib import Path


def mean_delay(row: str) -> float:
    return float(row.split(",")[2])


def main() -> None:
    rows = [row for path in sorted(Path("units").glob("*/stdout")) for row in path.read_text().splitlines()]
    table = "\n".join(["airport,flights,mean,low,high", *sorted(rows, key=mean_delay, reverse=True)])
    Path("delays.csv").write_text(table + "\n")
    print(table)


if __name__ == "__main__":
    main()
