import type { CodecName } from '@sendonce/foundation';
import { ConfigError } from '@sendonce/foundation';
import type * as node from './node-codecs.ts';

const absent = (name: CodecName) => async () => {
  throw new ConfigError(
    `Compression '${name}' is only available in Node, not in a browser. Pass a custom codec, or 'none'.`,
    ['compression'],
  );
};

/** In place of `node-codecs.ts`, by the condition `browser`. */
export const codecLoaders: typeof node.codecLoaders = {
  gzip: absent('gzip'),
  snappy: absent('snappy'),
  lz4: absent('lz4'),
  zstd: absent('zstd'),
};
