import { ok, type Result, usageError } from '../../core/errors/result.ts';
import type { Explanation, listTopics } from '../../core/report/explain.ts';
import { version } from '../../lab/version.ts';
import { plain } from '../implement.ts';

type Explained = { readonly topics: ReturnType<typeof listTopics> } | { readonly explanation: Explanation };

export const work = plain({
  async explain({ name }): Promise<Result<Explained>> {
    const { explain, listTopics, nearestTopic } = await import('../../core/report/explain.ts');
    if (name === null) return ok({ topics: listTopics() });
    const explanation = explain(name);
    if (explanation !== null) return ok({ explanation });
    const nearest = nearestTopic(name);
    const advice = nearest === null ? '; run paddock explain to list all names' : `, did you mean ${nearest}`;
    return usageError(`unknown code, label or variable ${JSON.stringify(name)}${advice}`);
  },
  version: () =>
    Promise.resolve(ok({ version, node: process.versions.node, platform: process.platform, arch: process.arch })),
});
