"""Hadoop's contract tests on a single server. `test_cluster.py` runs them while it kills members."""

import pytest

from conftest import SERVICE, new_name
from contract import run_contract


@pytest.mark.timeout(400)
def test_all_contract_tests_pass_except_the_named_ones(admin, buckets, tmp_path):
    run_contract(
        admin, f"ofs://{SERVICE}/s3v/{buckets['fso']}/{new_name('contract')}", tmp_path, timeout=380
    )
