/** Loaded into a node with `--import`: kills it when it has deleted one blob and is about to delete another. */
import files from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';

const { rm } = files;
let count = 0;
files.rm = (path, options) => {
  if (/blobs\/\w\w\/\w\w\//.test(String(path)) && ++count === 2)
    process.kill(process.pid, 'SIGKILL');
  return rm(path, options);
};
syncBuiltinESMExports();
