"""Write to, read from and verify an Anwansi network."""

# spec/check.py imports this package, and must run without `cryptography`.
