import type { Box, Point } from './shapes.ts';

/** A straight line, in the direction in which a payment moves. */
export interface Link {
  readonly from: Point;
  readonly to: Point;
}

/** Where the parts of a running system are. A payment moves from the outbox to Kafka, and comes back to the ledger. */
export interface PathLayout {
  readonly outbox: Box;
  readonly service: Box;
  /** The frame around the brokers, and the room in it. */
  readonly kafka: Box;
  readonly brokers: Box;
  readonly consumer: Box;
  readonly books: Box;
  readonly relay: Link;
  readonly delivery: Link;
  readonly booking: Link;
}

/** On a narrower stage Kafka stands between the two services, and not beside them. `live.css` makes that stage taller. */
export const pathWidthMin = 828;

export function pathLayoutIn({ x, y, w, h }: Box, font: number, isTall: boolean): PathLayout {
  const databaseW = w * (isTall ? 0.36 : 0.15);
  const linkW = font * (isTall ? 1.6 : 2);
  const serviceX = x + databaseW + linkW;
  const serviceW = isTall ? w - databaseW - linkW : Math.max(w * 0.2, font * 11);
  const topH = isTall ? font * 7.6 : h * 0.54;
  const bottomH = isTall ? font * 5.6 : h * 0.36;
  const bottomY = y + h - bottomH;
  const [laneH, deliveryH] = [font * 5.6, font * 2.8];
  const kafka = isTall
    ? { x, y: y + topH + laneH, w, h: h - topH - laneH - deliveryH - bottomH }
    : { x: x + w * 0.57, y, w: w * 0.43, h };
  const [pad, titleH] = [font * (isTall ? 0.3 : 0.5), font * 1.7];
  const [topMiddle, bottomMiddle] = [y + topH / 2, bottomY + bottomH / 2];
  const serviceMiddle = serviceX + serviceW / 2;
  return {
    outbox: { x, y, w: databaseW, h: topH },
    service: { x: serviceX, y, w: serviceW, h: topH },
    kafka,
    brokers: { x: kafka.x + pad, y: kafka.y + titleH, w: kafka.w - 2 * pad, h: kafka.h - titleH - pad },
    consumer: { x: serviceX, y: bottomY, w: serviceW, h: bottomH },
    books: { x, y: bottomY, w: databaseW, h: bottomH },
    relay: { from: { x: x + databaseW, y: topMiddle }, to: { x: serviceX, y: topMiddle } },
    delivery: isTall
      ? { from: { x: serviceMiddle, y: kafka.y + kafka.h }, to: { x: serviceMiddle, y: bottomY } }
      : { from: { x: kafka.x, y: bottomMiddle }, to: { x: serviceX + serviceW, y: bottomMiddle } },
    booking: { from: { x: serviceX, y: bottomMiddle }, to: { x: x + databaseW, y: bottomMiddle } },
  };
}
