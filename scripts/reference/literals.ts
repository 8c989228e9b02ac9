import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { Node } from 'oxc-parser';
import { nameOf, type ParsedFile, stringOf, walk } from './sources.ts';
import type { Cells, Inventory } from './tables.ts';

/** Codes travel through helpers and constants, so every upper-case string counts as one, except these and Kafka's error names. */
const notCodes = new Set([
  ...['ABORT', 'BEGIN', 'COMMIT', 'ERROR', 'NULL', 'RELEASE', 'ROLLBACK', 'SDUP1', 'SDUP2', 'SELECT', 'SET'],
  ...['DELETE', 'EXECUTE', 'FUNCTION', 'INSERT', 'SCHEMA', 'SEQUENCE', 'TABLE', 'TRUNCATE', 'UPDATE', 'USAGE'],
  ...['COUNT', 'EVAL', 'EXISTS', 'INFO', 'MATCH', 'PING'],
  ...['GET', 'POST'],
  ...['AAAAAAAAAAAAAAAAAAAAAA', 'JSON', 'OFF', 'PLAIN', 'SASL', 'SIGHUP', 'SIGINT', 'SIGTERM', 'TLS'],
]);

/** Full of variable names and column headings: there, only the value of a `code` property counts. */
const explicitOnly = /^packages\/(cli|transport-kafka\/src\/settings)\//;

const calleeOf = (node: Node | null): string =>
  node?.type === 'CallExpression' && node.callee.type === 'MemberExpression'
    ? (nameOf(node.callee.property) ?? '')
    : '';

function isCode(text: string, parent: Node | null, path: string): boolean {
  if (!/^[A-Z]{2}[A-Z\d_]+$/.test(text)) return false;
  if (parent?.type === 'Property' && nameOf(parent.key) === 'code') return true;
  if (parent?.type === 'AssignmentPattern' && nameOf(parent.left) === 'code') return true;
  const isCompared =
    parent?.type === 'BinaryExpression' ||
    parent?.type === 'SwitchCase' ||
    /^(includes|startsWith)$/.test(calleeOf(parent));
  return !explicitOnly.test(path) && !isCompared && !notCodes.has(text) && !(text in protocolErrorCodes);
}

/** An entry of the `options` of `parseArgs`: `port: { type: 'string' }`. */
function flagOf(node: Node): string | undefined {
  if (node.type !== 'Property' || node.value.type !== 'ObjectExpression') return undefined;
  const hasType = node.value.properties.some((each) => each.type === 'Property' && nameOf(each.key) === 'type');
  return hasType ? nameOf(node.key) : undefined;
}

/** The error codes, warnings and command-line flags in the sources, and metrics that are created with a literal name. */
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
      else if (isCode(text, parent, file.path)) add(text.startsWith('SENDONCE_') ? 'warnings' : 'codes', text);
    });
  }
  return inventory;
}
