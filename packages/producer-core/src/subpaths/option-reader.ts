export * from '@sendonce/kafka-protocol/option-reader';
