"""fsspec's own abstract tests, for pytest. python_fsspec_test.py provides the cluster."""

import uuid

import fsspec
import pytest
from fsspec.tests import abstract


class TestPicket(abstract.AbstractCopyTests, abstract.AbstractGetTests, abstract.AbstractPutTests,
                 abstract.AbstractOpenTests, abstract.AbstractPipeTests, abstract.AbstractFixtures):
    @pytest.fixture
    def fs(self):
        return fsspec.filesystem("picket")

    @pytest.fixture
    def fs_path(self):
        return f"/{uuid.uuid4()}"
