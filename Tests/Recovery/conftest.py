from contextlib import ExitStack

import pytest

from recovery_site import Site


@pytest.fixture
def site(tmp_path):
    """Starts clusters, each with a directory as its object store."""
    with ExitStack() as stack:
        yield lambda name, settings=None, count=1: stack.enter_context(Site(tmp_path / name, count, settings or {}))
