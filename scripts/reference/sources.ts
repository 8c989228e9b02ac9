import { type Comment, type Node, type Program, parseSync, visitorKeys } from 'oxc-parser';

/** A shipped source file of a published package. */
export interface SourceFile {
  /** The package's folder name: `consumer`. */
  readonly packageName: string;
  readonly path: string;
  readonly text: string;
  /** Whether the package's `exports` name it. */
  readonly isEntryPoint: boolean;
}

export interface ParsedFile extends SourceFile {
  readonly program: Program;
  readonly comments: readonly Comment[];
}

export function parse(file: SourceFile): ParsedFile {
  const { program, comments, errors } = parseSync(file.path, file.text, {
    lang: file.path.endsWith('.tsx') ? 'tsx' : 'ts',
    sourceType: 'module',
  });
  if (errors.length > 0) throw new SyntaxError(`${file.path}: ${errors[0]!.message}`);
  return { ...file, program, comments };
}

/** Calls `visit` for a node and everything below it. */
export function walk(node: Node, visit: (node: Node, parent: Node | null) => void, parent: Node | null = null): void {
  visit(node, parent);
  for (const key of visitorKeys[node.type] ?? []) {
    const children: (Node | null | undefined)[] = [Reflect.get(node, key)].flat();
    for (const child of children) if (child) walk(child, visit, node);
  }
}

/** The text of a string literal, or of a template without substitutions. */
export function stringOf(node: Node | null | undefined): string | undefined {
  if (node?.type === 'TemplateLiteral' && node.expressions.length === 0) return node.quasis[0]!.value.raw;
  return node?.type === 'Literal' && typeof node.value === 'string' ? node.value : undefined;
}

/** The name of an identifier, or of a quoted key. */
export function nameOf(node: Node | null | undefined): string | undefined {
  return node?.type === 'Identifier' ? node.name : stringOf(node);
}

/** Returns `path:line`, for the report of a problem. */
export function locationOf({ path, text }: SourceFile, position: number): string {
  return `${path}:${text.slice(0, position).split('\n').length}`;
}
