"""Adds the amounts of a table by site, in cents. program.json declares the columns."""

from collections import Counter
from decimal import Decimal


def map(rows):
    cents = Counter()
    for row in rows:
        cents[row["site"]] += round(Decimal(row["amount"] or 0) * 100)
    return cents


def combine(a, b):
    for site, cents in b.items():
        a[site] = a.get(site, 0) + cents
    return a
