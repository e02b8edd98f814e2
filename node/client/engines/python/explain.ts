/** Describes the failure of a script: where in the input, its traceback, and what to do. */

import { pythonRelease } from '../../../engines/python/release.ts';
import { standardModules } from '../../../engines/python/standard-modules.ts';
import { type CommandSetting, memoryMiBRange } from '../../../engines/wasi/origin.ts';
import { splitReport } from '../../../program/traceback.ts';
import type { EngineContext, Explanation, JobFault } from '../../jobs/engine.ts';
import { explainCommand, whereText } from '../exec/explain.ts';

const nativePackages = [
  'numpy',
  'pandas',
  'scipy',
  'polars',
  'pyarrow',
  'matplotlib',
  'sklearn',
  'torch',
  'PIL',
  'lxml',
];

/** Says why a well-known package cannot be added; null for other names. */
export function unsupportedPackage(name: string): string | null {
  return nativePackages.includes(name)
    ? `${name} is not supported, because it needs native extensions. Use the standard library, a pure-Python package or \`anwansi sql\`.`
    : null;
}

/** Failures without an exception, such as an exit status or an endless loop, are those of a command. */
export function explainScript(
  setting: CommandSetting,
  { option }: Pick<EngineContext, 'option'>,
): (fault: JobFault) => Explanation {
  return (fault) => {
    const { summary, lines } = splitReport(fault.said ?? '');
    if (lines.length === 0) return explainCommand(fault);
    const printed = /standard error: (.+)/.exec(summary)?.slice(1) ?? [];
    const exception = lines.find((line) => !/^( |Traceback )/.test(line)) ?? '';
    const isInputIrrelevant = /^(Syntax|Indentation|Tab|ModuleNotFound|Import)Error\b/.test(
      exception,
    );
    const where = isInputIrrelevant ? '' : whereText(fault);
    const message = [`${setting.name} failed${where}`, ...printed, ...lines].join('\n');
    const hint = adviceFor(exception, setting, option);
    return { instead: { code: fault.code, message, ...(hint && { hint }) } };
  };
}

function adviceFor(
  exception: string,
  { name, cut, memoryMiB }: CommandSetting,
  option: EngineContext['option'],
): string | null {
  const missing = /^ModuleNotFoundError: No module named '(\w+)'$/.exec(exception)?.[1];
  if (missing !== undefined)
    return (
      unsupportedPackage(missing) ??
      `Add ${missing} as a .py file, a package folder or a pure-Python wheel: ${option('with')} PATH.`
    );
  const owner = /^AttributeError: module '(\w+)' has no attribute '\w+'$/.exec(exception)?.[1];
  if (owner !== undefined && standardModules.has(owner))
    return `If this works in Python ${pythonRelease.python} on your computer, it needs a service of the operating system that the sandbox lacks, such as signals or processes.`;
  if (exception.startsWith('MemoryError'))
    return `The script needs more than its ${memoryMiB} MiB of memory. Keep less data in memory${memoryMiB < memoryMiBRange.max ? ', or raise the limit' : ''}.`;
  if (
    exception.startsWith('FileNotFoundError') &&
    ["'", "'/"].some((start) => exception.endsWith(`${start}${name}'`))
  )
    return `The script itself is not a file in the sandbox. To let it open __file__, add ${option('file')} ${name}.`;
  if (exception.startsWith('RuntimeError: Could not determine home directory'))
    return `The sandbox has no users or home folders. For an empty one, add ${option('env')} HOME=/tmp.`;
  if (exception.startsWith('sqlite3.OperationalError: disk I/O error'))
    return 'A database in WAL mode needs shared memory, which the sandbox lacks. Convert it on your computer first: sqlite3 FILE "PRAGMA journal_mode=DELETE".';
  if (exception.startsWith('ValueError: unsupported hash type'))
    return 'The engine has no OpenSSL, so it has only the hashes in hashlib.algorithms_guaranteed.';
  if (exception.startsWith('FileNotFoundError'))
    return `A script cannot read your disk. ${cut === 'each' ? 'It gets the path of its file from the argument {}' : `Give its data file with ${option('each')} PATH, or read ${option('input')} from sys.stdin`}. Use ${option('file')} PATH only for files that may be published in the receipt.`;
  if (exception.includes('JSONDecodeError') && cut === 'lines')
    return `The input is cut at line ends. If each file is one JSON document, add ${option('cut')} whole.`;
  return null;
}
