import { RequestQueue } from './original.ts';

/**
 * Each of kafkajs's connections re-arms a timer with a negative delay for ever, about a thousand times a second. The timer is for queued
 * requests, and queueing one sets it. This concerns the admin client, and consumers that stay on kafkajs.
 */
export function stopIdleTimers(): void {
  const { scheduleCheckPendingRequests } = RequestQueue.prototype;
  RequestQueue.prototype.scheduleCheckPendingRequests = function scheduleIfPending() {
    if (this.pending.length > 0) scheduleCheckPendingRequests.call(this);
  };
}
