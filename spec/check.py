#!/usr/bin/env python3
"""Verifies receipts, state proofs and proofs of tables by the pages of spec/protocol, without a network.

  python3 spec/check.py FILE... [--trust dev|TRUST.json]
  python3 spec/check.py --vectors

Prints its findings and VERIFIED (exit code 0), REFUTED (4) or CANNOT TELL (5). It runs no program:
the fold of the lanes' values and the rendering of the result are left to `anwansi verify`. So is
the step in the proof of a machine's answer: such a file is REFUTED, or at best CANNOT TELL.
Of a staged query it checks the jobs and the exchanges between them, but not the engine or the plan.
Needs Python 3.11 and nothing else. It is slow, and made to be read: the product is checked against
it, and both against the vectors.
"""
import argparse
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parent.parent / 'python'))

from anwansi.checker.audit import audited, read_trust  # noqa: E402
from anwansi.checker.history import audited_history, is_history  # noqa: E402
from anwansi.checker.machine import audited_answer, is_of_answer  # noqa: E402
from anwansi.checker.stages import audited_stages, is_staged  # noqa: E402
from anwansi.checker.statement import audited_statement, is_statement  # noqa: E402
from anwansi.checker.table import audited_table, is_of_table  # noqa: E402
from anwansi.checker.values import Refused  # noqa: E402
from anwansi.checker.vectors import differences  # noqa: E402

# Of several files, the first of these that was told of one.
exit_codes = {'REFUTED': 4, 'CANNOT TELL': 5, 'VERIFIED': 0}


def main():
    parser = argparse.ArgumentParser(description=__doc__.split('\n')[0])
    parser.add_argument('files', nargs='*', metavar='FILE', help='a receipt or a proof')
    parser.add_argument('--trust', help='"dev" for development networks, or a trust file')
    vectors = Path(__file__).parent / 'vectors'
    parser.add_argument('--vectors', nargs='?', metavar='FOLDER', const=vectors,
                        help='compare this program with spec/vectors, or with another folder')
    words = parser.parse_args()
    if words.vectors is not None:
        different, count = differences(Path(words.vectors))
        print(*different, f'{count - len(different)} of {count} vectors are met', sep='\n')
        return 1 if different else 0
    if not words.files:
        parser.error('which file?')
    try:
        trust = words.trust
        if trust not in (None, 'dev'):
            trust = read_trust(Path(trust).read_bytes())
        files = [Path(file).read_bytes() for file in words.files]
    except (OSError, Refused) as why:
        parser.error(str(why))
    verdicts = []
    for data in files:
        audit = (audited_table if is_of_table(data) else
                 audited_statement if is_statement(data) else
                 audited_history if is_history(data) else
                 audited_stages if is_staged(data) else
                 audited_answer if is_of_answer(data) else audited)
        _, findings, verdict = audit(data, trust)
        for check, status, because in findings:
            print(f'{check:9} {status:8} {because}')
        print(verdict)
        verdicts.append(verdict)
    return next(code for verdict, code in exit_codes.items() if verdict in verdicts)


if __name__ == '__main__':
    sys.exit(main())
