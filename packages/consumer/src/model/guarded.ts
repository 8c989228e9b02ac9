export { guarded, runWrapped } from '@sendonce/kafka-protocol/common';
