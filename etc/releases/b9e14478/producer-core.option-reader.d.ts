import { arrayOf } from './kafka-protocol.option-reader.js';
import { callback } from './kafka-protocol.option-reader.js';
import { checkFields } from './kafka-protocol.option-reader.js';
import { codec } from './kafka-protocol.option-reader.js';
import { describe } from './kafka-protocol.option-reader.js';
import { duration } from './kafka-protocol.option-reader.js';
import { fail } from './kafka-protocol.option-reader.js';
import { FieldReader } from './kafka-protocol.option-reader.js';
import { FieldReaders } from './kafka-protocol.option-reader.js';
import { flag } from './kafka-protocol.option-reader.js';
import { flagFromText } from './kafka-protocol.option-reader.js';
import { isPlainObject } from './kafka-protocol.option-reader.js';
import { limit } from './kafka-protocol.option-reader.js';
import { listFromText } from './kafka-protocol.option-reader.js';
import { listOf } from './kafka-protocol.option-reader.js';
import { logger } from './kafka-protocol.option-reader.js';
import { longestTimerMs } from './kafka-protocol.option-reader.js';
import { number } from './kafka-protocol.option-reader.js';
import { numberFromText } from './kafka-protocol.option-reader.js';
import { oneOf } from './kafka-protocol.option-reader.js';
import { optional } from './kafka-protocol.option-reader.js';
import { readOptions } from './kafka-protocol.option-reader.js';
import { Resolved } from './kafka-protocol.option-reader.js';
import { runtime } from './kafka-protocol.option-reader.js';
import { text } from './kafka-protocol.option-reader.js';
import { tlsFromText } from './kafka-protocol.option-reader.js';
import { unquoted } from './kafka-protocol.option-reader.js';
import { wholeNumber } from './kafka-protocol.option-reader.js';
import { withDefault } from './kafka-protocol.option-reader.js';
import { withMethods } from './kafka-protocol.option-reader.js';
export { arrayOf }
export { callback }
export { checkFields }
export { codec }
export { describe }
export { duration }
export { fail }
export { FieldReader }
export { FieldReaders }
export { flag }
export { flagFromText }
export { isPlainObject }
export { limit }
export { listFromText }
export { listOf }
export { logger }
export { longestTimerMs }
export { number }
export { numberFromText }
export { oneOf }
export { optional }
export { readOptions }
export { Resolved }
export { runtime }
export { text }
export { tlsFromText }
export { unquoted }
export { wholeNumber }
export { withDefault }
export { withMethods }
export { }
