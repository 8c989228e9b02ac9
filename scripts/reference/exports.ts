import { nameOf } from './sources.ts';
import { type Declared, declaredName, type Types } from './types.ts';

/** What the packages' entry points export of their own, by an ID such as `consumer/ConsumerOptions`. */
export function exportsOf(types: Types): Map<string, Declared> {
  const found = new Map<string, Declared>();
  for (const file of types.files.filter(({ isEntryPoint }) => isEntryPoint)) {
    for (const statement of file.program.body) {
      if (statement.type === 'ExportAllDeclaration') throw new Error(`${file.path}: name each export`);
      if (statement.type !== 'ExportNamedDeclaration') continue;
      const { declaration, specifiers } = statement;
      const names = declaration ? [declaredName(declaration)] : specifiers.map(({ local }) => nameOf(local));
      for (const name of names) {
        const declared = types.find(name, file);
        if (declared?.file.packageName === file.packageName) found.set(`${file.packageName}/${name}`, declared);
      }
    }
  }
  return found;
}
