// Goal: the template `bonds` passes its own tests.
// Method: they run here on its source, with the table in memory.
import '../../programs/templates/bonds/tests/program.test.ts';
