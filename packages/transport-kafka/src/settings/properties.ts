import { isMisdecoded, unquoted, unreadableLineError } from '@sendonce/foundation/option-reader';
import { type Node, Pair, parse, parseLines } from 'dot-properties';

/** The lines of properties that only librdkafka has. Its files have no escapes, so a backslash is part of the value. */
const literalLine = /^[ \t]*["']?sasl\.(?:username|password)["']?[ \t=:].*/gim;
/** The lines of paths, which Windows users write with single backslashes as often as with Java's doubled ones. */
const pathLine = /^[ \t]*["']?[\w.]+\.location["']?[ \t=:](?:.*\\\n)*.*/gim;
/** Java takes any text for a name. One with a quote, a shell's keyword or a character outside ASCII is a setting gone wrong. */
const plausibleName = /^(?!(?:export|set)$)[!#-&(-~]*$/;

/**
 * Parses a properties file. Names are in lower case, and values lose surrounding white space and quotes.
 * @param field The variable or option that names `file`.
 * @throws {ConfigError} if a line cannot be read.
 */
export function parseProperties(text: string, file: string, field: string): Map<string, string> {
  const source = inJavaSyntax(text);
  const nodes = parseLines(source, true);
  for (const node of nodes) {
    const [start = 0] = node.range ?? [];
    const written = source.slice(start, node.range?.at(-1));
    if (isReadable(node, written)) continue;
    const number = source.slice(0, start + Math.max(0, written.search(/[\0\uFFFD]/))).split('\n').length;
    throw unreadableLineError(file, { number, text: written }, field);
  }
  const pairs = Object.entries(parse(nodes));
  return new Map(pairs.map(([name, value]) => [unquoted(name).toLowerCase(), unquoted(String(value))]));
}

/** Rewrites what people and librdkafka mean otherwise than Java does. Each line keeps its number. */
function inJavaSyntax(text: string): string {
  // A space after a continuation's backslash is invisible, and so is a no-break space pasted from a web page.
  return text
    .replace(/[\u00A0\u202F]/g, ' ')
    .replace(/[ \t]+$/gm, '')
    .replace(literalLine, (line) => line.replaceAll('\\', '\\\\'))
    .replace(pathLine, (line) => line.replace(/\\([\\:= \n])?/g, (all, escaped) => (escaped ? all : '\\\\')));
}

/** A comment may be in any single-byte encoding. A NUL in it means that UTF-16 was appended, perhaps with a setting. */
function isReadable(node: Node, written: string): boolean {
  if (!(node instanceof Pair)) return !written.includes('\0');
  return !isMisdecoded(written) && plausibleName.test(unquoted(node.key));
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
