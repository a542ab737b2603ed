"""Collects the rows, judges their growth, and prints them."""

import enum
from collections.abc import Iterable
from dataclasses import dataclass, field, replace

from .costs import Cost, Meter, Operation, Prepared
from .yardsticks import Yardstick, copy_seconds

GROWTH_LIMIT = 2.5
# A change of a list or a text may also take as long as this many copies of its bytes. Copying a list costs more than
# copying its bytes, because each item is retained and released. A much higher number would also excuse parsing it.
ALLOWED_COPIES = 15
SUMMARY_ROWS = 12
HEADING = f"{'':50}{'size':>10}{'client':>9}{'hub':>9}{'kB':>9}{'yardstick':>10}{'gap':>27}{'growth':>7}"


class Job(enum.Enum):
    """How the necessary work of an operation depends on the row's size."""

    FLAT = enum.auto()
    LINEAR = enum.auto()
    # Flat, apart from copying the changed list or text. The size is in bytes.
    FLAT_WITH_COPY = enum.auto()


class Verdict(enum.Enum):
    FINE = ""
    COPIES = "(copy)"
    TOO_FAST = "!"


@dataclass(frozen=True)
class Row:
    name: str
    size: int
    cost: Cost
    yardstick: Yardstick
    job: Job
    smaller: "Row | None"

    @property
    def gap(self) -> float:
        return self.cost.seconds / self.yardstick.seconds

    @property
    def growth(self) -> float:
        """It is 1 if the cost grew as the job did, and 0 at the smallest size."""
        if not self.smaller:
            return 0
        job = self.size / self.smaller.size if self.job is Job.LINEAR else 1
        return self.cost.seconds / self.smaller.cost.seconds / job

    @property
    def verdict(self) -> Verdict:
        if not self.smaller or self.growth < GROWTH_LIMIT:
            return Verdict.FINE
        if self.job is Job.FLAT_WITH_COPY:
            rest = self.cost.seconds - ALLOWED_COPIES * copy_seconds(self.size)
            if rest < GROWTH_LIMIT * self.smaller.cost.seconds:
                return Verdict.COPIES
        return Verdict.TOO_FAST

    def __str__(self) -> str:
        cost, size = self.cost, f"{self.size:,}" if self.size else ""
        line = (
            f"{self.name:50}{size:>10}{cost.client_seconds * 1e3:9.2f}{cost.server_seconds * 1e3:9.2f}"
            f"{cost.server_bytes / 1e3:9,.0f}{self.yardstick.seconds * 1e3:10.3f} {self.yardstick.label:19}"
            f"{self.gap:7.1f}")
        if self.smaller:
            line += f"{self.growth:7.1f} {'linear' if self.job is Job.LINEAR else 'flat'} {self.verdict.value}"
        return line.rstrip()


@dataclass
class Report:
    """The rows of one or several parts."""

    by_name: dict[str, list[Row]] = field(default_factory=dict)
    failures: list[str] = field(default_factory=list)

    @property
    def rows(self) -> list[Row]:
        return [row for rows in self.by_name.values() for row in rows]

    @property
    def has_passed(self) -> bool:
        return not self.failures and not self._rows_with(Verdict.TOO_FAST)

    def add(self, name: str, size: int, cost: Cost, yardstick: Yardstick, job: Job) -> None:
        """Add the sizes of one name in ascending order."""
        rows = self.by_name.setdefault(name, [])
        rows.append(Row(name, size, cost, yardstick, job, rows[-1] if rows else None))

    def fail(self, name: str, size: int, error: Exception) -> None:
        place = f"{name}, size {size:,}" if size else name
        self.failures.append(f"{place}: {type(error).__name__}: {str(error)[:300]}")

    def include(self, other: "Report") -> None:
        self.by_name |= other.by_name
        self.failures += other.failures

    def print_summary(self) -> None:
        too_fast, copies = self._rows_with(Verdict.TOO_FAST), self._rows_with(Verdict.COPIES)
        print_section("Widest gaps", sorted(self.rows, key=lambda row: -row.gap)[:SUMMARY_ROWS])
        print_section("Allowed to grow, because they copy a changed list or text", copies)
        print_section(f"Grow at least {GROWTH_LIMIT} times as fast as their job", too_fast)
        print_section("Failed", self.failures)
        print(f"\nrows: {len(self.rows)}, too fast: {len(too_fast)}, allowed copies: {len(copies)}, "
              f"failed: {len(self.failures)}")

    def _rows_with(self, verdict: Verdict) -> list[Row]:
        return sorted((row for row in self.rows if row.verdict is verdict), key=lambda row: -row.growth)


def print_section(title: str, items: Iterable[object]) -> None:
    if lines := list(items):
        print(f"\n{title}", *lines, sep="\n", flush=True)


@dataclass(frozen=True)
class Rows:
    """Measures operations at one size, and adds them to a report. An operation that raises fails only its own row."""

    report: Report
    size: int
    meter: Meter = field(default_factory=Meter)

    def sized(self, size: int) -> "Rows":
        return replace(self, size=size)

    def through(self, helper: int) -> "Rows":
        """Also counts the process `helper` as the client."""
        return replace(self, meter=replace(self.meter, helper=helper))

    def add(
        self, name: str, operation: Operation | Prepared, yardstick: Yardstick, job: Job = Job.FLAT, *,
        most: int | None = None, warm: bool = True, per: int = 1,
    ) -> None:
        """Shows the mean of up to `most` calls, each of which does the operation `per` times."""
        most = most or (8 if isinstance(operation, Prepared) else 200)
        try:
            cost = self.meter.measure(operation, most=most, warm=warm)
        except Exception as error:  # noqa: BLE001, because the report lists it
            self.report.fail(name, self.size, error)
        else:
            self.report.add(name, self.size, cost / per, yardstick, job)

    def once(self, name: str, operation: Operation, yardstick: Yardstick, job: Job = Job.FLAT, *, per: int = 1) -> None:
        self.add(name, operation, yardstick, job, most=1, warm=False, per=per)
