/** The error for Python code that cannot be prepared, or an engine that cannot be built. */
import { ProtocolError } from '../../../protocol/errors.ts';

export type PythonErrorDetail = Readonly<{
  code:
    | 'PYTHON_MISSING'
    | 'PYTHON_MODULE'
    | 'PYTHON_SOURCE'
    | 'PYTHON_BUILD_FAILED'
    | 'PYTHON_PROGRAM';
  message: string;
}>;

/** An error in preparing or running a Python script. */
export class PythonError extends ProtocolError<PythonErrorDetail> {
  constructor(detail: PythonErrorDetail) {
    super(detail, detail.message);
  }
}
