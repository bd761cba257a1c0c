"""Runs `spark_job.py` with PySpark, which has its own virtual environment because it is large."""

import functools
import os
import pathlib
import subprocess
import sys

from jars import FOLDER, jars, locked

HERE = pathlib.Path(__file__).resolve().parent


@functools.cache
def python():
    """Installs PySpark if needed, and returns its Python."""
    folder = FOLDER / "spark"
    with locked("spark"):
        subprocess.run(
            [sys.executable, HERE.parent / "make_venv.py", folder, HERE / "requirements-spark.txt"],
            check=True,
        )
    return folder / "bin" / "python"


def run_job(client, urls, folder):
    """Runs the job with a client's settings and token. Fails if the job does."""
    jar = next(jars("2.2.0").glob("ozone-filesystem-hadoop3-*.jar"))
    settings = {
        "spark.master": "local[2]",
        "spark.driver.memory": "1g",
        "spark.driver.extraClassPath": jar,
        "spark.ui.enabled": "false",
        # The table is so small that JIT optimization and code generation would take longer
        # than they save.
        "spark.driver.extraJavaOptions": "-XX:TieredStopAtLevel=1",
        "spark.sql.codegen.wholeStage": "false",
        "spark.sql.shuffle.partitions": "2",
        **{f"spark.hadoop.{name}": value for name, value in client.settings.items()},
    }
    (folder / "spark-defaults.conf").write_text(
        "".join(f"{name} {value}\n" for name, value in settings.items())
    )
    env = os.environ | {
        "SPARK_CONF_DIR": str(folder),
        "HADOOP_TOKEN_FILE_LOCATION": str(client.token),
        "SPARK_LOCAL_IP": "127.0.0.1",
    }
    done = subprocess.run(
        [python(), HERE / "spark_job.py", *urls],
        env=env,
        cwd=folder,
        capture_output=True,
        text=True,
        timeout=300,
    )
    assert done.returncode == 0, f"{done.stdout[-2000:]}\n{done.stderr[-4000:]}"
