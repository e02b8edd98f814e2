/** Lists the public names of a checkout's Python package, with their members and parameters. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { pythonPackageEnvironment, pythonPath } from '../python-client.ts';
import type { Surface } from './surface.ts';

const script = `
import importlib, inspect, json

surface = {}

def is_ours(value):
    return getattr(value, "__module__", "").startswith("anwansi")

def add(name, value):
    surface[name] = ""
    if inspect.isclass(value):
        for base in filter(is_ours, value.__mro__):
            for member in [*vars(base), *inspect.get_annotations(base)]:
                if member == "__init__" or not member.startswith("_"):
                    add(f"{name}.{member}", getattr(value, member, None))
    elif inspect.isroutine(value) and is_ours(value):
        for at, one in enumerate(inspect.signature(value).parameters.values()):
            if not one.name.startswith("_"):
                surface[f"{name}({one.name})"] = "keyword" if one.kind >= one.KEYWORD_ONLY else str(at)

for path in ["anwansi", "anwansi.client", "anwansi.client.private"]:
    module = importlib.import_module(path)
    own = [name for name, value in vars(module).items() if getattr(value, "__module__", "") == path]
    for name in getattr(module, "__all__", own):
        if not name.startswith("_"):
            add(f"{path}.{name}", getattr(module, name))
print(json.dumps(surface))
`;

export function pythonSurfaceOf(root: string): Surface {
  const env = { ...pythonPackageEnvironment, PYTHONPATH: join(root, 'python') };
  return JSON.parse(execFileSync(pythonPath!, ['-c', script], { env, encoding: 'utf8' }));
}
