"""Writes a partitioned table to each URL in the arguments, reads it back, and overwrites one
partition.
"""

import sys

from pyspark.sql import SparkSession

ROWS, DAYS = 20_000, 7
spark = (
    SparkSession.builder.appName("trioxide")
    .config("spark.sql.sources.partitionOverwriteMode", "dynamic")
    .getOrCreate()
)
table = spark.range(ROWS, numPartitions=4).selectExpr(
    "id", f"id % {DAYS} AS day", "sha2(cast(id AS string), 256) AS text"
)

for url in sys.argv[1:]:
    table.write.partitionBy("day").parquet(url)
    back = spark.read.parquet(url)
    assert back.count() == ROWS
    assert back.exceptAll(table.select(back.columns)).isEmpty()
    assert back.where("day = 3").count() == len(range(3, ROWS, DAYS))

    # Only the partition of day 3 is replaced.
    table.where("day = 3").limit(10).write.mode("overwrite").partitionBy("day").parquet(url)
    counts = {
        row["day"]: row["count"] for row in spark.read.parquet(url).groupBy("day").count().collect()
    }
    assert counts == {
        day: 10 if day == 3 else len(range(day, ROWS, DAYS)) for day in range(DAYS)
    }, counts
spark.stop()
