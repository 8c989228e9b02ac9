import type { Node } from 'oxc-parser';
import { nameOf, type ParsedFile, stringOf, walk } from './sources.ts';
import type { Cells, Inventory } from './tables.ts';

const calleeOf = (node: Node | null): string =>
  node?.type === 'CallExpression' && node.callee.type === 'MemberExpression'
    ? (nameOf(node.callee.property) ?? '')
    : '';

/** An entry of the `options` of `parseArgs`: `port: { type: 'string' }`. */
function flagOf(node: Node): string | undefined {
  if (node.type !== 'Property' || node.value.type !== 'ObjectExpression') return undefined;
  const hasType = node.value.properties.some((each) => each.type === 'Property' && nameOf(each.key) === 'type');
  return hasType ? nameOf(node.key) : undefined;
}

/** The command-line flags in the sources, and metrics that are created with a literal name. */
export function literalsOf(files: readonly ParsedFile[]): Inventory {
  const inventory = new Map<string, Map<string, Cells>>();
  const add = (set: string, name: string) => inventory.set(set, (inventory.get(set) ?? new Map()).set(name, {}));
  for (const file of files) {
    const parsesArguments = file.text.includes('parseArgs');
    walk(file.program, (node, parent) => {
      const flag = parsesArguments ? flagOf(node) : undefined;
      if (flag !== undefined) add(`${file.packageName}/flags`, `--${flag}`);
      const text = stringOf(node);
      if (text === undefined) return;
      // Commander's `.option('--port <n>')` and `new Option(…)`.
      if (
        text.startsWith('--') &&
        (calleeOf(parent) === 'option' ||
          (parent?.type === 'NewExpression' && parent.callee.type === 'Identifier' && parent.callee.name === 'Option'))
      )
        add(`${file.packageName}/flags`, text.split(' ')[0]!);
      if (/^create\w*(Counter|Gauge|Histogram)$/.test(calleeOf(parent))) add('uncatalogued-metrics', text);
    });
  }
  return inventory;
}
