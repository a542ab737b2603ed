"""Runs a program with only the packages that installing the client brings."""

import subprocess
import sys
from pathlib import Path

import httptools

CLIENT = Path(__file__).resolve().parents[1] / "src"


def run_bare(program: str) -> subprocess.CompletedProcess[str]:
    # -S hides all installed packages. Their folder is on the path only while httptools is imported.
    packages = Path(httptools.__file__).parents[1]
    setup = f"import sys; sys.path.append({str(packages)!r}); import httptools; sys.path[-1] = {str(CLIENT)!r}"
    return subprocess.run(
        [sys.executable, "-BIS", "-c", f"{setup}\n{program}"], capture_output=True, text=True, timeout=60, check=False)
