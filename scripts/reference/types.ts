import type { ClassElement, Declaration, Node, TSSignature, TSType } from 'oxc-parser';
import { docstringAt, type Place, tagged } from './docstrings.ts';
import { nameOf, type ParsedFile } from './sources.ts';

/** An interface, type alias, class or function at the top level of a file. */
export interface Declared extends Place {
  readonly node: Declaration;
  /** Whether its own file exports it. */
  readonly isExported: boolean;
}

/** A public property or method. */
export interface Member extends Place {
  readonly name: string;
  readonly isOptional: boolean;
  /** The type of a property, or the node that has a method's parameters. */
  readonly type: Node | undefined;
}

export const isOptionsType = (name: string): boolean => /((?<!Error)Options|Config|FaultMatch|FaultRates)$/.test(name);

export const declaredName = (node: Declaration): string | undefined => ('id' in node ? nameOf(node.id) : undefined);

function typeOf(node: TSSignature | ClassElement): Node | undefined {
  if ('kind' in node && node.kind === 'get' && 'value' in node) return node.value.returnType?.typeAnnotation;
  if (node.type === 'TSMethodSignature') return node;
  if (node.type === 'MethodDefinition' || node.type === 'TSAbstractMethodDefinition') return node.value;
  return 'typeAnnotation' in node ? node.typeAnnotation?.typeAnnotation : undefined;
}

export function ownMembers(elements: readonly (TSSignature | ClassElement)[], file: ParsedFile): Member[] {
  return elements.flatMap((node) => {
    if (!('key' in node) || node.computed || ('static' in node && node.static)) return [];
    const name = nameOf(node.key);
    if (name === undefined || name === 'constructor') return [];
    if (tagged(docstringAt({ file, start: node.start }), 'hidden').length > 0) return [];
    return [{ file, name, start: node.start, isOptional: node.optional === true, type: typeOf(node) }];
  });
}

/** Follows type names through the sources. By name and not by import, which is enough for exported types and needs no type checker. */
export class Types {
  readonly files: readonly ParsedFile[];
  readonly #byName: ReadonlyMap<string | undefined, readonly Declared[]>;

  constructor(files: readonly ParsedFile[]) {
    this.files = files;
    const declarations = files.flatMap((file) =>
      file.program.body.flatMap((statement): Declared[] => {
        const node = statement.type === 'ExportNamedDeclaration' ? statement.declaration : statement;
        const isIndexed = /^((TSInterface|TSTypeAlias|Class|Function)Declaration|TSDeclareFunction)$/.test(
          node?.type ?? '',
        );
        return isIndexed
          ? [{ file, start: statement.start, node: node as Declaration, isExported: node !== statement }]
          : [];
      }),
    );
    this.#byName = Map.groupBy(declarations, ({ node }) => declaredName(node));
  }

  /** The declaration in `from`, or else the nearest exported one. */
  find(name: string | undefined, from: ParsedFile): Declared | undefined {
    const all = this.#byName.get(name) ?? [];
    const exported = all.filter(({ isExported }) => isExported);
    return (
      all.find(({ file }) => file === from) ??
      exported.find(({ file }) => file.packageName === from.packageName) ??
      exported[0]
    );
  }

  /** The declaration that an ID such as `consumer/ConsumerOptions` names, or the overloads of such a function. */
  overloads(id: string): Declared[] {
    const [packageName, name] = id.split('/');
    const all = (this.#byName.get(name) ?? []).filter(({ file }) => file.packageName === packageName);
    if (all.length === 0) throw new Error(`${id} is not in the source. Correct its name in scripts/reference/pages.`);
    const signatures = all.filter(({ node }) => node.type === 'TSDeclareFunction');
    return signatures.length > 0 ? signatures : all.slice(0, 1);
  }

  get(id: string): Declared {
    return this.overloads(id)[0]!;
  }

  /** Without what is inherited from an options type, which has its own section, or from a class. */
  membersOf({ file, node }: Declared): Member[] {
    if (node.type === 'TSTypeAliasDeclaration') return this.variantsOf(node.typeAnnotation, file).flat();
    if (node.type === 'ClassDeclaration') return ownMembers(node.body.body, file);
    if (node.type !== 'TSInterfaceDeclaration') return [];
    const own = ownMembers(node.body.body, file);
    const inherited = node.extends.flatMap(({ expression, typeArguments }) =>
      this.#inherited(nameOf(expression) ?? '', typeArguments?.params ?? [], file),
    );
    return [...inherited.filter(({ name }) => !own.some((each) => each.name === name)), ...own];
  }

  /** The members of a base type, which may be written as `Omit` or `Pick` of another. */
  #inherited(written: string, typeArguments: readonly TSType[], file: ParsedFile): Member[] {
    const [selected, keys] = written === 'Omit' || written === 'Pick' ? typeArguments : [];
    const name = selected?.type === 'TSTypeReference' ? nameOf(selected.typeName)! : written;
    const base = isOptionsType(name) ? undefined : this.find(name, file);
    if (base === undefined || base.node.type === 'ClassDeclaration') return [];
    const keyText = keys === undefined ? '' : file.text.slice(keys.start, keys.end);
    return this.membersOf(base).filter((member) => keyText.includes(`'${member.name}'`) === (written === 'Pick'));
  }

  /** The members of each alternative of a union. */
  variantsOf(type: TSType, file: ParsedFile): Member[][] {
    switch (type.type) {
      case 'TSParenthesizedType':
        return this.variantsOf(type.typeAnnotation, file);
      case 'TSTypeLiteral':
        return [ownMembers(type.members, file)];
      case 'TSUnionType':
        return type.types.flatMap((each) => this.variantsOf(each, file));
      case 'TSIntersectionType':
        return type.types
          .map((each) => this.variantsOf(each, file))
          .reduce((all, next) => all.flatMap((left) => next.map((right) => [...left, ...right])));
      case 'TSTypeReference': {
        const name = nameOf(type.typeName);
        if (name === 'Omit') return [this.#inherited(name, type.typeArguments!.params, file)];
        const declared = this.find(name, file);
        if (declared?.node.type === 'TSTypeAliasDeclaration')
          return this.variantsOf(declared.node.typeAnnotation, declared.file);
        return [declared === undefined ? [] : this.membersOf(declared)];
      }
      default:
        return [[]];
    }
  }
}
