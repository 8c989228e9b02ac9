import { internalSubpaths } from '../bundle-internal-subpaths.ts';
import { importsOf } from './imports.ts';
import type { SourceFile } from './violations.ts';

/** These subpaths remain only because a release exported them. Each passes on the names of the subpath beside it. */
const formerSubpaths: Readonly<Record<string, string>> = {
  '@sendonce/producer-core/option-reader': '@sendonce/foundation/option-reader',
  '@sendonce/producer-core/record-batch': '@sendonce/kafka-protocol/record-batch',
};

/** These files show what no service does, so no supported subpath offers it: one forges a batch, and one decodes a follower's log. */
const readsRawBatches = [
  'apps/payments-demo/src/scenes/raw-produce.ts',
  'apps/explainer/src/story/cluster-observer.ts',
];

const isCopiedByUsers = (path: string): boolean =>
  /^(apps|examples|packages\/[^/]+\/examples)\//.test(path) && !readsRawBatches.includes(path);

/** No file may import a former subpath, and the apps and examples, which users copy, may import no internal one. */
export function deprecatedImports({ path, source }: SourceFile): string[] {
  return importsOf(path, source).flatMap(({ specifier, line }) => {
    const at = `${path}:${line}: ${specifier}`;
    if (isCopiedByUsers(path) && specifier.replace(/^sendonce\//, '@sendonce/') in internalSubpaths)
      return `${at} is deprecated for users, who copy this file; import a subpath that docs/reference/installation.md lists`;
    const successor = formerSubpaths[specifier];
    return successor === undefined ? [] : `${at} remains only for users of earlier releases; import ${successor}`;
  });
}
