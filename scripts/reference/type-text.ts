/**
 * Prints types as a user thinks of them, from their syntax alone. `undefined`, `readonly` and the arguments of our own generic types are left
 * out. A type parameter becomes its constraint, and the alias of a short union or of a function is replaced by its definition.
 */
import type { Node, ParamPattern, TSType, TSTypeParameter, TSTypeReference } from 'oxc-parser';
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
const maxDefinitionLength: Readonly<Record<Detail, number>> = { full: 240, brief: 140, named: 0 };
/** The same for the elements of an array. */
const maxElementLength = 50;
const transparentTypes = ['Readonly', 'NoInfer'];
const replacedDefinitions = /^TS(Union|Function|Array|Literal)Type$|^TSType(Reference|Operator)$/;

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

const isFunction = (text: string): boolean => /^(new )?\(/.test(text) && !text.endsWith(')[]');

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
      return node.operator === 'keyof' ? keysOf(node.typeAnnotation, context) : print(node.typeAnnotation, context);
    case 'TSUnionType':
      return node.types.flatMap((each) => print(each, context));
    case 'TSIntersectionType':
      return [node.types.flatMap((each) => (isPrivateAlias(each, context) ? [] : inner(each, context))).join(' & ')];
    case 'TSConditionalType':
      return print(node.falseType, context);
    case 'TSArrayType': {
      const replaced = alternativesOf(node.elementType, context);
      const elements =
        unionOf(replaced).length > maxElementLength
          ? alternativesOf(node.elementType, { ...context, detail: 'named' })
          : replaced;
      const text = unionOf(elements) || 'never';
      return [elements.length > 1 || isFunction(text) || text.includes(' & ') ? `(${text})[]` : `${text}[]`];
    }
    case 'TSTypeLiteral': {
      const fields = ownMembers(node.members, file).map(({ name, isOptional, type }) =>
        detail === 'brief' ? name : `${name}${isOptional ? '?' : ''}: ${withoutUndefined(inner(type, context))}`,
      );
      return [fields.length === 0 ? 'object' : `{ ${fields.join(detail === 'brief' ? ', ' : '; ')} }`];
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
  if (parameter !== undefined) {
    const standIn = parameter.constraint ?? (parameter.default?.type === 'TSTypeReference' ? parameter.default : null);
    if (standIn) return print(standIn, context);
    return parameter.default?.type === 'TSUnionType' && detail !== 'named'
      ? [...print(parameter.default, context), name]
      : [name];
  }
  if (name === 'Exclude') {
    const [all, excluded] = typeArguments.map((each) => print(each, context));
    return all!.filter((each) => !excluded!.includes(each));
  }
  const declared = types.find(name, file);
  if (declared === undefined) {
    const shown = typeArguments.map((each) => inner(each, context));
    if (detail === 'brief' && ['Omit', 'Partial'].includes(name)) return print(typeArguments[0]!, context);
    return [shown.length === 0 ? name : `${name}<${shown.join(', ')}>`];
  }
  const definition = declared.node.type === 'TSTypeAliasDeclaration' ? declared.node.typeAnnotation : undefined;
  if (detail === 'named' || definition === undefined || !replacedDefinitions.test(definition.type))
    return [sourceOf(node, file) === `${name}<T>` ? `${name}<T>` : name];
  const replacement = alternativesOf(definition, { ...context, file: declared.file });
  return unionOf(replacement).length > maxDefinitionLength[detail] ? [name] : replacement;
}

/** The nearest type parameter of that name before a node. */
function typeParameterOf(name: string, at: Node, file: ParsedFile): TSTypeParameter | undefined {
  let found: TSTypeParameter | undefined;
  const statement = file.program.body.find(({ start, end }) => start <= at.start && at.end <= end)!;
  walk(statement, (node) => {
    if (node.type === 'TSTypeParameter' && node.name.name === name && node.end <= at.start) found = node;
  });
  return found;
}

/** The keys of a type, or of `typeof` a constant object in the same file. */
function keysOf(type: TSType, { types, file }: TypeContext): string[] {
  const keys = types.variantsOf(type, file).flatMap((members) => members.map(({ name }) => name));
  walk(file.program, (node) => {
    if (type.type !== 'TSTypeQuery' || node.type !== 'VariableDeclarator' || nameOf(node.id) !== nameOf(type.exprName))
      return;
    walk(node, (each) => {
      if (each.type === 'Property') keys.push(nameOf(each.key)!);
    });
  });
  return keys.length === 0 ? [`keyof ${sourceOf(type, file)}`] : keys.map((key) => `'${key}'`);
}

/** An alias that its file does not export only steers the compiler, and a user could not look it up. */
function isPrivateAlias(type: TSType, { types, file }: TypeContext): boolean {
  const declared = type.type === 'TSTypeReference' ? types.find(nameOf(type.typeName), file) : undefined;
  return declared?.node.type === 'TSTypeAliasDeclaration' && !declared.isExported;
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
