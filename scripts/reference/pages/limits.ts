import { features, type Limit } from '../limits.ts';
import { linkTo, type Page, table } from '../markdown.ts';

export function limitsPage(limits: readonly Limit[]): Page {
  const byFeature = Map.groupBy(limits, ({ feature }) => feature);
  const listed = [...features].filter(([feature]) => byFeature.has(feature));
  return {
    origin: "the @limit comments in the packages' source",
    blocks: [
      '# Further limits',
      'docs/guide/guarantees.md has the limits that an ordinary team meets. This page has the rare ones. ' +
        'Read only those of the features that you use.',
      table(
        ['Feature', 'Read it if you'],
        listed.map(([feature, users]) => [linkTo(feature), users]),
      ),
      ...listed.flatMap(([feature]) => [`## ${feature}`, ...byFeature.get(feature)!.map(({ text }) => `- ${text}`)]),
    ],
  };
}
