import type * as node from './node.ts';

// What `node.ts` takes from Node, where there is none. A bundler chooses this file by the condition `browser`.

export const writeUtf8: typeof node.writeUtf8 = (buffer, text, at) => buffer.write(text, at);

export const loadNativeCrc32c: typeof node.loadNativeCrc32c = () => {
  throw new Error('A browser loads no native package.');
};
