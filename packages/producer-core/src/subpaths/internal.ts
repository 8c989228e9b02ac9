/** What the client and the consumer need of this package, beyond what users get. These exports may change in any release. */

export { createTopic } from '../topics/create-topic.ts';
export { type PlannedTopics, provisionTopics, replicationFactorOf, type TopicPlan } from '../topics/provision.ts';
export { type BodyOf, type RequestOptions, TopicAdmin } from '../topics/topic-admin.ts';
export { readTopics } from '../topics/topic-options.ts';
export { forbiddenSettings, readSettings, type TopicSetting } from '../topics/topic-settings.ts';
