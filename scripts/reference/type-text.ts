/**
 * Prints types as a user thinks of them, from their syntax alone. `undefined`, `readonly` and the arguments of our own generic types are left
 * out. A type parameter becomes its constraint, and the alias of a short union or of a function is replaced by its definition.
 */
import type { Node, ParamPattern, TSTypeReference } from 'oxc-parser';
import { oneLine } from './markdown.ts';
import { nameOf, type ParsedFile, walk } from './sources.ts';
import { ownMembers, type Types } from './types.ts';

/** `brief` is for a table, and leaves out signatures. `named` is for a type inside another one, and keeps the names of aliases. */
export type Detail = 'full' | 'brief' | 'named';

export interface TypeContext {
  readonly types: Types;
  readonly file: ParsedFile;
  readonly detail: Detail;
}

/** An alias keeps its name if its definition has more characters. */
const maxDefinitionLength: Readonly<Record<Detail, number>> = { full: 160, brief: 100, named: 0 };
const transparentTypes = ['Readonly', 'NoInfer'];
const replacedDefinitions = /^TS(Union|Function|Array|Literal)Type$|^TSTypeReference$/;

/** The alternatives of a type: one, unless it is a union. */
export function alternativesOf(node: Node | undefined, context: TypeContext): string[] {
  return node === undefined ? ['unknown'] : [...new Set(print(node, context))];
}

export function unionOf(alternatives: readonly string[]): string {
  const bracketed = (each: string): string => (alternatives.length > 1 && isFunction(each) ? `(${each})` : each);
  return alternatives.map(bracketed).join(' | ');
}

/** Returns `name(parameters): result`, or `undefined` unless the node is a function, a method, or an alias of a function type. */
export function signatureOf(name: string, node: Node | undefined, context: TypeContext): string | undefined {
  if (node?.type === 'TSTypeReference') {
    const alias = context.types.find(nameOf(node.typeName), context.file);
    if (alias?.node.type !== 'TSTypeAliasDeclaration') return undefined;
    return signatureOf(name, alias.node.typeAnnotation, { ...context, file: alias.file });
  }
  if (node === undefined || !('returnType' in node)) return undefined;
  return `${name}(${parametersOf(node.params, context)}): ${inner(node.returnType?.typeAnnotation, context)}`;
}

const isFunction = (text: string): boolean => text.startsWith('(') && !text.endsWith(')[]');

const inner = (node: Node | undefined, context: TypeContext): string =>
  unionOf(alternativesOf(node, { ...context, detail: 'named' }));

function print(node: Node, context: TypeContext): string[] {
  const { file, detail } = context;
  switch (node.type) {
    case 'TSUndefinedKeyword':
      return detail === 'named' ? ['undefined'] : [];
    case 'TSNeverKeyword':
      return [];
    case 'TSTemplateLiteralType':
      return ['string'];
    case 'TSParenthesizedType':
      return print(node.typeAnnotation, context);
    case 'TSTypeOperator':
      return print(node.typeAnnotation, context).map((each) => (node.operator === 'keyof' ? `keyof ${each}` : each));
    case 'TSUnionType':
      return node.types.flatMap((each) => print(each, context));
    case 'TSIntersectionType':
      return [node.types.map((each) => inner(each, context)).join(' & ')].map((text) => withoutUndefined(text));
    case 'TSConditionalType':
      return [node.trueType, node.falseType].flatMap((each) => print(each, context));
    case 'TSArrayType': {
      const elements = alternativesOf(node.elementType, context);
      const text = unionOf(elements);
      return [elements.length > 1 || isFunction(text) || text.includes(' & ') ? `(${text})[]` : `${text}[]`];
    }
    case 'TSTypeLiteral': {
      const fields = ownMembers(node.members, file).map(({ name, isOptional, type }) =>
        detail === 'brief' ? name : `${name}${isOptional ? '?' : ''}: ${withoutUndefined(inner(type, context))}`,
      );
      return [fields.length === 0 ? 'object' : `{ ${fields.join(', ')} }`];
    }
    case 'TSFunctionType':
    case 'TSMethodSignature':
      if (detail === 'brief') return ['function'];
      return [`(${parametersOf(node.params, context)}) => ${inner(node.returnType?.typeAnnotation, context)}`];
    case 'TSIndexedAccessType': {
      const name = node.indexType.type === 'TSLiteralType' ? nameOf(node.indexType.literal) : undefined;
      const members = context.types.variantsOf(node.objectType, file).flat();
      const member = members.find((each) => each.name === name);
      return member?.type ? print(member.type, { ...context, file: member.file }) : [sourceOf(node, file)];
    }
    case 'TSTypeReference':
      return printReference(node, context);
    default:
      return [sourceOf(node, file)];
  }
}

