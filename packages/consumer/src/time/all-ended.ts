export { allEnded } from '@sendonce/kafka-protocol/common';
