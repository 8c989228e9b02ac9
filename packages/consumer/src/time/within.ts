export { within } from '@sendonce/kafka-protocol/common';
