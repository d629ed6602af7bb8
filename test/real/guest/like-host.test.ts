// A command in a guest with Dropbear behaves like the same command on the host.
import { afterAll, beforeAll } from 'vitest';
import { compareWithHost, inBothModes } from '../../lab/jobs/compare.ts';
import { checkGuarantees } from '../../lab/jobs/guarantees.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';

let lab: Lab;

beforeAll(() => {
  lab = openLab({ manifest: oneNode });
});
afterAll(() => lab.close());

inBothModes(
  () => lab,
  (isLogin) => {
    if (!isLogin) compareWithHost(() => lab, isLogin);
    checkGuarantees(() => lab, isLogin);
  },
);
