/**
 * For `node --import`, with `?clone=FOLDER`: our packages are those of that clone. With `&bundled`, they are the entry points of its package
 * `sendonce`, which is what users install.
 */
import { registerHooks } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

const { searchParams } = new URL(import.meta.url);
const parentURL = pathToFileURL(join(searchParams.get('clone')!, 'package.json')).href;

/** The replacement for KafkaJS is released as a package of its own. */
const isBundled = (specifier: string): boolean => searchParams.has('bundled') && specifier !== '@sendonce/kafkajs';

registerHooks({
  resolve(specifier, context, next) {
    if (!specifier.startsWith('@sendonce/')) return next(specifier, context);
    return next(isBundled(specifier) ? specifier.slice(1) : specifier, { ...context, parentURL });
  },
});
