"""Import this before `moaiflow` to test the package in src, instead of the generated single file in this folder."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent / "src"))
