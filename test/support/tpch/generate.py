"""Writes the tables of TPC-H as CSV files, and its 22 queries with DuckDB's results.

Needs conda-forge's python-duckdb 1.0.0, which has the generator built in.
Usage: python generate.py SCALE FOLDER
"""
import decimal
import json
import os
import sys

import duckdb

scale, folder = sys.argv[1:]
os.makedirs(folder, exist_ok=True)
os.chdir(folder)
database = duckdb.connect()
database.sql("set autoinstall_known_extensions = false; set threads = 1")
database.sql(f"call dbgen(sf = {float(scale)})")
for (name,) in database.sql("show tables").fetchall():
    database.sql(f"copy {name} to '{name}.csv' (header)")

queries = [
    {"number": number, "original": text.strip().rstrip(";"), "rows": database.sql(text).fetchall()}
    for number, text in database.sql("select * from tpch_queries()").fetchall()
]
with open("queries.json", "w") as file:
    json.dump(queries, file, default=lambda cell: float(cell) if isinstance(cell, decimal.Decimal) else str(cell))
