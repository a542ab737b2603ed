"""The benchmark's options and tables."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Options:
    effort: float
    worst_bytes: int
    worst_filter: str
    worst_timeout: float

    def count(self, usual: int) -> int:
        return max(1, round(usual * self.effort))


class Report:
    """Prints each row at once, and counts the missed targets."""

    def __init__(self) -> None:
        self.misses = 0

    def table(self, title: str, *columns: str) -> None:
        print(f"\n{title}")
        self.row("", *columns)

    def row(self, name: str, *cells: str, met: bool = True) -> None:
        self.misses += not met
        print(f"  {name:50}{''.join(f' {cell:>12}' for cell in cells)}{'' if met else '  MISSED'}", flush=True)


def ms(seconds: float) -> str:
    return f"{seconds * 1_000:,.{1 if seconds < 0.1 else 0}f} ms"
