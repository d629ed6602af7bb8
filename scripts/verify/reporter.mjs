// A Vitest reporter that stores the result of each file as soon as the file ends, and reports progress to `verify`.
import { writeSync } from 'node:fs';
import { relative } from 'node:path';
import { countTests, openResults } from './results.mjs';

const progressDescriptor = 3;

const describeError = ({ message, stack = message, diff }) => (diff === undefined ? stack : `${stack}\n${diff}`);

export default class ResultReporter {
  #results = openResults(process.env.PADDOCK_VERIFY_RESULTS);
  #vitest;

  onInit(vitest) {
    this.#vitest = vitest;
    // The tests have their own process group, and must not outlive a `verify` that was killed.
    const parent = Number(process.env.PADDOCK_VERIFY_PID);
    setInterval(() => {
      if (process.ppid !== parent) process.kill(-process.pid, 'SIGKILL');
    }, 500).unref();
  }

  onTestCaseResult() {
    writeSync(progressDescriptor, '.');
  }

  onTestModuleEnd(module) {
    // A cancelled run reports its remaining tests as skipped.
    if (this.#vitest.isCancelling || ['pending', 'queued'].includes(module.state())) return;
    const cases = [...module.children.allTests()];
    const tests = cases.map((test) => ({
      name: test.fullName,
      state: test.result().state,
      tags: test.tags,
      skipReason: test.result().note ?? test.meta().skipReason,
    }));
    const errors = [
      ...[module, ...module.children.allSuites()].flatMap((suite) => suite.errors()),
      ...this.#vitest.state.getUnhandledErrors().filter((error) => error.VITEST_TEST_PATH === module.moduleId),
    ];
    this.#results.write(relative(this.#vitest.config.root, module.moduleId), {
      ...countTests({ tests, errors: errors.map(({ message }) => message) }, { isRoot: process.getuid() === 0 }),
      // Vitest prints the errors only at its end, which an interrupted run does not reach.
      errors: [...errors, ...cases.flatMap((test) => test.result().errors ?? [])].map(describeError),
      seconds: Math.round(module.diagnostic().duration / 100) / 10,
      // This span includes the start of Vitest, and the earlier files of the same process.
      startedMs: Math.round(performance.timeOrigin),
      endedMs: Date.now(),
    });
  }

  /** An unhandled error can arrive after its file has ended. */
  onTestRunEnd(modules, errors) {
    const blamed = errors.map((error) => error.VITEST_TEST_PATH);
    for (const module of modules.filter(({ moduleId }) => blamed.includes(moduleId))) this.onTestModuleEnd(module);
  }
}
