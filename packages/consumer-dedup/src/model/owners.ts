import type { IdentifiedTopic } from '@sendonce/foundation';

export type { IdentifiedTopic, StoreHome, StoreOwners, StoreRecords } from '@sendonce/foundation';

/** The namespace in which new groups announce themselves. Its announcements are kept longer than those of the others. */
export const newGroups = 'sendonce new groups';

/** Returns the namespace in which a lease store's groups announce that they read a topic. */
export const readersOf = ({ topic, topicId }: IdentifiedTopic): string => `sendonce readers ${topic} ${topicId}`;
