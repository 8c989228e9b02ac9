/**
 * Refuses a project whose sendonce would not notice that it is given a real server. The command may come from `npx`, or from elsewhere in the
 * workspace, so its own version proves nothing. A package that reads `SENDONCE_DEV` says so in its manifest.
 *
 * @limit Development: `sendonce dev` checks the sendonce that is installed for its working directory. A command that starts the services of other
 * folders, such as `turbo dev`, may run an older one, which accepts real servers. Run one `dev` in each service's folder.
 */
import { join } from 'node:path';
import { ConfigError, fieldOf } from '@sendonce/foundation';
import { ancestorsOf, manifestIn } from '@sendonce/testing/internal';

/** The packages that connect to Kafka or Postgres. */
const connecting = ['sendonce', '@sendonce/client', '@sendonce/transport-kafka', '@sendonce/kafkajs'];
/** The alias for KafkaJS is installed under that name. */
const installedNames = [...connecting, 'kafkajs'];

/** @throws {ConfigError} */
export function checkInstalled(folder: string): void {
  for (const name of installedNames) {
    const manifests = ancestorsOf(folder).map((each) => manifestIn(join(each, 'node_modules', name)));
    const manifest = manifests.find((each) => each !== null);
    if (manifest === undefined || !connecting.includes(String(manifest.name))) continue;
    if (fieldOf(manifest.sendonce, 'dev') === true) continue;
    throw new ConfigError(
      `This project has ${manifest.name} ${manifest.version}, which is too old for "sendonce dev": it would not refuse a real server beside the development ones. Upgrade it.`,
      [name],
    );
  }
}
