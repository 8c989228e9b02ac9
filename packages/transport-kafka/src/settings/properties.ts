import { unquoted } from '@sendonce/foundation/option-reader';
import { Pair, parseLines } from 'dot-properties';

/** Properties that only librdkafka has. Its files have no escapes, so a backslash is part of the value. */
const literalProperty = /^sasl\.(username|password)$/;

/** Parses a properties file. Names are in lower case, and values lose surrounding white space and quotes. */
export function parseProperties(text: string): Map<string, string> {
  // A space after a continuation's backslash is invisible, and so is a no-break space pasted from a web page.
  const source = text.replace(/[\u00A0\u202F]/g, ' ').replace(/[ \t]+$/gm, '');
  const properties = new Map<string, string>();
  for (const line of parseLines(source, true)) {
    if (!(line instanceof Pair)) continue;
    const name = unquoted(line.key).toLowerCase();
    const written = source.slice(line.range?.[2], line.range?.[3]).replace(/\\\n[ \t]*/g, '');
    // Windows paths are written with single backslashes as often as with Java's doubled ones.
    const unescaped = name.endsWith('.location') ? written.replace(/\\([\\:= ])/g, '$1') : line.value;
    properties.set(name, unquoted(literalProperty.test(name) ? written : unescaped));
  }
  return properties;
}

/** Parses `sasl.jaas.config`: a login module, a flag, and options such as `username="ops"`. */
export function parseJaas(config: string): { readonly module: string; readonly options: Map<string, string> } {
  const pairs = config.matchAll(
    /([\w.]+)\s*=\s*(?:"((?:\\.|[^"\\])*)"|'((?:\\.|[^'\\])*)'|[“‘](.*?)[”’]|([^\s;"']+))/g,
  );
  const options = Array.from(pairs, ([, name = '', ...values]): [string, string] => [
    name,
    values.join('').replace(/\\(.)/g, '$1'),
  ]);
  return { module: /(\w+)LoginModule\b/.exec(config)?.[1] ?? '', options: new Map(options) };
}
