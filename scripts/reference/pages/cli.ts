import { code, linkTo, type Page, table } from '../markdown.ts';

export interface CommandHelp {
  /** The words after `sendonce`, such as `outbox verify`. */
  readonly name: string;
  readonly description: string;
  /** What `--help` prints. */
  readonly text: string;
}

const listing = (paragraphs: readonly string[]): string => ['```text', paragraphs.join('\n\n'), '```'].join('\n');

const sentence = (text: string): string => `${text[0]!.toUpperCase()}${text.slice(1)}`.replace(/\.?$/, '.');

/** The first of `commands` is the program itself. The block about Kafka's flags ends most commands' help, and is printed once. */
export function cliPage(commands: readonly CommandHelp[]): Page {
  const isShared = (paragraph: string): boolean => /^Kafka\b.*:\n +--brokers/.test(paragraph);
  const shared = commands.flatMap(({ text }) => text.split('\n\n')).find(isShared);
  const rows = commands.slice(1).map(({ name, description }) => [linkTo(code(name)), sentence(description)]);
  return {
    origin: 'the output of --help',
    blocks: [
      '# The `sendonce` command',
      'This page has what `npx sendonce COMMAND --help` prints. [The first section](#sendonce) holds for every command. ' +
        'For the steps to take in an incident, see the [runbook](runbook.md).',
      table(['Command', 'Purpose'], rows),
      ...commands.flatMap(({ name, text }) => {
        const paragraphs = text.split('\n\n');
        return [
          `## ${code(name)}`,
          listing(paragraphs.filter((each) => each !== shared)),
          paragraphs.some((each) => each === shared) ? 'This command also takes the [Kafka flags](#kafka-flags).' : '',
        ];
      }),
      ...(shared === undefined ? [] : ['## Kafka flags', listing([shared])]),
    ],
  };
}
