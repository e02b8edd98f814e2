"""Writes the tables of TPC-DS as Parquet files, and its 99 queries.

Needs conda-forge's python-duckdb 1.0.0, which has the generator built in.
Usage: python generate-tpcds.py SCALE FOLDER
"""

import json
import os
import sys

import duckdb

scale, folder = sys.argv[1:]
os.chdir(folder)
database = duckdb.connect()
database.sql("set autoinstall_known_extensions = false; set threads = 1")
database.sql(f"call dsdgen(sf = {float(scale)})")
for (name,) in database.sql("show tables").fetchall():
    database.sql(f"copy {name} to '{name}.parquet'")
# Query 90 has the alias AT, which DuckDB 2.0 reserves.
queries = [text.replace(") AT,", ") am,") for _, text in database.sql("from tpcds_queries()").fetchall()]
with open("tpcds.json", "w") as file:
    json.dump(queries, file)
