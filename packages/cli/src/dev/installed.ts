/**
 * Refuses a project whose sendonce would not notice that it is given a real server. The command may come from `npx`, or from elsewhere in the
 * workspace, so its own version proves nothing. A package that reads `SENDONCE_DEV` says so in its manifest.
 */
import { join } from 'node:path';
import { ConfigError, fieldOf } from '@sendonce/foundation';
import { ancestorsOf, manifestIn } from '@sendonce/testing/internal';

/** The packages that connect to Kafka or Postgres. */
const connecting = ['sendonce', '@sendonce/client', '@sendonce/transport-kafka', '@sendonce/kafkajs'];
/** The alias for KafkaJS is installed under that name. */
const installedNames = [...connecting, 'kafkajs'];

/** Returns the first package that a service in `folder` would load, and that is too old. */
export function outdatedIn(folder: string): { installedAs: string; name: string; version: string } | null {
  for (const installedAs of installedNames) {
    const manifests = ancestorsOf(folder).map((each) => manifestIn(join(each, 'node_modules', installedAs)));
    const manifest = manifests.find((each) => each !== null);
    if (manifest === undefined || !connecting.includes(String(manifest.name))) continue;
    if (fieldOf(manifest.sendonce, 'dev') !== true)
      return { installedAs, name: String(manifest.name), version: String(manifest.version) };
  }
  return null;
}

/** @throws {ConfigError} */
export function checkInstalled(folder: string): void {
  const found = outdatedIn(folder);
  if (found === null) return;
  throw new ConfigError(
    `This project has ${found.name} ${found.version}, which is too old for "sendonce dev": it would not refuse a real server beside the development ones. Upgrade it.`,
    [found.installedAs],
  );
}
