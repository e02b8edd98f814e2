"""Writes the sample files into the current folder. Needs pyarrow, openpyxl and XlsxWriter."""
from datetime import date, datetime, time, timedelta
from decimal import Decimal

import openpyxl
import pyarrow as pa
import pyarrow.parquet as pq
import xlsxwriter

columns = [
    pa.array([1.5, None]).cast(pa.float16()),
    pa.array([datetime(1500, 2, 3, 4, 5, 6, 7), None]),
    pa.array([[Decimal("12345678901234567890.12"), None], []]),
    pa.array(["first", "second"]),
    pa.array([1, 2]),
]
pq.write_table(
    pa.table(columns, names=["half", "int96", "list", "twice", "twice"]),
    "arrow.parquet",
    compression="none",
    data_page_version="2.0",
    store_schema=False,
    use_deprecated_int96_timestamps=True,
    write_page_checksum=True,
    write_statistics=False,
)

values = [
    0.1 + 0.7, True, ' a, "b"\n😀 &', date(2024, 2, 29), datetime(2024, 3, 1, 10, 0, 1),
    time(8, 20), timedelta(hours=30),
]
book = openpyxl.Workbook()
book.active.append(["secret"])
book.active.sheet_state = "hidden"
book.create_sheet("Empty")
sheet = book.create_sheet("P&L")
for row in [[], values, ["#DIV/0!", "=1+1"]]:
    sheet.append(row)
book.save("openpyxl.xlsx")

with xlsxwriter.Workbook("xlsxwriter-1904.xlsx", {"date_1904": True}) as book:
    sheet = book.add_worksheet()
    formats = ['0.00 "days"', "General", "@", "yyyymmdd", 22, "h:mm AM/PM", "[h]:mm"]
    for column, (value, code) in enumerate(zip(values, formats)):
        sheet.write(0, column, value, book.add_format({"num_format": code}))
    sheet.write("A2", "=1+1")
