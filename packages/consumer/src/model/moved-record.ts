/** What is written for a message that goes elsewhere, or back. */
export interface MovedRecord {
  readonly topic: string;
  /** Absent: the producer chooses. */
  readonly partition?: number | undefined;
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  readonly headers: readonly (readonly [name: string, value: Buffer | string | null])[];
}

/** What is needed of a producer. */
export interface ParkingProducer {
  send(record: MovedRecord): Promise<unknown>;
}
