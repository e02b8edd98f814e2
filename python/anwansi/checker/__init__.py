"""The independent checker: the pages of spec/protocol in Python, without dependencies."""