function printReference(node: TSTypeReference, context: TypeContext): string[] {
  const { types, file, detail } = context;
  const name = sourceOf(node.typeName, file);
  const typeArguments = node.typeArguments?.params ?? [];
  // Options accept their literals in capitals too, as they come from the environment.
  if (name === 'Uppercase') return [];
  if (transparentTypes.includes(name)) return print(typeArguments[0]!, context);
  const parameter = typeParameterOf(name, node, file);
  if (parameter !== undefined) return parameter === null ? [name] : print(parameter, context);
  const declared = types.find(name, file);
  if (declared === undefined) {
    const shown = typeArguments.map((each) => inner(each, context));
    if (detail === 'brief' && ['Omit', 'Partial', 'Pick'].includes(name)) return print(typeArguments[0]!, context);
    return [shown.length === 0 ? name : `${name}<${shown.join(', ')}>`];
  }
  const definition = declared.node.type === 'TSTypeAliasDeclaration' ? declared.node.typeAnnotation : undefined;
  if (detail === 'named' || definition === undefined || !replacedDefinitions.test(definition.type)) return [name];
  const replacement = print(definition, { ...context, file: declared.file });
  return unionOf(replacement).length > maxDefinitionLength[detail] ? [name] : replacement;
}

/** The type that stands for the type parameter `name` at a node: `null` if there is none, and `undefined` if `name` is no type parameter. */
function typeParameterOf(name: string, at: Node, file: ParsedFile): Node | null | undefined {
  let found: Node | null | undefined;
  const statement = file.program.body.find(({ start, end }) => start <= at.start && at.end <= end)!;
  walk(statement, (node) => {
    if (node.type !== 'TSTypeParameter' || node.name.name !== name || node.end > at.start) return;
    found = node.constraint ?? (node.default?.type === 'TSTypeReference' ? node.default : null);
  });
  return found;
}

function parametersOf(parameters: readonly ParamPattern[], context: TypeContext): string {
  const printed = parameters.map((parameter) => {
    const pattern = parameter.type === 'AssignmentPattern' ? parameter.left : parameter;
    const type = 'typeAnnotation' in pattern ? (pattern.typeAnnotation as Node | null) : undefined;
    const text = withoutUndefined(inner(type?.type === 'TSTypeAnnotation' ? type.typeAnnotation : undefined, context));
    // A destructured parameter is named after the last word of its type.
    const name =
      pattern.type === 'RestElement'
        ? `...${nameOf(pattern.argument)}`
        : (nameOf(pattern) ?? text.replace(/^.*(?=[A-Z])/, '').toLowerCase());
    const isOptional = pattern !== parameter || ('optional' in pattern && pattern.optional);
    return `${name}${isOptional ? '?' : ''}: ${text}`;
  });
  return printed.join(', ');
}

const withoutUndefined = (text: string): string => text.replace(/ \| undefined$/, '');

const sourceOf = (node: Node, file: ParsedFile): string =>
  oneLine(file.text.slice(node.start, node.end)).replaceAll('readonly ', '');
