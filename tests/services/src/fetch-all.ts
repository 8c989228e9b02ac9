import { kafkaPrograms } from './kafka/programs.ts';
import { prometheusPrograms } from './observability/prometheus.ts';
import { zipkinJar } from './observability/zipkin.ts';
import { cacheFolder } from './repository.ts';

// Fetches what is downloaded when a service starts for the first time: `npm test` runs it beside the first tests. What can't be had is
// reported by the tests that need it.
await Promise.allSettled([kafkaPrograms('4.1.1', cacheFolder), prometheusPrograms(), zipkinJar()]);
