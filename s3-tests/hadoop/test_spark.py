"""A PySpark job that writes partitioned Parquet and reads it back."""

import pytest

from conftest import SERVICE, new_name
from spark import run_job


@pytest.mark.spark
@pytest.mark.timeout(600)
def test_partitioned_tables_are_written_and_read(admin, buckets, s3, tmp_path):
    table = new_name("table")
    run_job(
        admin, [f"ofs://{SERVICE}/s3v/{bucket}/{table}" for bucket in buckets.values()], tmp_path
    )
    # S3 clients see the same tables, and no temporary files are left.
    for bucket in buckets.values():
        keys = [
            entry["Key"]
            for entry in s3.list_objects_v2(Bucket=bucket, Prefix=f"{table}/")["Contents"]
        ]
        files = [key for key in keys if key.endswith(".parquet")]
        assert {key for key in keys if not key.endswith("/")} - set(files) == {f"{table}/_SUCCESS"}
        assert {key.split("/")[1] for key in files} == {f"day={day}" for day in range(7)}
        body = s3.get_object(Bucket=bucket, Key=files[0])["Body"].read()
        assert (body[:4], body[-4:]) == (b"PAR1", b"PAR1")
