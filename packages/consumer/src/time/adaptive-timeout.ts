export { AdaptiveTimeout } from '@sendonce/kafka-protocol/common';
