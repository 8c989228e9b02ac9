import type { Declaration, TSSignature, TSType } from 'oxc-parser';
import { nameOf, type ParsedFile, walk } from './sources.ts';
import { code } from './tables.ts';

export interface Declared {
  readonly file: ParsedFile;
  readonly node: Declaration;
}

/** A property or method of a type. */
export interface Member {
  readonly file: ParsedFile;
  readonly name: string;
  readonly start: number;
  readonly isOptional: boolean;
  /** Undefined for a method. */
  readonly type: TSType | undefined;
}

export const isOptionsType = (name: string): boolean => /((?<!Error)Options|Config|FaultMatch|FaultRates)$/.test(name);

export const declaredName = (node: Declaration): string | undefined => ('id' in node ? nameOf(node.id) : undefined);

export function ownMembers(signatures: readonly TSSignature[], file: ParsedFile): Member[] {
  return signatures.flatMap((node) => {
    if (!('key' in node)) return [];
    const type = node.type === 'TSPropertySignature' ? node.typeAnnotation?.typeAnnotation : undefined;
    return [{ file, name: nameOf(node.key) ?? '', start: node.start, isOptional: node.optional, type }];
  });
}

/** The constraint of the file's type parameter of that name. */
function constraintOf(name: string, file: ParsedFile): TSType | undefined {
  let constraint: TSType | undefined;
  walk(file.program, (node) => {
    if (node.type === 'TSTypeParameter' && node.name.name === name) constraint ??= node.constraint ?? undefined;
  });
  return constraint;
}

/** Follows type names through the sources. By name and not by import, which is enough for exported types and needs no type checker. */
export class Types {
  readonly #byName = new Map<string | undefined, Declared[]>();

  constructor(files: readonly ParsedFile[]) {
    for (const file of files) {
      for (const statement of file.program.body) {
        const node = statement.type === 'ExportNamedDeclaration' ? statement.declaration : statement;
        if (node === null || !/^(TSInterface|TSTypeAlias|Class|Function)Declaration$/.test(node.type)) continue;
        const name = declaredName(node as Declaration);
        this.#byName.set(name, [...(this.#byName.get(name) ?? []), { file, node: node as Declaration }]);
      }
    }
  }

  /** The declaration nearest to `from`. */
  find(name: string | undefined, from: ParsedFile): Declared | undefined {
    const all = this.#byName.get(name) ?? [];
    return (
      all.find(({ file }) => file === from) ?? all.find(({ file }) => file.packageName === from.packageName) ?? all[0]
    );
  }

  /** Without what is inherited from another options type, which has its own table. */
  membersOf({ file, node }: Declared): Member[] {
    if (node.type === 'TSTypeAliasDeclaration') return this.variantsOf(node.typeAnnotation, file).flat();
    if (node.type !== 'TSInterfaceDeclaration') return [];
    const inherited = node.extends.flatMap(({ expression }) => {
      const name = nameOf(expression) ?? '';
      const base = isOptionsType(name) ? undefined : this.find(name, file);
      return base === undefined ? [] : this.membersOf(base);
    });
    return [...inherited, ...ownMembers(node.body.body, file)];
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
        const declared = this.find(nameOf(type.typeName), file);
        if (declared?.node.type === 'TSTypeAliasDeclaration')
          return this.variantsOf(declared.node.typeAnnotation, declared.file);
        return [declared === undefined ? [] : this.membersOf(declared)];
      }
      default:
        return [[]];
    }
  }

  /** The alternatives of a type for a table: aliases are expanded, and signatures and type arguments left out. */
  summaryOf(type: TSType, file: ParsedFile): string[] {
    switch (type.type) {
      case 'TSUndefinedKeyword':
        return [];
      case 'TSFunctionType':
        return ['function'];
      case 'TSTemplateLiteralType':
        return ['string'];
      case 'TSTypeLiteral':
      case 'TSIntersectionType':
        return ['object'];
      case 'TSParenthesizedType':
      case 'TSTypeOperator':
        return this.summaryOf(type.typeAnnotation, file);
      case 'TSUnionType':
        return type.types.flatMap((each) => this.summaryOf(each, file));
      case 'TSArrayType':
        return this.summaryOf(type.elementType, file).map((each) => `${each}[]`);
      case 'TSLiteralType':
        return [code(file.text.slice(type.start, type.end))];
      case 'TSTypeReference': {
        const name = file.text.slice(type.typeName.start, type.typeName.end);
        if (name === 'Uppercase') return [];
        if (['Readonly', 'Record', 'Omit', 'Partial', 'Pick'].includes(name)) return ['object'];
        const declared = this.find(name, file);
        const alias = declared?.node.type === 'TSTypeAliasDeclaration' ? declared.node.typeAnnotation : undefined;
        const expanded = declared === undefined ? constraintOf(name, file) : alias;
        if (expanded === undefined || /^TS(TypeOperator|IndexedAccessType)$/.test(expanded.type)) return [name];
        return this.summaryOf(expanded, declared?.file ?? file);
      }
      default:
        return [file.text.slice(type.start, type.end).replaceAll('|', '\\|')];
    }
  }
}
