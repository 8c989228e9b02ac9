/** For `node --import`, with `?clone=FOLDER`: our packages are those of that clone. */
import { registerHooks } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

const clone = new URL(import.meta.url).searchParams.get('clone')!;
const parentURL = pathToFileURL(join(clone, 'package.json')).href;

registerHooks({
  resolve: (specifier, context, next) =>
    next(specifier, specifier.startsWith('@sendonce/') ? { ...context, parentURL } : context),
});
