/**
 * Requests that are encoded once and patched in place for each call: only the ids and the due time
 * change, and both have a fixed length.
 *
 * The id of an event is "<run>-<ten digits>"; the digits are its number in the run.
 */
import { encodeBytesField, encodeVarintField, writeVarint } from "../../base/protobuf.ts";
import { frameHeaderBytes, frameGrpcMessage } from "./grpc-connection.ts";

const numberDigits = 10;
/** The length of a due time as a varint. Six bytes cover all times from 2005 to 2109. */
const dueBytes = 6;
const dueTemplate = 2 ** 41;

export interface PublishTemplateOptions {
  readonly run: string;
  readonly topic: string;
  readonly payloadBytes: number;
  /** The number of events per request. */
  readonly count: number;
}

/** A framed PublishRequest (count 1), PublishBatchRequest or PublishStreamRequest. */
export class PublishRequestTemplate {
  /** The encoded request, which fill() updates in place. */
  readonly bytes: Buffer;
  readonly #stride: number;
  readonly #firstDigit: number;
  readonly #firstDue: number;
  readonly #count: number;

  constructor(options: PublishTemplateOptions) {
    const event = encodeEvent(options);
    // Encode the event as field 1, which holds the events in all three publish request types.
    const field = encodeBytesField(1, event);
    this.bytes = frameGrpcMessage(Buffer.concat(new Array<Buffer>(options.count).fill(field)));
    this.#count = options.count;
    this.#stride = field.length;
    const eventStart = frameHeaderBytes + field.length - event.length;
    this.#firstDigit = eventStart + 2 + options.run.length + 1;
    this.#firstDue = this.#firstDigit + numberDigits + 1;
  }

  /** Numbers the events from `first` on and makes them due at `dueAt`, Unix ms. */
  fill(first: number, dueAt: number): void {
    const { bytes } = this;
    const dueStart = this.#firstDue;
    writeVarint(bytes, dueStart, dueAt);
    for (let i = 0; i < this.#count; i++) {
      const shift = i * this.#stride;
      writeDigits(bytes, this.#firstDigit + shift, first + i);
      if (i > 0) bytes.copyWithin(dueStart + shift, dueStart, dueStart + dueBytes);
    }
  }
}

/** Parses the ten digits of an event id at offset `at`. Returns -1 if they are not all digits. */
export function parseEventIdSequence(bytes: Uint8Array, at: number): number {
  let value = 0;
  for (let i = at; i < at + numberDigits; i++) {
    const digit = (bytes[i] as number) - 48;
    if (!(digit >= 0 && digit <= 9)) return -1;
    value = value * 10 + digit;
  }
  return value;
}

/** Returns the length of this run's event ids. */
export function eventIdLength(run: string): number {
  return run.length + 1 + numberDigits;
}

function writeDigits(bytes: Buffer, at: number, value: number): void {
  let rest = value;
  for (let i = at + numberDigits - 1; i >= at; i--) {
    const next = Math.floor(rest / 10);
    bytes[i] = 48 + rest - next * 10;
    rest = next;
  }
}

function encodeEvent({ run, topic, payloadBytes }: PublishTemplateOptions): Buffer {
  const meta = { source: "bench", tenant: "tenant-07", trace: "0af7651916cd43dd8448eb211c80319c" };
  const entries = Object.entries(meta).map(([key, value]) =>
    encodeBytesField(5, Buffer.concat([encodeBytesField(1, key), encodeBytesField(2, value)])),
  );
  return Buffer.concat([
    encodeBytesField(1, `${run}-${"0".repeat(numberDigits)}`),
    encodeVarintField(2, dueTemplate),
    encodeBytesField(3, Buffer.alloc(payloadBytes, "cronosdb")),
    encodeBytesField(4, topic),
    ...entries,
  ]);
}
