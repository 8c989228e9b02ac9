import { Command } from 'commander';
import type { Writable } from 'node:stream';
export declare interface BrokerSurroundings {
    readonly stdout: Writable;
    readonly stderr: Writable;
    readonly interrupt: AbortSignal;
}
export declare function defineBroker(command: Command, name: string, surroundings: BrokerSurroundings): Command;
export declare function runBroker(argv: readonly string[], surroundings: BrokerSurroundings, name?: string): Promise<void>;
export { }
