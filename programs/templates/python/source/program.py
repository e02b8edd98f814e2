"""Counts the requests in an access log by status."""

from collections import Counter


def map(text):
    requests = (line.split(" ") for line in text.split("\n"))
    return Counter(fields[8] for fields in requests if len(fields) > 8)


def combine(a, b):
    for status, count in b.items():
        a[status] = a.get(status, 0) + count
    return a
