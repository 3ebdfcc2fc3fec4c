"""Makes the test build the default of the tests, and of the scripts that they start. Outside the tests, it is the release build."""

import os
from pathlib import Path

os.environ.setdefault("BROKER_BINARY", str(Path(__file__).resolve().parents[2] / ".build/test/apus"))
