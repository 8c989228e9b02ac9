import { createTelemetry } from 'sendonce/otel';

export const telemetry = createTelemetry(); // one for the whole process
