import { readFileSync, writeFileSync } from 'node:fs';
import { posix } from 'node:path';
import { entryPointsOf, type Manifest } from './workspaces.ts';

// Some subpaths exist only so that the packages can import from each other. Editors should strike their names through for users, but not for
// contributors, who work on the sources. So the build marks them in the entry point's declarations, which the package `sendonce` copies.
//
// Each name in an export list gets its own `@deprecated`: TypeScript ignores a tag on the whole list, and shows nothing for `@internal`.
// A tag also affects every module that re-exports the name from this one. So a name that a supported subpath passes on stays unmarked.

/** The internal subpaths, each with the names that stay unmarked. `npm run api -w scripts` names what is missing here, or should be marked. */
export const internalSubpaths: Readonly<Record<string, readonly string[]>> = {
  '@sendonce/cli': [],
  '@sendonce/client/internal': [],
  '@sendonce/client/tables': [],
  '@sendonce/consumer/internal': [],
  '@sendonce/consumer/program': [],
  '@sendonce/consumer-dedup/internal': [],
  '@sendonce/foundation': [
    'afterMicrotasks',
    'AnyLogger',
    'backoffMs',
    'ConfigError',
    'ErrorCode',
    'inOneLine',
    'LogDetails',
    'LogEntry',
    'LogFields',
    'LoggedError',
    'outsideCallers',
    'platformRuntime',
    'ProtocolError',
    'RetryPolicyOptions',
    'Runtime',
    'scheduleLastCall',
    'SendonceError',
    'TimerHandle',
    'TransportError',
    'TransportErrorKind',
    'WarningCode',
    'writeLog',
  ],
  '@sendonce/foundation/option-reader': [],
  '@sendonce/kafka-protocol/record-batch': ['CompressionCodec', 'CompressionName', 'RecordBytes', 'RecordHeaders'],
  '@sendonce/kafka-protocol/transport': [
    'Acks',
    'BrokerMetadata',
    'ClusterMetadata',
    'ConnectionSetups',
    'CoordinatorKey',
    'lookUpCoordinator',
    'maxPartitions',
    'MetadataOptions',
    'NextStartAttempt',
    'PartitionMetadata',
    'PartitionResult',
    'ProducePartition',
    'ProduceRequest',
    'ProducerIdentity',
    'ProduceTransaction',
    'ProtocolAnswer',
    'ProtocolRequestOptions',
    'ProtocolResponse',
    'ProtocolTransport',
    'StartAttempts',
    'StartAttemptsOptions',
    'TopicMetadata',
    'Transport',
  ],
  '@sendonce/outbox/internal': [],
  '@sendonce/testing/internal': [],
  '@sendonce/postgres': [
    'ClientOf',
    'CompatiblePool',
    'DedupConfigError',
    'DedupError',
    'DedupErrorOptions',
    'HandlerClient',
    'InProgressError',
    'IsolationLevel',
    'joined',
    'joinedPrisma',
    'LeaseLostError',
    'OutboxClient',
    'outside',
    'PGliteDatabaseLike',
    'PGliteTransaction',
    'PostgresClient',
    'PostgresPool',
    'prismaPool',
    'PrismaTransactions',
    'StoreSetupError',
    'StoreUnavailableError',
    'transactionPool',
    'TransactionPool',
    'TypeormDataSource',
    'typeormManager',
    'withPrisma',
  ],
  '@sendonce/producer-core/option-reader': [],
  '@sendonce/producer-core/record-batch': [],
  '@sendonce/transport-memory/program': [],
};

export const internalTag = '@deprecated Internal to sendonce. Use a subpath that docs/reference/installation.md lists.';

const exportList = /(?<=^export (?:type )?\{)[^}]*/gm;
const listedName = /(?:type )?(?:\w+ as )?(\w+)/g;
/** An exported declaration, with the end of its docstring if it has one. */
const declaration = /(\*\/\n)?^export (?:declare )?(?:abstract )?(?:function|const|class|interface|type) (\w+)/gm;

/** Marks every export except those in `unmarked`. No line is added, so that the declaration map still leads to the right source line. */
export function withInternalTags(declarations: string, unmarked: readonly string[]): string {
  const comment = `/** ${internalTag} */ `;
  // An incremental build leaves the tags of the previous one in the file.
  const plain = declarations.replaceAll(comment, '').replaceAll(`${internalTag} `, '');
  return plain
    .replace(exportList, (list) =>
      list.replace(listedName, (whole, name: string) => (unmarked.includes(name) ? whole : `${comment}${whole}`)),
    )
    .replace(declaration, (whole, docstringEnd: string | undefined, name: string) => {
      if (unmarked.includes(name)) return whole;
      return docstringEnd === undefined ? `${comment}${whole}` : `${internalTag} ${whole}`;
    });
}

/** Runs in a package's folder, after tsc. */
export function markInternalSubpaths(manifest: Manifest): void {
  for (const { subpath, esm } of entryPointsOf(manifest)) {
    const unmarked = internalSubpaths[posix.join(manifest.name, subpath)];
    const file = esm.replace(/\.js$/, '.d.ts');
    if (unmarked !== undefined) writeFileSync(file, withInternalTags(readFileSync(file, 'utf8'), unmarked));
  }
}
