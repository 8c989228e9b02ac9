import { Surroundings } from './consumer.program.js';
export declare function run(argv: readonly string[], surroundings: Surroundings): Promise<number>;
export { }
